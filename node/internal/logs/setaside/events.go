package setaside

import (
	"fmt"

	"seedlog/node/event"
)

// removed reports that an operator has removed set-aside data: a file or folder that the node no longer used
// but had kept, such as a stray log.
type removed struct{ path string }

func (removed) Name() string             { return "set-aside-removed" }
func (e removed) Fields(f *event.Fields) { f.Str("path", e.path) }

// scanFailed reports that scanning a log directory for set-aside data failed. The list of that directory's
// set-aside items is therefore incomplete.
type scanFailed struct {
	dir string
	err error
}

func (scanFailed) Name() string       { return "set-aside-scan-failed" }
func (scanFailed) Level() event.Level { return event.Warn }
func (e scanFailed) Fields(f *event.Fields) {
	f.Str("dir", e.dir)
	f.Err(e.err)
	f.Str("remedy", "Make the folder readable. Move it out of the log directory only if it is not a partition's folder.")
}

// fillsDisk reports that a log directory's set-aside data exceeds the free space of its disk.
type fillsDisk struct {
	dir         string
	bytes, free int64
}

func (fillsDisk) Name() string       { return "set-aside-fills-disk" }
func (fillsDisk) Level() event.Level { return event.Warn }
func (e fillsDisk) Fields(f *event.Fields) {
	f.Str("dir", e.dir)
	f.Str("detail", fmt.Sprintf("%d bytes are set aside, and only %d are free", e.bytes, e.free))
	f.Str("remedy", "Save what you need, and run: seedlog cluster set-aside remove.")
}
