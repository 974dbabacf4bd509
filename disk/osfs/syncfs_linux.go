package osfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

func syncFileSystem(fd int) error { return unix.Syncfs(fd) }

// canSyncFileSystem reports whether syncfs is as good as a sync of each file. On network and FUSE file systems, it may
// not reach the server.
func canSyncFileSystem(fd int) bool {
	var system unix.Utsname
	var st unix.Statfs_t
	return unix.Uname(&system) == nil && reportsSyncErrors(unix.ByteSliceToString(system.Release[:])) &&
		unix.Fstatfs(fd, &st) == nil && (st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC)
}

// reportsSyncErrors reports whether syncfs returns all errors in a release of Linux. It returns those of writing data
// from 5.8 on, and those of the file system's journal from 5.17 on.
func reportsSyncErrors(release string) bool {
	var major, minor int
	_, err := fmt.Sscanf(release, "%d.%d", &major, &minor)
	return err == nil && (major > 5 || (major == 5 && minor >= 17))
}
