package simdisk

import (
	"maps"
	"slices"
	"strings"
)

// Backup is a copy of files, by path.
type Backup map[string]CopiedFile

// CopiedFile is one file of a [Backup].
type CopiedFile struct {
	Content   []byte
	ModMillis int64
}

// Backup copies the files below dir, synced or not. It leaves out ballast files, which only reserve disk
// space, and large preallocated indexes.
func (d *Disk) Backup(dir string) Backup {
	b := Backup{}
	d.Walk(func(name string, size int64) {
		if strings.HasPrefix(name, dir+"/") && !strings.Contains(name, "ballast") && (size <= 64<<10 || !strings.HasSuffix(name, "index")) {
			content, _ := d.ReadFile(name)
			b[name] = CopiedFile{content, d.resolve(name).mtime}
		}
	})
	return b
}

// Paths lists the files in order.
func (b Backup) Paths() []string { return slices.Sorted(maps.Keys(b)) }

// Restore writes the files of a backup durably, with their modification times.
func (d *Disk) Restore(b Backup) {
	for _, name := range b.Paths() {
		d.WriteFile(name, b[name].Content)
		d.resolve(name).mtime = b[name].ModMillis
	}
}
