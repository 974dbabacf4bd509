package operator

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/storage"
)

// RepairOffline damages a batch on a stopped node and follows "Repair the only copy" of self-repair.md. The damage
// is confined to the given topic, which must have one replica and no other client. In any other log, the repair
// must find nothing.
func RepairOffline(topic *client.Topic) Procedure {
	return Procedure{Name: "offline-repair", Follow: func(o *Operator) bool {
		s := o.leader(topic)
		for range 6 {
			batch := client.Encode(client.NoProducer,
				slices.Repeat([]client.Record{{Timestamp: o.T.UnixMilli(), Value: make([]byte, o.Rand.IntN(150))}}, 1+o.Rand.IntN(3)))
			if _, ok := o.askAt(s, client.ProduceRequest(topic, 0, 9, 1, batch)); !ok {
				return false
			}
		}
		return o.whileStopped(s, func() bool {
			x := o.chooseDamage(s, topic)
			return x != nil && o.repair(x)
		})
	}}
}

// damage is one changed byte of a batch.
type damage struct {
	server  *harness.Server
	segment string
	base    int64 // the segment's base offset
	batch   logfile.Batch
	at      int64 // the byte's position within the batch, or -1 for no damage
	// others holds the undamaged batches around the damaged one.
	others []logfile.Batch
}

func (o *Operator) chooseDamage(s *harness.Server, own *client.Topic) *damage {
	folders := slices.DeleteFunc(s.Recovery.Dirs(), func(path string) bool { return s.Disk.HadFlaws(path) || s.Recovery.Rebuilding(path) })
	if len(folders) == 0 || s.DiskLostData() {
		return nil
	}
	folder := folders[o.Rand.IntN(len(folders))]
	loses := false
	if i := slices.IndexFunc(folders, func(path string) bool { return oracle.Base(path) == own.Name+"-0" }); i >= 0 && o.Rand.IntN(2) == 0 {
		folder = folders[i]
		loses = true
	}
	log := s.Recovery.ParseLogs(folder).Stored()
	if len(log.Segments) == 0 {
		return nil
	}
	segment := log.Segments[o.Rand.IntN(len(log.Segments))]
	start := s.Recovery.ReadCheckpoint(oracle.Parent(folder) + "/log-start-offset-checkpoint")[log.Name]
	if len(segment.Batches) == 0 || segment.Base < start {
		return nil
	}
	i := o.Rand.IntN(len(segment.Batches))
	others := slices.Delete(slices.Clone(segment.Batches), i, i+1)
	x := &damage{s, fmt.Sprintf("%s/%020d.log", folder, segment.Base), segment.Base, segment.Batches[i], -1, others}
	// The repair tool can detect a damaged base offset only if there is no offset gap between the batch and either
	// neighbor.
	dense := i > 0 && i+1 < len(segment.Batches) && segment.Batches[i-1].Last+1 == x.batch.Base && segment.Batches[i+1].Base == x.batch.Last+1
	const epochEnd, crcFrom = 16, 17
	switch {
	case !loses:
	case dense && o.Rand.IntN(2) == 0:
		x.at = o.Rand.Int64N(8)
	case dense && o.Rand.IntN(2) == 0:
		x.at = epochEnd - 1 - o.Rand.Int64N(4)
	default:
		x.at = crcFrom + o.Rand.Int64N(x.batch.Size()-crcFrom)
	}
	return x
}

// repair applies the damage x, and runs the offline repair tool, first as a dry run and then for real. If a
// fault stops either run, the operator restores the segment from a backup.
func (o *Operator) repair(x *damage) bool {
	s := x.server
	folder := oracle.Parent(x.segment)
	written, _ := s.Disk.ReadFile(x.segment)
	damaged := slices.Clone(written)
	if x.at >= 0 {
		pos := x.batch.Pos + x.at
		damaged[pos] ^= 1 << o.Rand.IntN(8)
		defer s.Disk.AddFlaw(x.segment, pos, damaged[pos:pos+1]).Remove()
		o.Run.NoteFault(s.Name, "an operator repairs byte %d of batch %d-%d in %s", x.at, x.batch.Base, x.batch.Last, x.segment)
		o.Run.Archive(oracle.Base(folder)).Drop(x.batch)
		s.Recovery.RepairedOffline(folder, x.base)
	}
	for _, dryRun := range []bool{true, false} {
		found, ok := o.salvage(s, folder, dryRun)
		if !ok {
			return false
		}
		o.Run.Count(checker.OfflineRepairs, 1)
		if err := x.check(found, dryRun, written, damaged); err != nil {
			o.Rec.Failf(checker.OfflineRepairSafe, s.Where(x.segment), "byte %d of batch %d-%d is damaged, and the repair (dry run: %v) %v",
				x.at, x.batch.Base, x.batch.Last, dryRun, err)
		}
	}
	return true
}

// check verifies that the repair tool's findings and the resulting segment fit the damage x. The run's other
// checks verify that no other batch has changed.
func (x *damage) check(found []storage.Salvaged, dryRun bool, written, damaged []byte) error {
	now, _ := x.server.Disk.ReadFile(x.segment)
	switch {
	case (dryRun || x.at < 0) && !bytes.Equal(now, written):
		return fmt.Errorf("leaves %d bytes that differ from the %d that were written", len(now), len(written))
	case x.at < 0 && len(found) == 0:
		return nil
	case x.at < 0, len(found) != 1, found[0].From > x.batch.Base, found[0].To <= x.batch.Last,
		slices.ContainsFunc(x.others, func(b logfile.Batch) bool { return b.Count > 0 && b.Last >= found[0].From && b.Base < found[0].To }):
		return fmt.Errorf("reports %+v", found)
	case dryRun:
		return nil
	}
	if backup, _ := x.server.Disk.ReadDurable(found[0].Backup); !bytes.Equal(backup, damaged) {
		return fmt.Errorf("leaves a backup of %d durable bytes that differ from the segment's %d", len(backup), len(damaged))
	}
	x.server.Disk.RemoveFile(found[0].Backup)
	return nil
}

// salvage runs the offline repair tool on a folder, and sometimes kills it midway. ok reports whether the tool
// succeeded.
func (o *Operator) salvage(s *harness.Server, folder string, dryRun bool) (found []storage.Salvaged, ok bool) {
	var err error
	returned := false
	ended := false
	interruption := harness.LogUniform(o.Rand, 100*time.Microsecond, 50*time.Millisecond)
	interrupt := !dryRun && o.Rand.IntN(4) == 0
	o.onMachine(func() {
		kill := s.StartTool("repair", func(t *task.T, d disk.Disk) {
			found, err = storage.Salvage(t, storage.Env{RT: t.Runtime(), Disk: d}, folder, dryRun)
			returned = !ended
		}, func() { ended = true })
		if interrupt {
			o.Run.World.Sched.At(o.Run.World.Now().Add(interruption), kill)
		}
	})
	o.await(func() bool { return ended })
	// The tool may refuse a folder with an unfinished segment swap or no checkpoint, and ask that the node be
	// started first.
	if returned && err != nil && !diskFailed(err) && !strings.Contains(err.Error(), "unfinished") && !strings.Contains(err.Error(), "checkpoints") {
		o.Rec.Failf(checker.OfflineRepairSafe, s.Where(folder), "%v", err)
	}
	return found, returned && err == nil
}
