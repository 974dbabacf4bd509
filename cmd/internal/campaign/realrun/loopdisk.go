package realrun

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// This file provides file systems that can lose power. Each lives in an image file on a loop device.
//
// A power loss discards the page cache and the open journal transaction. It does not model a drive's volatile cache
// or torn sectors. The caller must be root, and should have a mount namespace of its own, whose end frees the devices.

const (
	imageBytes = 1 << 30 // the image is sparse
	// The ioctl FS_IOC_SHUTDOWN of ext4 and XFS, and its flag to flush neither the journal nor any data.
	ioctlShutdown, noLogFlush = 0x8004587D, 2
)

// loopDisk is a mounted file system.
type loopDisk struct {
	image, path string
}

// newLoopDisk creates a file system of the given type, ext4 or xfs, in the file path + ".img", and mounts it at path.
func newLoopDisk(path, kind string) (*loopDisk, error) {
	d := &loopDisk{image: path + ".img", path: path}
	if err := os.MkdirAll(path, 0o755); err != nil {
		return nil, err
	}
	image, err := os.OpenFile(d.image, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(image.Truncate(imageBytes), image.Close()); err != nil {
		return nil, err
	}
	if _, err := runTool("mkfs."+kind, "-q", d.image); err != nil {
		return nil, err
	}
	return d, d.mount()
}

func (d *loopDisk) mount() error {
	_, err := runTool("mount", "-o", "loop", d.image, d.path)
	return err
}

// PowerOff ends all writing to the image. The kernel may have written back any part of the page cache before, so PowerOff first
// does that for random files. Processes that use the disk should be stopped, or they see I/O errors.
func (d *loopDisk) PowerOff(rng *rand.Rand) error {
	root, err := os.Open(d.path)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := d.checkOwn(root); err != nil {
		return err
	}
	if err := d.writeBack(rng); err != nil {
		return err
	}
	return unix.IoctlSetPointerInt(int(root.Fd()), ioctlShutdown, noLogFlush)
}

// checkOwn fails unless the open directory is on the loop device of d's image. A shutdown of any other file system
// would lose real data.
func (d *loopDisk) checkOwn(root *os.File) error {
	device, err := runTool("losetup", "--noheadings", "--output", "NAME", "--associated", d.image)
	if err != nil {
		return err
	}
	var loop, dir unix.Stat_t
	if unix.Stat(device, &loop) != nil || unix.Fstat(int(root.Fd()), &dir) != nil || loop.Rdev != dir.Dev {
		return fmt.Errorf("%s is not a mount of %s", d.path, d.image)
	}
	return nil
}

func (d *loopDisk) writeBack(rng *rand.Rand) error {
	percent := []int{0, 0, 20, 60}[rng.IntN(4)]
	err := filepath.WalkDir(d.path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || rng.IntN(100) >= percent {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		return writeFrom(f, rng.Int64N(2)*max(info.Size()-rng.Int64N(9000), 0)) // all of it, or only its last pages
	})
	if err != nil || rng.IntN(2) == 0 {
		return err
	}
	f, err := os.Create(filepath.Join(d.path, "journal-commit"))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Remount recovers the file system after a power loss. No process may still use it.
func (d *loopDisk) Remount() error {
	if err := d.Unmount(); err != nil {
		return err
	}
	return d.mount()
}

// Unmount leaves only the image.
func (d *loopDisk) Unmount() error {
	_, err := runTool("umount", d.path)
	return err
}

func runTool(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
