package losses

// This file has the steps in which an operator repairs a copy of the partition with `seedlog log repair`.

import (
	"slices"
	"strings"
	"time"

	"seedlog/checker/logfile"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/layout"
)

const (
	logDir        = "/data"
	partitionName = topicName + "-0"
	folder        = logDir + "/" + partitionName
)

// repair damages the only replica that is in sync near its end, and repairs it offline. The others are stale, or get empty disks.
func (w *walk) repair() { w.repairLastCopy(w.stopLastCopy()) }

// repairAfterQuickFailures ends the last replica just after the others have stopped. Its checkpoints are then often older than their
// logs, so the repair leaves it shorter than a stale replica, which wins the election.
func (w *walk) repairAfterQuickFailures() {
	last, others := w.pickOne()
	w.writeAhead()
	for _, id := range others {
		w.Stop(id)
	}
	w.awaitISR(last)
	w.writeAhead()
	w.end(last)
	w.repairLastCopy(w.Node(last))
}

// repairLastCopy damages and repairs the log of s, and then starts all brokers.
func (w *walk) repairLastCopy(s *harness.Server) {
	batches := durableBatches(s)
	if w.Failed || len(batches) == 0 {
		return
	}
	first := len(batches) - int(harness.LogUniform(w.rng, 1, int64(len(batches))))
	end := w.damage(s, batches, first)
	if len(w.brokers) == 1 && w.rng.IntN(3) == 0 { // the operator learns of the damage from the node
		w.startAndStop(s)
	}

	// The application pauses because the repair may need a start, and the check does not know of the loss until the repair ends.
	resume := w.pause()
	if seen := w.app.reader.Offset; seen > end {
		w.check.AddReader(end + w.rng.Int64N(seen-end))
	}
	end = min(end, w.check.End())
	if size, shortened := w.runRepair(s); shortened {
		w.World.Probe("repair-shortens-log")
		w.lose(end, size)
	} else {
		w.check.Repair(end)
	}
	resume()

	w.boot(w.brokers...)
	w.awaitReady(w.brokers...)
	if w.rng.IntN(4) == 0 {
		w.crash()
	}
}

// repairBesideIntactCopies repairs a replica that has lost its last batches or segments, although the others have them. That must
// lose nothing, even if the replica leads afterwards.
func (w *walk) repairBesideIntactCopies() {
	id, others := w.pickOne()
	s := w.Node(id)
	w.Stop(s.ID)
	w.awaitISR(others...)
	batches := durableBatches(s)
	if w.Failed || len(batches) == 0 {
		return
	}

	b := batches[w.rng.IntN(len(batches))]
	if w.rng.IntN(3) == 0 {
		b = batches[0]
	}
	w.NoteFault(s.Name, "loses its batches from offset %d on", b.Base)
	data, _ := s.Disk.ReadFile(b.segment)
	for _, path := range segments(s) {
		if path >= b.segment {
			s.Disk.RemoveFile(path)
		}
	}
	if b.Pos > 0 {
		s.Disk.WriteFile(b.segment, slices.Clone(data[:b.Pos]))
	}
	w.runRepair(s)

	w.awaitInSync()
	w.end(others...)
	w.awaitISR(s.ID)
	w.check.AddReader(b.Base)
	w.asOperator("poll", func(t *task.T, e *client.Env) { w.check.PollAll(t, reuse.Through(t, e, w.topic, 0)) })
}

// pickOne returns a random broker, and the others.
func (w *walk) pickOne() (id int32, others []int32) {
	id = w.brokers[w.rng.IntN(len(w.brokers))]
	return id, slices.DeleteFunc(slices.Clone(w.brokers), func(b int32) bool { return b == id })
}

// stopLastCopy leaves one broker in sync, and then ends it with a clean stop or a crash.
func (w *walk) stopLastCopy() *harness.Server {
	id, others := w.pickOne()
	w.end(others...)
	w.awaitISR(id)
	if w.rng.IntN(2) == 0 {
		w.writeAhead()
	}
	if w.rng.IntN(3) == 0 {
		w.replaceDisks(others...)
	}

	if w.rng.IntN(3) == 0 {
		w.Stop(id)
	} else {
		w.end(id)
	}
	return w.Node(id)
}

func (w *walk) startAndStop(s *harness.Server) {
	w.boot(s.ID)
	w.awaitReady(s.ID)
	w.Wait(harness.LogUniform(w.rng, time.Millisecond, time.Second))
	w.Stop(s.ID)
}

// storedBatch is a batch, and the path of its segment.
type storedBatch struct {
	logfile.Batch
	segment string
}

// segments returns the paths of a stopped broker's .log files, in the order of their offsets.
func segments(s *harness.Server) (paths []string) {
	for _, f := range s.Disk.List(folder) {
		if strings.HasSuffix(f.Name, layout.LogSuffix) {
			paths = append(paths, folder+"/"+f.Name)
		}
	}
	return paths
}

// durableBatches returns the batches below a stopped broker's recovery point. Damage that begins above it looks like the torn
// write of a crash, which needs no repair and leaves no gap.
func durableBatches(s *harness.Server) (durable []storedBatch) {
	point := s.Recovery.ReadCheckpoint(logDir + "/" + checkpoint.RecoveryPointFile)[partitionName]
	for _, path := range segments(s) {
		data, _ := s.Disk.ReadFile(path)
		batches, _, _ := logfile.Scan(data)
		for _, b := range batches {
			if b.Last < point {
				durable = append(durable, storedBatch{b, path})
			}
		}
	}
	return durable
}

// damage destroys the batch with the index first, and often more. It returns the offset below which the records are intact.
func (w *walk) damage(s *harness.Server, batches []storedBatch, first int) (end int64) {
	const crcFrom = 17 // a compacted log cannot tell a changed offset, which lies before the CRC
	b := batches[first]
	data, _ := s.Disk.ReadFile(b.segment)
	data = slices.Clone(data)
	at := b.Pos + crcFrom + w.rng.Int64N(b.Size()-crcFrom)
	if w.rng.IntN(2) == 0 {
		at = b.Pos
	}

	var what string
	switch w.rng.IntN(5) {
	case 0:
		what = "has a flipped bit"
		data[max(at, b.Pos+crcFrom)] ^= 1 << w.rng.IntN(8)
	case 1:
		what = "has zeros to its end"
		clear(data[min(at, b.Pos+crcFrom):])
	case 2:
		what = "ends"
		data = data[:at]
	case 3:
		what = "is gone with all later segments, and ended"
		b = batches[slices.IndexFunc(batches, func(x storedBatch) bool { return x.segment == b.segment })]
		data = nil
	default:
		what = "is gone with all other segments, and began"
		b = batches[0]
		data = nil
	}
	w.NoteFault(s.Name, "%s %s at offset %d", b.segment, what, b.Base)

	if data != nil {
		s.Disk.WriteFile(b.segment, data)
		return b.Base
	}
	for _, path := range segments(s) {
		if path >= b.segment {
			s.Disk.RemoveFile(path)
		}
	}
	return b.Base
}

// runRepair repeats the command until it succeeds. It reports whether the command has asked for a gap, and of which size.
func (w *walk) runRepair(s *harness.Server) (size int64, shortened bool) {
	size = reuse.DrawSize(w.rng)
	for done := false; !done && !w.Failed; {
		var err error
		done, err = w.tryRepair(s, size)
		if w.rng.IntN(2) == 0 {
			s.Crash(true)
		}
		_, noted := s.Disk.Size(folder + "/" + layout.ShortenedFile)
		shortened = shortened || noted

		if err != nil && strings.Contains(err.Error(), "start and stop the node first") {
			size = reuse.Estimated // that start leaves the gap, before the command has stored a size
			w.startAndStop(s)
		} else {
			w.NoError(err, "offline repair")
		}
	}
	return size, shortened
}

// tryRepair does what the command does, and often kills it midway. It reports whether the command has succeeded.
func (w *walk) tryRepair(s *harness.Server, size int64) (done bool, err error) {
	ended := false
	kill := s.StartTool("repair", func(t *task.T, d disk.Disk) {
		env := storage.Env{RT: t.Runtime(), Disk: d}
		found, failure := storage.Salvage(t, env, folder, false)
		if failure == nil {
			_, failure = storage.ChooseGap(t, env, folder, size)
		}
		if !ended {
			w.NoteFault(s.Name, "the repair finds %v, and ends with the error %v", found, failure)
			done, err = failure == nil, failure
		}
	}, func() { ended = true })

	if w.rng.IntN(2) == 0 {
		w.World.Sched.At(w.World.Now().Add(harness.LogUniform(w.rng, 100*time.Microsecond, 50*time.Millisecond)), kill)
	}
	w.Until("the repair ends", time.Minute, func() bool { return ended })
	return done, err
}
