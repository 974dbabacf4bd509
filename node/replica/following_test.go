package replica

import (
	"errors"
	"strings"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/meta"
	"seedlog/storage"
	"seedlog/storage/layout"
)

// flakyDisk fails the next read of a segment once *failsNext is set.
type flakyDisk struct {
	disk.Disk
	failsNext *bool
}

func (d flakyDisk) Open(t *task.T, path string, mode disk.Mode) (disk.File, error) {
	f, err := d.Disk.Open(t, path, mode)
	if err == nil && strings.HasSuffix(path, layout.LogSuffix) {
		f = flakyFile{f, d.failsNext}
	}
	return f, err
}

type flakyFile struct {
	disk.File
	failsNext *bool
}

func (f flakyFile) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	if *f.failsNext {
		*f.failsNext = false
		return 0, disk.ErrIO
	}
	return f.File.ReadAt(t, p, off)
}

// withRepairedFollower runs a test on a partition without a leader. Broker 1 has five records. Broker 2 has lost the last one, and
// an offline repair has put an empty batch in its place.
func withRepairedFollower(t *testing.T, test func(c *cluster, k Key, failsNext *bool)) {
	inCluster(t, 2, nil, func(c *cluster) {
		k := c.create(1, 1, 2)
		c.publish()
		c.produce(1, k, 5)
		c.caughtUp(k, 1, 2)

		b, folder := c.brokers[2], c.part(2, k).Log().Path()
		b.m.Close(c.tk)
		check(b.dir.CloseClean(c.tk, 1))
		delete(c.brokers, 2)
		c.elect(k, meta.NoLeader, 1)
		c.publish()

		segment := layout.SegmentName(folder, 0, layout.LogSuffix)
		size, _ := c.device.Size(segment)
		c.device.FlipBits(segment, size-1, 1)
		must(storage.Salvage(c.tk, storage.Env{RT: c.tk.Runtime(), Disk: c.disk}, folder, false))

		failsNext := new(bool)
		c.disk = flakyDisk{c.disk, failsNext}
		c.start(2)
		expect("the end of the repaired log", c.part(2, k).Log().LogEndOffset(), int64(5))
		test(c, k, failsNext)
	})
}

func TestARepairedFollowerFetchesItsLostEndDespiteAReadError(t *testing.T) {
	withRepairedFollower(t, func(c *cluster, k Key, failsNext *bool) {
		*failsNext = true
		c.elect(k, 1, 1)
		c.publish()
		c.until("broker 2 is in the ISR", func() bool { return len(c.image.Partition(k.Topic, 0).ISR) == 2 })
		expect("a read has failed", *failsNext, false)
		c.expectSameLogs(k, 1, 2)
	})
}

func TestARepairedFollowerServesNoConsumerBeforeItHasGivenItsEndBack(t *testing.T) {
	withRepairedFollower(t, func(c *cluster, k Key, _ *bool) {
		_, _, err := c.part(2, k).Serves(-1, true)
		expect("a read is refused", errors.Is(err, ErrNotLeader), true)

		c.elect(k, 1, 1)
		c.publish()
		c.until("broker 2 serves", func() bool { _, _, err := c.part(2, k).Serves(-1, true); return err == nil })
	})
}
