package logmodel

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// LostFiles is the model of a log that loses files which can be rebuilt from its batches, such as indexes.
var LostFiles = model.Model{
	Name: "lost-files", Doc: "losing indexes, snapshots and checkpoints changes nothing that a log serves", Run: runLostFiles, Cases: 1,
	Probes: []string{"operation failed", "call failed, operation done", "salvaged"},
}

func runLostFiles(t *model.T) {
	k := keyedModel{m: newMachine(t), cfg: storage.Config{
		Compact: true, SegmentBytes: model.Range[int32](t, "segment.bytes", 300, 1200), IndexIntervalBytes: 100, SegmentIndexBytes: 1200,
	}}
	defer k.m.s.Close()
	for range model.Range(t, "rounds", 1, 4) {
		t.Logf("round")
		k.playLoss(lossRound{
			Writes: drawWrites(t, 0, 12), Compact: t.Sometimes(2, "compact"), Delete: t.Sometimes(2, "delete"), Clean: t.Sometimes(2, "clean stop"),
			Copied: t.Sometimes(5, "copied"), Kafka: t.Sometimes(2, "compacted by Kafka"), RecoveryCrash: t.Rand.IntN(100),
		})
	}
	if t.Sometimes(2, "salvage") {
		k.salvage()
	}
}

func baseOffset(name string) int64 {
	base, _ := layout.OffsetName(name, layout.LogSuffix)
	return base
}

// compactAsKafka removes the batches that Seedlog's cleaner keeps but Kafka's does not: empty batches, and
// markers of transactions without data. It rewrites the sealed segments that end at or before the given
// offset, and always keeps the last batch of that range. It also removes a producer's last batches, as Kafka does
// once it has expired the producer. Such a producer cannot count on continuing its sequence.
func (m *machine) compactAsKafka(below int64) {
	segments := logtest.SegmentBytes(m.d, logFolder)
	names := slices.Sorted(maps.Keys(segments))
	keepHeaders := m.t.OneIn(2, "empty markers") // Kafka keeps the header of a marker that holds its producer's epoch
	hasData := map[int64]bool{}
	names = slices.DeleteFunc(names, func(name string) bool { return baseOffset(name) > below })
	end := baseOffset(names[len(names)-1])
	for _, name := range names[:len(names)-1] {
		var kept []byte
		for it := record.NewBatches([]byte(segments[name])); it.Next(); {
			h := it.Header()
			if h.NextOffset() == end || (h.Count > 0 && (!h.IsControl() || hasData[h.ProducerID])) {
				kept = append(kept, it.Bytes()...)
				hasData[h.ProducerID] = !h.IsControl()
			} else if keepHeaders && h.IsControl() {
				kept = record.AppendEmptyBatch(kept, *h)
			}
		}
		m.d.WriteFile(logFolder+"/"+name, kept)
		for _, suffix := range []string{layout.OffsetsSuffix, layout.TimesSuffix} {
			m.d.RemoveFile(logFolder + "/" + strings.TrimSuffix(name, layout.LogSuffix) + suffix)
		}
	}
	m.d.RemoveFile(logFolder + "/" + layout.SummariesFile)
}

// lossRound is one run of the process, and what happens to the files after it.
type lossRound struct {
	Writes               []keyedWrite
	Compact, Delete      bool
	Clean, Copied, Kafka bool
	// RecoveryCrash makes the first startup after the loss of files crash, just before the file operation with
	// this number.
	RecoveryCrash int
}

// served is the state of a log that clients and other replicas can observe.
type served struct {
	start, stable int64
	committed     []keyed
	newestMs      int64
}

// visibleRecords returns the records that a read_committed consumer would see. It reads the log one batch at a
// time, and skips the batches that Log.Read reports as aborted.
func visibleRecords(t *task.T, l *storage.Log) (out []keyed) {
	var f storage.Fetched
	defer f.Release()
	for at := l.LogStartOffset(); at < l.LastStableOffset(); {
		check(l.Read(t, at, 1, storage.ToLastStable, true, &f))
		b := fetchedBytes(t, &f)
		h := must(record.ParseHeader(b))
		aborted := slices.ContainsFunc(f.Aborted, func(a storage.AbortedTxn) bool {
			return a.ProducerID == h.ProducerID && a.FirstOffset <= h.LastOffset()
		})
		for rs := record.NewRecords(b, nil, 0); !aborted && !h.IsControl() && rs.Next(); {
			out = append(out, keyed{rs.Record().Offset, string(rs.Record().Key), string(rs.Record().Value)})
		}
		at = h.NextOffset()
	}
	return out
}

func observeLog(t *task.T, l *storage.Log) served {
	l.SetHighWatermark(1 << 62)
	s := served{start: l.LogStartOffset(), stable: l.LastStableOffset(), committed: visibleRecords(t, l), newestMs: must(l.MaxTimestamp(t)).Timestamp}
	for it := record.NewBatches(readAll(t, l, storage.ToLogEnd)); it.Next(); {
		expect("the cached epoch of a batch", l.Epochs().At(it.Header().LastOffset()), it.Header().LeaderEpoch)
	}
	return s
}

// inSession runs main in a new simulated process that has loaded the log.
func (k *keyedModel) inSession(main func(s *session)) {
	k.m.boot(func(t *task.T, env storage.Env) {
		s := &session{keyedModel: k, t: t, env: env, loadCfg: k.cfg}
		s.load()
		main(s)
	})
}

// observe returns what the log serves.
func (s *session) observe() (now served) {
	s.read("read", func() { now = observeLog(s.t, s.l) })
	return now
}

// read is like do, for an operation whose result must describe the log afterwards. If a background sync fails just after
// the operation, the log is loaded again and may lack unsynced records, so read then repeats the operation.
func (s *session) read(name string, operation func()) {
	for end := int64(-1); end != s.end; {
		s.do(name, func() {
			end = s.end
			operation()
		})
	}
}

// playBeforeLoss makes the round's changes to the log, and returns what the log then serves.
func (s *session) playBeforeLoss(r lossRound) served {
	t := s.t
	for i, w := range r.Writes {
		if s.producersExpired {
			s.adoptSequences(s.l)
		}
		s.try("write", func() { s.write(t, s.l, w) })
		if i == len(r.Writes)/2 {
			s.do("sync", s.flush)
			s.do("checkpoint", func() { check(s.dir.Checkpoints().WriteRecoveryPoints(t)) })
		}
	}
	if r.Compact {
		s.do("compact", s.compactFully)
	}
	if segs := s.l.Segments(); r.Delete && len(segs) > 2 {
		s.do("delete", func() {
			s.l.SetHighWatermark(s.end)
			must(s.l.Cleanup().DeleteRecords(t, max(segs[1].BaseOffset, s.l.LogStartOffset())))
		})
	}
	var before served
	s.read("read and checkpoint", func() {
		before = observeLog(t, s.l)
		check(errors.Join(s.dir.Checkpoints().WriteCleanerOffsets(t), s.dir.Checkpoints().WriteHighWatermarks(t), s.l.Err()))
	})
	if r.Clean {
		check(s.dir.CloseClean(t, 1))
	}
	return before
}

func (k *keyedModel) playLoss(r lossRound) {
	var before served
	k.inSession(func(s *session) { before = s.playBeforeLoss(r) })
	if r.Kafka && r.Clean {
		k.m.compactAsKafka(before.stable)
		k.producersExpired = true
	}
	mayLose := func(kind string) bool { return k.m.t.Enabled("lose " + kind) }
	k.pointLost = r.Copied
	logtest.Lose(k.m.d, logFolder, k.m.t.Rand, mayLose, func(name string) {
		k.m.t.Logf("lose %s", name)
		k.pointLost = k.pointLost || name == checkpoint.RecoveryPointFile || name == layout.NewLogMarker
	})
	if r.Copied {
		logtest.LoseAll(k.m.d, logFolder)
	}
	segments := logtest.SegmentBytes(k.m.d, logFolder)
	end := k.end
	k.m.boot(func(t *task.T, env storage.Env) {
		env.Disk = k.m.crashing(env.Disk, &r.RecoveryCrash)
		s := &session{keyedModel: k, t: t, env: env, loadCfg: k.cfg}
		s.load()
	})
	k.inSession(func(s *session) {
		// If the recovery point and the summaries are both lost, nothing shows which files a failed sync has affected.
		if segs := s.l.Segments(); len(k.m.d.Forgotten()) == 0 {
			k.m.expectDurableIndexes(s.l.Path(), segs[len(segs)-1].BaseOffset)
		}

		after := s.observe()
		if k.end == end {
			expect("the segments are unchanged", maps.Equal(logtest.SegmentBytes(k.m.d, logFolder), segments), true)
			k.expectUnchanged(before, after)
		} else { // a failed sync during recovery has dropped unsynced records; see adoptEnd
			k.expectCommitted(after, nil)
		}
		s.do("compact", s.compactFully)
		compacted := s.observe()
		k.expectCommitted(compacted, nil)
		expect("the table after compaction", fmt.Sprint(table(compacted.committed)), fmt.Sprint(table(after.committed)))
		k.adoptSequences(s.l)
	})
}

// expectUnchanged checks that a log serves the same after the loss of files as before.
func (k *keyedModel) expectUnchanged(before, after served) {
	expect("log start", after.start, before.start)
	expect("newest timestamp", after.newestMs, before.newestMs)
	// Once the first batches of an open transaction are deleted, only the producer snapshots record where it began. A
	// log that loads without such a snapshot forgets that, and its last stable offset rises above the log start. If a
	// later snapshot is intact, another load can use that one, and the offset is right again.
	forgot := before.stable == before.start && after.stable > before.stable
	remembered := after.stable == after.start && k.openBelow(after.start)
	if after.stable != before.stable && !forgot && !remembered {
		failf("the last stable offset went from %d to %d", before.stable, after.stable)
	}
	k.expectCommitted(after, slices.DeleteFunc(before.committed, func(r keyed) bool { return r.offset >= after.stable }))
}

// openBelow reports whether an open transaction began below the offset.
func (k *keyedModel) openBelow(offset int64) bool {
	for _, records := range k.open {
		if len(records) > 0 && records[0].offset < offset {
			return true
		}
	}
	return false
}

func (k *keyedModel) adoptSequences(l *storage.Log) {
	for _, e := range l.Producers().Entries() {
		k.sequences[e.ProducerID] = e.LastSeq() + 1
	}
}

// expectCommitted checks that every record that the log serves (s.committed) was committed, and that the
// served records begin with those in prefix.
func (k *keyedModel) expectCommitted(s served, prefix []keyed) {
	for _, r := range s.committed {
		ensure(slices.Contains(k.committed, r), "%v is served and was not committed", r)
	}
	ensure(slices.Equal(s.committed[:min(len(prefix), len(s.committed))], prefix), "served %v, and before the loss %v", s.committed, prefix)
}
