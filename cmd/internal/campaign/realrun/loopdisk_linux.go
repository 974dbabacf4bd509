package realrun

import (
	"os"

	"golang.org/x/sys/unix"
)

// writeFrom writes back a file's pages from the given position on, without its size or other metadata.
func writeFrom(f *os.File, from int64) error {
	return unix.SyncFileRange(int(f.Fd()), from, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
}
