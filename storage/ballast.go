package storage

import (
	"bytes"
	"errors"

	"seedlog/clock/task"
	"seedlog/disk"
)

// ballastFile holds space that other processes cannot take. Deletions on a full disk need some.
const ballastFile = ".ballast"

// ballastSize is the size of the ballast file, or 0 if there is none.
func (d *Dir) ballastSize(t *task.T) (int64, error) {
	in, err := d.rawDisk.Stat(t, d.path+"/"+ballastFile)
	if errors.Is(err, disk.ErrNotExist) {
		return 0, nil
	}
	return in.Size, err
}

// changeBallast opens the ballast file, whose own writes are not retried on a full disk.
func (d *Dir) changeBallast(t *task.T, change func(f disk.File) error) error {
	return d.retryOpen(t, func() error {
		f, err := d.rawDisk.Open(t, d.path+"/"+ballastFile, disk.Create)
		if err != nil {
			return err
		}
		defer f.Close(t) // its contents do not matter
		return change(f)
	})
}

// inflateBallast brings the ballast to its full size if that takes at most half of the free space.
func (d *Dir) inflateBallast(t *task.T) error {
	if d.cfg.BallastBytes <= 0 {
		return nil
	}
	usage, err := d.rawDisk.Usage(t, d.path)
	if err != nil {
		return err
	}
	want := min(d.cfg.BallastBytes, max(usage.Total/1024, 1<<20), usage.Total/32) // a small disk spares less
	size, err := d.ballastSize(t)
	if err != nil || size >= want || usage.Free < 2*(want-size) {
		return err
	}
	err = d.changeBallast(t, func(f disk.File) (err error) {
		block := bytes.Repeat([]byte{0xb5}, int(min(want-size, 1<<20))) // zeros may be stored as a hole
		for at := size; at < want && err == nil; at += int64(len(block)) {
			_, err = f.WriteAt(t, block[:min(int64(len(block)), want-at)], at)
		}
		return err
	})
	if errors.Is(err, disk.ErrNoSpace) {
		return nil
	}
	return err
}

// shrinkBallast releases up to n bytes and reports whether it released any. The rest is kept,
// because the process that filled the disk would take it.
func (d *Dir) shrinkBallast(t *task.T, n int64) bool {
	d.space.gate.Enter(t)
	defer d.space.gate.Leave(t)
	size, err := d.ballastSize(t)
	if err != nil || size == 0 {
		return false
	}
	n = min(n, size)
	if d.changeBallast(t, func(f disk.File) error { return f.Truncate(t, size-n) }) != nil {
		return false
	}
	d.env.observe(Event{Kind: BallastReleased, Dir: d.path, Bytes: n})
	return true
}

// ReleaseBallast removes the whole ballast. That happens when a full disk takes the directory
// offline; a host may do it earlier. The next start creates the file again if there is space.
func (d *Dir) ReleaseBallast(t *task.T) error {
	d.space.gate.Enter(t)
	defer d.space.gate.Leave(t)
	size, err := d.ballastSize(t)
	if err != nil || size == 0 {
		return err
	}
	if err := d.rawDisk.Remove(t, d.path+"/"+ballastFile); err != nil {
		return err
	}
	d.env.observe(Event{Kind: BallastReleased, Dir: d.path, Bytes: size})
	return nil
}
