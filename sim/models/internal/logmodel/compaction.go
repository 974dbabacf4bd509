package logmodel

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// Compaction is a seeded test that compares a compacted log with its expected contents, across crashes.
var Compaction = model.Model{
	Name: "compaction", Doc: "compaction keeps the newest committed value of each key across crashes", Run: runCompaction, Cases: 1,
	Probes: []string{"operation failed", "call failed, operation done", "repair waits for the peer"},
}

func runCompaction(t *model.T) {
	k := keyedModel{
		m:        newMachine(t),
		cfg:      storage.Config{Compact: true, SegmentBytes: model.Range[int32](t, "segment.bytes", 400, 1500), IndexIntervalBytes: 100},
		mapBytes: model.Pick(t, "map bytes", []int64{1 << 20, 100, 0}),
	}
	defer k.m.s.Close()
	if t.OneIn(4, "repair from a lagging peer") {
		k.m.failing = false
		k.cfg.DeleteRetentionMs = time.Hour.Milliseconds()
		k.boot(0, false, func(s *session, _ *int) { s.repairFromLaggingPeer(drawWrites(t, -3, 6)) })
		k.boot(0, false, func(*session, *int) {})
		return
	}
	rounds := make([]keyedRound, model.Range(t, "rounds", 1, 5))
	for i := range rounds {
		rounds[i] = keyedRound{Writes: drawWrites(t, -3, 6), PowerLoss: t.Sometimes(2, "power loss")}
		if t.Enabled("crash") {
			rounds[i].CrashAt = t.Rand.IntN(100)
		}
		if t.Enabled("crash in recovery") {
			rounds[i].RecoveryCrash = t.Rand.IntN(30)
		}
	}
	if t.OneIn(3, "old formats") {
		k.boot(0, false, func(s *session, _ *int) { k.inherit(s.t, s.l, drawWrites(t, -3, 6)) })
	}
	k.run(rounds)
}

// drawWrites generates random batches with the keys lo to hi.
func drawWrites(t *model.T, lo, hi int) []keyedWrite {
	r := t.Rand
	if !t.Enabled("tombstones") {
		lo = 0
	}
	producers := slices.DeleteFunc([]int64{0, 1, 2, 2, 3, 3}, func(id int64) bool { return id > 0 && !t.Enabled(fmt.Sprint("producer ", id)) })
	ends := slices.DeleteFunc([]int{0, 0, 1, 2}, func(end int) bool { return end > 0 && !t.Enabled([]string{1: "commit", 2: "abort"}[end]) })
	writes := make([]keyedWrite, 6+r.IntN(20))
	for i := range writes {
		writes[i] = keyedWrite{
			Producer: producers[r.IntN(len(producers))], End: ends[r.IntN(len(ends))],
			Snappy: r.IntN(4) == 0 && t.Enabled("compression"), NewEpoch: r.IntN(10) == 0 && t.Enabled("new epoch"),
		}
		for range 1 + r.IntN(3) {
			writes[i].Keys = append(writes[i].Keys, lo+r.IntN(hi-lo+1))
		}
	}
	return writes
}

// keyed is a record as a consumer sees it. An empty value stands for a tombstone.
type keyed struct {
	offset     int64
	key, value string
}

// readCommitted consumes the log as a read_committed client does.
func readCommitted(t *task.T, l *storage.Log) (out []keyed) {
	var f storage.Fetched
	defer f.Release()
	for at := l.LogStartOffset(); at < l.LastStableOffset(); {
		check(l.Read(t, at, 300, storage.ToLastStable, true, &f))
		expect("the read returns a batch", f.Size > 0, true)
		b := fetchedBytes(t, &f)
		aborted := map[int64]bool{}
		for m, err := record.ParseMessage(b); err == nil; m, err = record.ParseMessage(b) { // the loop below stops at these formats
			for _, r := range must(m.Records(nil, 0)) {
				out = append(out, keyed{r.Offset, string(r.Key), string(r.Value)})
			}
			at = m.Offset + 1
			b = b[m.Size:]
		}
		for it := record.NewBatches(b); it.Next(); at = it.Header().NextOffset() {
			h := it.Header()
			check(record.CheckCRC(it.Bytes()))
			f.Aborted = slices.DeleteFunc(f.Aborted, func(a storage.AbortedTxn) bool {
				aborted[a.ProducerID] = aborted[a.ProducerID] || a.FirstOffset <= h.LastOffset()
				return a.FirstOffset <= h.LastOffset()
			})
			if h.IsControl() {
				delete(aborted, h.ProducerID)
				continue
			}
			for rs := record.NewRecords(it.Bytes(), nil, 0); rs.Next(); {
				if r := rs.Record(); r.Offset >= at && !aborted[h.ProducerID] {
					out = append(out, keyed{r.Offset, string(r.Key), string(r.Value)})
				}
			}
		}
	}
	return out
}

// table returns the latest record of each key, as a consumer of a compacted topic would keep it. A tombstone
// removes its key.
func table(records []keyed) map[string]keyed {
	out := map[string]keyed{}
	for _, r := range records {
		out[r.key] = r
		if r.value == "" {
			delete(out, r.key)
		}
	}
	return out
}

// keyedWrite describes one batch for the model to append. Producer 0 has no ID, 1 is idempotent, and 2 and 3
// are transactional.
type keyedWrite struct {
	Producer int64
	Keys     []int // negative for a tombstone
	Snappy   bool
	End      int // after the batch: 0 leaves the transaction open, 1 commits it, 2 aborts it
	NewEpoch bool
}

// keyedRound describes one round of writes, compaction and restart. CrashAt (for the compaction) and
// RecoveryCrash (for the restart) each give the number of the file operation, counted from 1, before which the
// process crashes.
type keyedRound struct {
	Writes                 []keyedWrite
	CrashAt, RecoveryCrash int
	PowerLoss              bool
}

// contents is what the log is expected to hold, without compaction.
type contents struct {
	committed []keyed
	open      [4][]keyed
	sequences [4]int32
	end       int64
}

// keyedModel is the expected state of a compacted log.
type keyedModel struct {
	contents
	m        *machine
	cfg      storage.Config
	mapBytes int64
	epoch    int32

	unsynced  []contents // the contents before each append since the last sync
	appending bool       // the last append has not returned, or has failed

	producersExpired bool // see compactAsKafka
	pointLost        bool // the recovery point was lost, and the log has not loaded since
}

// inherit fills an empty log with messages of formats 0 and 1, as a follower of Kafka gets them. They have no leader
// epoch, and only format 1 has timestamps.
func (k *keyedModel) inherit(t *task.T, l *storage.Log, writes []keyedWrite) {
	firstTimed := int64(-1)
	for i, w := range writes {
		magic := int8(2 * i / len(writes))
		records := []record.Record(nil)
		if magic == 1 && firstTimed < 0 {
			firstTimed = k.end
		}
		for _, key := range w.Keys {
			r := k.next(key)
			records = append(records, record.Record{Offset: r.offset, Timestamp: t.UnixMilli(), Key: []byte(r.key), Value: append([]byte(nil), r.value...)})
			k.committed = append(k.committed, r)
		}
		must(l.AppendFollower(t, model.AppendMessages(nil, magic, w.Snappy, records...)))
	}
	check(l.Syncer().Flush(t))
	k.compare(t, l)
	expect("first offset with a timestamp", must(l.OffsetForTime(t, 0)).Offset, firstTimed)
}

// next returns the next record, which is a tombstone if key is negative.
func (k *keyedModel) next(key int) keyed {
	r := keyed{offset: k.end, key: strings.Repeat("key-", max(key, -key)+1)}
	k.end++
	if key >= 0 {
		r.value = fmt.Sprint(r.offset)
	}
	return r
}

func (k *keyedModel) write(t *task.T, l *storage.Log, w keyedWrite) {
	k.m.t.Logf("write at %d: %+v", k.end, w)
	if w.NewEpoch {
		k.epoch++
	}
	k.beginAppend()
	var pairs []string
	for _, key := range w.Keys {
		r := k.next(key)
		pairs = append(pairs, r.key+"="+r.value)
		k.open[w.Producer] = append(k.open[w.Producer], r)
	}
	batch := logtest.KeyedBatch(t.UnixMilli(), func(o *record.Options) {
		if w.Producer > 0 {
			o.ProducerID = w.Producer
			o.ProducerEpoch = 0
			o.BaseSequence = k.sequences[w.Producer]
		}
		o.Transactional = w.Producer > 1
		if w.Snappy {
			o.Codec = record.Snappy
		}
	}, pairs...)
	k.sequences[w.Producer] += int32(len(pairs))
	if w.Producer <= 1 {
		k.endOpen(w.Producer, true)
	}
	k.append(t, l, batch, storage.Client)
	if w.Producer > 1 && w.End > 0 {
		k.finish(t, l, w.Producer, w.End == 1)
	}
}

// finish appends the marker of a producer's transaction.
func (k *keyedModel) finish(t *task.T, l *storage.Log, id int64, commit bool) {
	marker := record.EndTxnMarker{Type: record.Abort}
	if commit {
		marker.Type = record.Commit
	}
	k.beginAppend()
	k.endOpen(id, commit)
	k.end++
	k.append(t, l, record.AppendEndTxnBatch(nil, id, 0, marker, t.UnixMilli()), storage.Coordinator)
}

// endOpen commits or aborts a producer's open records in the model.
func (k *keyedModel) endOpen(id int64, commit bool) {
	if commit {
		k.committed = append(k.committed, k.open[id]...)
		slices.SortFunc(k.committed, func(a, b keyed) int { return int(a.offset - b.offset) })
	}
	k.open[id] = nil
}

func (k *keyedModel) append(t *task.T, l *storage.Log, batch []byte, origin storage.Origin) {
	must(l.Append(t, k.epoch, batch, origin))
	k.appending = false
}

// compare checks that the log's state, as consumers and producers see it, matches the model.
func (k *keyedModel) compare(t *task.T, l *storage.Log) {
	check(l.Err())
	expect("log end", l.SetHighWatermark(1<<62), k.end)
	stable := k.end
	for _, records := range k.open {
		if len(records) > 0 {
			stable = min(stable, records[0].offset)
		}
	}
	expect("last stable offset", l.LastStableOffset(), stable)
	want := slices.DeleteFunc(slices.Clone(k.committed), func(r keyed) bool { return r.offset >= stable })
	got := readCommitted(t, l)
	if !maps.Equal(table(got), table(want)) || slices.ContainsFunc(got, func(r keyed) bool { return !slices.Contains(want, r) }) {
		failf("read %v, committed were %v", got, want)
	}
	sequences := [4]int32{k.sequences[0]}
	for _, e := range l.Producers().Entries() {
		sequences[e.ProducerID] = e.LastSeq() + 1
	}
	expect("sequences", sequences, k.sequences)
}

// boot starts a simulated process that loads the log, compares it with the model and calls main. The process
// is killed before its crashAt-th file operation; main can reset that countdown through its pointer argument.
// If power is set, a power loss follows.
func (k *keyedModel) boot(crashAt int, power bool, main func(s *session, crashAt *int)) {
	k.m.boot(func(t *task.T, env storage.Env) {
		env.Disk = k.m.crashing(env.Disk, &crashAt)
		// Load the log with compaction off, to check that recovery does not depend on the current cleanup.policy.
		s := &session{keyedModel: k, t: t, env: env, loadCfg: storage.Config{SegmentBytes: k.cfg.SegmentBytes}}
		s.load()
		k.compare(t, s.l)
		main(s, &crashAt)
	})
	if power {
		k.m.powerLoss()
	}
}

// run executes the rounds, and reports whether the process crashed during a compaction in any of them.
func (k *keyedModel) run(rounds []keyedRound) (crashed bool) {
	for _, r := range rounds {
		finished := false
		k.boot(0, r.PowerLoss, func(s *session, crashAt *int) {
			for i, w := range r.Writes {
				s.try("write", func() { k.write(s.t, s.l, w) })
				s.do("sync", s.flush)
				if i == 1 || w.NewEpoch {
					s.do("checkpoint", func() { check(s.dir.Checkpoints().WriteRecoveryPoints(s.t)) })
				}
			}
			k.compare(s.t, s.l)
			*crashAt = r.CrashAt
			for !finished {
				finished = s.try("compact", s.compact)
				k.compare(s.t, s.l)
			}
		})
		crashed = crashed || !finished
		k.boot(r.RecoveryCrash, true, func(*session, *int) {})
	}
	k.boot(0, false, func(s *session, _ *int) { s.converge() })
	return crashed
}

// compact compacts the log once, as the broker's cleaner does.
func (s *session) compact() {
	s.m.t.Logf("compact")
	must(s.l.Cleanup().CheckCompaction(s.t))
	must((&storage.Compactor{MapBytes: s.mapBytes, MapLoadPPM: 900_000}).Compact(s.t, s.l, false))
	check(s.dir.Checkpoints().WriteCleanerOffsets(s.t))
}

// converge checks that repeated compaction leaves only the newest value of each live key, and that a new
// follower that copies the compacted log gets the same state.
func (s *session) converge() {
	k := s.keyedModel
	t := s.t
	k.finish(t, s.l, 2, true)
	k.finish(t, s.l, 3, false)
	check(s.l.Roll(t))
	s.flush()
	for passes := 0; passes < 2; {
		l := s.l
		s.do("compact", s.compactFully)
		passes++
		if s.l != l { // the reload has lost the cleaner offset
			passes = 0
		}
		t.Sleep(t.Now().Add(time.Second))
	}
	s.do("read", func() { k.compare(t, s.l) })
	l := s.l
	k.compare(t, l)
	expect("records left", len(readCommitted(t, l)), len(table(k.committed)))
	follower := must(l.Dir().Create(t, "b", checkpoint.UUID{2}, 0, k.cfg))
	must(follower.AppendFollower(t, readAll(t, l, storage.ToLogEnd)))
	k.compare(t, follower)
	for _, e := range l.Epochs().Entries() {
		expect("the follower knows where the epoch starts", e.Epoch == 0 || slices.Contains(follower.Epochs().Entries(), e), true)
	}
}

// compactFully commits all records, and compacts with an offset map that holds all keys.
func (s *session) compactFully() {
	s.l.SetHighWatermark(s.end)
	must((&storage.Compactor{MapBytes: 1 << 20, MapLoadPPM: 900_000}).Compact(s.t, s.l, false))
}
