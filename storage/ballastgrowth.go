package storage

import "seedlog/clock/task"

// A stop or a recovery writes small files for every log, so the ballast grows with the logs.

// ballastStep is the number of logs by which the ballast grows at a time.
const ballastStep = 32

func (d *Dir) logCount() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return int64(len(d.logs))
}

// growBallast extends the ballast to cover the logs, if that leaves ample room after a write of n
// bytes. It returns the bytes that it took. Under space.gate.
func (d *Dir) growBallast(t *task.T, r room, n int64) int64 {
	steps := d.logCount() / ballastStep
	if steps == 0 || d.cfg.BallastBytes <= 0 || d.Full() || !r.ample(n) {
		return 0
	}
	want := min((steps+1)*ballastStep*logOverheadBytes, d.fileSizeLimit())
	size, err := d.ballastSize(t)
	if err != nil || size >= want {
		return 0
	}
	usage, err := d.rawDisk.Usage(t, d.path)
	if want = min(want, usage.Total/32); err != nil || size >= want || !r.ample(n+want-size) {
		return 0
	}
	_ = d.fillBallast(t, d.path+"/"+ballastFile, size, want) // the directory works without it
	return want - size
}
