package storage

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
)

// The ballast holds space that other processes cannot take. Deletions and restarts on a full disk
// need some.
const (
	// ballastFile holds blocks. The empty files .ballast-00 and so on hold inodes.
	ballastFile   = ".ballast"
	ballastInodes = 32
	// probeFile exists while the directory finds out whether it can write.
	probeFile = ballastFile + "-probe"
	// releaseAttempts bounds how often one call that releases space is made.
	releaseAttempts = 4
)

// isBallast reports whether the name is that of a ballast file.
func isBallast(name string) bool {
	n, numbered := strings.CutPrefix(name, ballastFile+"-")
	return name == ballastFile || name == probeFile || numbered && len(n) == 2 && strings.Trim(n, "0123456789") == ""
}

func (d *Dir) inodeBallast(i int) string { return fmt.Sprintf("%s/%s-%02d", d.path, ballastFile, i) }

// ballastSize is the size of the ballast file, or 0 if there is none.
func (d *Dir) ballastSize(t *task.T) (int64, error) {
	in, err := d.rawDisk.Stat(t, d.path+"/"+ballastFile)
	if errors.Is(err, disk.ErrNotExist) {
		return 0, nil
	}
	return in.Size, err
}

// changeBallast opens a ballast file, whose own writes are not retried on a full disk.
func (d *Dir) changeBallast(t *task.T, path string, change func(f disk.File) error) error {
	return d.retryOpen(t, func() error {
		f, err := d.rawDisk.Open(t, path, disk.Create)
		if err != nil {
			return err
		}
		defer f.Close(t) // its contents do not matter
		return change(f)
	})
}

// retryRelease repeats a truncation or removal that fails for lack of space. A copy-on-write file
// system needs space for those too, and Dir.retry cannot help, since it depends on them.
func retryRelease(call func() error) (err error) {
	for range releaseAttempts {
		if err = call(); !errors.Is(err, disk.ErrNoSpace) {
			break
		}
	}
	return err
}

// removeBallast removes one of the ballast's files.
func (d *Dir) removeBallast(t *task.T, path string) error {
	return retryRelease(func() error { return d.rawDisk.Remove(t, path) })
}

// fillBallast makes a file longer, from one size to another.
func (d *Dir) fillBallast(t *task.T, path string, from, to int64) error {
	return d.changeBallast(t, path, func(f disk.File) (err error) {
		block := bytes.Repeat([]byte{0xb5}, int(min(to-from, 1<<20))) // zeros may be stored as a hole
		for at := from; at < to && err == nil; at += int64(len(block)) {
			_, err = f.WriteAt(t, block[:min(int64(len(block)), to-at)], at)
		}
		return err
	})
}

// withProbe calls fn while a new file of n bytes exists, or returns why there is no room for one.
func (d *Dir) withProbe(t *task.T, n int64, fn func() error) error {
	path := d.path + "/" + probeFile
	defer d.removeBallast(t, path) // or else the next probe does
	if err := d.fillBallast(t, path, 0, min(n, d.fileSizeLimit())); err != nil {
		return err
	}
	return fn()
}

// inflateBallast is restoreBallast for a directory that is being opened, which may be full.
func (d *Dir) inflateBallast(t *task.T) error {
	if len(d.points) > 0 {
		d.space.inUse.Store(1)
	}
	err := d.restoreBallast(t)
	if !errors.Is(err, disk.ErrNoSpace) {
		return err
	}
	d.outOfSpace(t, 0, err)
	return nil
}

// beginUse creates the inode ballast before the first write to a log. A directory that the node
// refuses to start on is left without these files.
func (d *Dir) beginUse(t *task.T) {
	if d.space.inUse.Load() != 0 || d.cfg.BallastBytes <= 0 {
		return
	}
	d.space.gate.Enter(t)
	defer d.space.gate.Leave(t)
	d.space.inUse.Store(1)
	_ = d.restoreInodeBallast(t) // the directory works without it
}

// restoreBallast brings the ballast to its full size. It takes at most half of the free bytes.
func (d *Dir) restoreBallast(t *task.T) error {
	if d.cfg.BallastBytes <= 0 {
		return nil
	}
	usage, err := d.rawDisk.Usage(t, d.path)
	if err != nil {
		return err
	}
	want := min(d.cfg.BallastBytes, max(usage.Total/1024, 1<<20), usage.Total/32, d.fileSizeLimit()) // a small disk spares less
	size, err := d.ballastSize(t)
	if err == nil && size < want && usage.Free >= 2*(want-size) {
		err = d.fillBallast(t, d.path+"/"+ballastFile, size, want)
	}
	if err != nil && !errors.Is(err, disk.ErrNoSpace) {
		return err
	}
	return errors.Join(err, d.restoreInodeBallast(t))
}

// restoreInodeBallast creates the empty files in ascending order. They are released from the top.
func (d *Dir) restoreInodeBallast(t *task.T) error {
	if d.space.inUse.Load() == 0 {
		return nil
	}
	if inodes, err := d.inodes(t); err != nil || inodes.Total <= 0 {
		return err
	}
	if _, err := d.rawDisk.Stat(t, d.inodeBallast(ballastInodes-1)); !errors.Is(err, disk.ErrNotExist) {
		return err
	}
	for i := range ballastInodes {
		if err := d.fillBallast(t, d.inodeBallast(i), 0, 0); err != nil {
			return &nameError{err}
		}
	}
	return nil
}

// shrinkBallast releases up to n bytes, and with inode also one of those. It reports whether it
// released anything. The rest is kept, because the process that filled the disk would take it.
// If there is no space to truncate the file, all of it is released.
func (d *Dir) shrinkBallast(t *task.T, n int64, inode bool) bool {
	d.space.gate.Enter(t)
	defer d.space.gate.Leave(t)
	released := inode && d.releaseInodes(t, 1)
	size, err := d.ballastSize(t)
	n = min(n, size)
	path := d.path + "/" + ballastFile
	if err != nil || n == 0 {
		return released || inode && err == nil && d.removeBallast(t, path) == nil // its last inode
	}
	err = retryRelease(func() error {
		return d.changeBallast(t, path, func(f disk.File) error { return f.Truncate(t, size-n) })
	})
	if errors.Is(err, disk.ErrNoSpace) {
		n, err = size, d.removeBallast(t, path)
	}
	if err != nil {
		return released
	}
	d.env.observe(Event{Kind: BallastReleased, Dir: d.path, Bytes: n})
	return true
}

// releaseInodes removes up to n of the empty files, and reports whether it removed any.
func (d *Dir) releaseInodes(t *task.T, n int) bool {
	left := n
	for i := ballastInodes - 1; i >= 0 && left > 0; i-- {
		if d.removeBallast(t, d.inodeBallast(i)) == nil {
			left--
		}
	}
	return left < n
}

// ReleaseBallast removes the whole ballast. That happens when a full disk takes the directory
// offline; a host may do it earlier. The next start creates it again if there is space.
func (d *Dir) ReleaseBallast(t *task.T) error {
	defer d.holdSpace(t)()
	d.releaseInodes(t, ballastInodes)
	size, err := d.ballastSize(t)
	if err != nil || size == 0 {
		return err
	}
	if err := d.removeBallast(t, d.path+"/"+ballastFile); err != nil {
		return err
	}
	d.env.observe(Event{Kind: BallastReleased, Dir: d.path, Bytes: size})
	return nil
}
