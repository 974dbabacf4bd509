package logmodel

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/record"
)

// Compaction is a seeded test that compares a compacted log with its expected contents, across crashes.
var Compaction = model.Model{
	Name: "compaction", Doc: "compaction keeps the newest committed value of each key across crashes", Run: runCompaction, Cases: 2,
}

func runCompaction(t *model.T) {
	k := keyedModel{
		m:        newMachine(t),
		cfg:      storage.Config{Compact: true, SegmentBytes: model.Range[int32](t, "segment.bytes", 400, 1500), IndexIntervalBytes: 100},
		mapBytes: model.Pick(t, "map bytes", []int64{1 << 20, 100, 0}),
	}
	defer k.m.s.Close()
	rounds := make([]keyedRound, model.Range(t, "rounds", 1, 5))
	for i := range rounds {
		rounds[i] = keyedRound{Writes: drawWrites(t.Rand, -3, 6), CrashAt: t.Rand.IntN(100), RecoveryCrash: t.Rand.IntN(30), PowerLoss: t.Rand.IntN(2) == 0}
	}
	if t.OneIn(3, "old formats") {
		k.boot(0, false, func(tk *task.T, l *storage.Log, _ *int) { k.inherit(tk, l, drawWrites(t.Rand, -3, 6)) })
	}
	k.run(rounds)
}

// drawWrites generates random batches with the keys lo to hi.
func drawWrites(r *rand.Rand, lo, hi int) []keyedWrite {
	writes := make([]keyedWrite, 6+r.IntN(20))
	for i := range writes {
		writes[i] = keyedWrite{Producer: []int64{0, 1, 2, 2, 3, 3}[r.IntN(6)], Snappy: r.IntN(4) == 0, End: r.IntN(4) % 3, NewEpoch: r.IntN(10) == 0}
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

// keyedBatch builds a batch from "key=value" pairs; "key=" is a tombstone and "=value" has no key.
func keyedBatch(ts int64, edit func(o *record.Options), pairs ...string) []byte {
	o := record.NewOptions(0)
	if edit != nil {
		edit(&o)
	}
	var records []record.Record
	for _, p := range pairs {
		key, value, _ := strings.Cut(p, "=")
		records = append(records, record.Record{Timestamp: ts, Key: append([]byte(nil), key...), Value: append([]byte(nil), value...)})
	}
	return must(record.AppendBatch(nil, o, nil, records...))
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
			at, b = m.Offset+1, b[m.Size:]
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
		if out[r.key] = r; r.value == "" {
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

// keyedModel is the expected contents of the log, without compaction.
type keyedModel struct {
	m         *machine
	cfg       storage.Config
	mapBytes  int64
	committed []keyed
	open      [4][]keyed
	sequences [4]int32
	epoch     int32
	end       int64

	producersExpired bool // see compactAsKafka
}

// inherit fills an empty log with messages of formats 0 and 1, as a follower of Kafka gets them. They have no leader
// epoch, and only format 1 has timestamps.
func (k *keyedModel) inherit(t *task.T, l *storage.Log, writes []keyedWrite) {
	firstTimed := int64(-1)
	for i, w := range writes {
		magic, records := int8(2*i/len(writes)), []record.Record(nil)
		if magic == 1 && firstTimed < 0 {
			firstTimed = k.end
		}
		for _, key := range w.Keys {
			r := k.next(key)
			records, k.committed = append(records, record.Record{Offset: r.offset, Timestamp: t.UnixMilli(), Key: []byte(r.key), Value: append([]byte(nil), r.value...)}), append(k.committed, r)
		}
		must(l.AppendFollower(t, model.AppendMessages(nil, magic, w.Snappy, records...)))
	}
	check(l.Flush(t))
	k.compare(t, l)
	expect("first offset with a timestamp", must(l.OffsetForTime(t, 0)).Offset, firstTimed)
}

// next returns the next record, which is a tombstone if key is negative.
func (k *keyedModel) next(key int) keyed {
	r := keyed{offset: k.end, key: strings.Repeat("key-", max(key, -key)+1)}
	if k.end++; key >= 0 {
		r.value = fmt.Sprint(r.offset)
	}
	return r
}

func (k *keyedModel) write(t *task.T, l *storage.Log, w keyedWrite) {
	k.m.t.Logf("write at %d: %+v", k.end, w)
	if w.NewEpoch {
		k.epoch++
	}
	var pairs []string
	for _, key := range w.Keys {
		r := k.next(key)
		pairs, k.open[w.Producer] = append(pairs, r.key+"="+r.value), append(k.open[w.Producer], r)
	}
	must(l.Append(t, k.epoch, keyedBatch(t.UnixMilli(), func(o *record.Options) {
		if w.Producer > 0 {
			o.ProducerID, o.ProducerEpoch, o.BaseSequence = w.Producer, 0, k.sequences[w.Producer]
		}
		if o.Transactional = w.Producer > 1; w.Snappy {
			o.Codec = record.Snappy
		}
	}, pairs...), storage.Client))
	k.sequences[w.Producer] += int32(len(pairs))
	if w.Producer <= 1 || w.End > 0 {
		k.finish(t, l, w.Producer, w.Producer <= 1 || w.End == 1)
	}
}

func (k *keyedModel) finish(t *task.T, l *storage.Log, id int64, commit bool) {
	marker := record.EndTxnMarker{Type: record.Abort}
	if commit {
		marker.Type = record.Commit
		k.committed = append(k.committed, k.open[id]...)
		slices.SortFunc(k.committed, func(a, b keyed) int { return int(a.offset - b.offset) })
	}
	if k.open[id] = nil; id > 1 {
		must(l.Append(t, k.epoch, record.AppendEndTxnBatch(nil, id, 0, marker, t.UnixMilli()), storage.Coordinator))
		k.end++
	}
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
	for _, e := range l.Producers() {
		sequences[e.ProducerID] = e.LastSeq() + 1
	}
	expect("sequences", sequences, k.sequences)
}

// boot starts a simulated process that loads the log, compares it with the model and calls main. The process
// is killed before its crashAt-th file operation; main can reset that countdown through its pointer argument.
// If power is set, a power loss follows.
func (k *keyedModel) boot(crashAt int, power bool, main func(t *task.T, l *storage.Log, crashAt *int)) {
	k.m.boot(func(t *task.T, env storage.Env) {
		env.Disk = k.m.crashing(env.Disk, &crashAt)
		// Open the log with compaction off, to check that recovery does not depend on the current cleanup.policy.
		l := must(openDir(t, env, logDir).Open(t, "a", [16]byte{1}, 0, storage.Config{SegmentBytes: k.cfg.SegmentBytes}))
		l.SetConfig(k.cfg)
		k.compare(t, l)
		main(t, l, &crashAt)
	})
	if power {
		k.m.t.Logf("power loss")
		k.m.d.PowerLoss()
	}
}

// run executes the rounds, and reports whether the process crashed during a compaction in any of them.
func (k *keyedModel) run(rounds []keyedRound) (crashed bool) {
	for _, r := range rounds {
		finished := false
		k.boot(0, r.PowerLoss, func(t *task.T, l *storage.Log, crashAt *int) {
			for i, w := range r.Writes {
				k.write(t, l, w)
				if check(l.Flush(t)); i == 1 || w.NewEpoch {
					check(l.Dir().CheckpointRecoveryPoints(t))
				}
			}
			k.compare(t, l)
			k.m.t.Logf("compact")
			*crashAt = r.CrashAt
			must((&storage.Compactor{MapBytes: k.mapBytes, MapLoadPPM: 900_000}).Compact(t, l, false))
			check(l.Dir().CheckpointCleanerOffsets(t))
			k.compare(t, l)
			finished = true
		})
		crashed = crashed || !finished
		k.boot(r.RecoveryCrash, true, func(*task.T, *storage.Log, *int) {})
	}
	k.boot(0, false, func(t *task.T, l *storage.Log, _ *int) { k.converge(t, l) })
	return crashed
}

// converge checks that repeated compaction leaves only the newest value of each undeleted key, and that a new
// follower that copies the compacted log gets the same state.
func (k *keyedModel) converge(t *task.T, l *storage.Log) {
	k.finish(t, l, 2, true)
	k.finish(t, l, 3, false)
	check(l.Roll(t))
	l.SetHighWatermark(k.end)
	for range 2 {
		compactNow(t, l)
		t.Sleep(t.Now().Add(time.Second))
	}
	k.compare(t, l)
	expect("records left", len(readCommitted(t, l)), len(table(k.committed)))
	follower := must(l.Dir().Create(t, "b", [16]byte{2}, 0, k.cfg))
	must(follower.AppendFollower(t, readAll(t, l, storage.ToLogEnd)))
	k.compare(t, follower)
	for _, e := range l.Epochs() {
		expect("the follower knows where the epoch starts", e.Epoch == 0 || slices.Contains(follower.Epochs(), e), true)
	}
}

func compactNow(t *task.T, l *storage.Log) storage.Compacted {
	return must((&storage.Compactor{MapBytes: 1 << 20, MapLoadPPM: 900_000}).Compact(t, l, false))
}
