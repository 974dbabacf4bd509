package storage

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/record"
)

// hookedDisk calls before ahead of each operation that changes the disk.
type hookedDisk struct {
	disk.Disk
	before func(t *task.T)
}

type hookedFile struct {
	disk.File
	before func(t *task.T)
}

func (d hookedDisk) Open(t *task.T, path string, mode disk.Mode) (disk.File, error) {
	if mode >= disk.Create {
		d.before(t)
	}
	f, err := d.Disk.Open(t, path, mode)
	if err != nil {
		return nil, err
	}
	return hookedFile{f, d.before}, nil
}

func (d hookedDisk) Rename(t *task.T, from, to string) error {
	d.before(t)
	return d.Disk.Rename(t, from, to)
}

func (d hookedDisk) Remove(t *task.T, path string) error {
	d.before(t)
	return d.Disk.Remove(t, path)
}

func (d hookedDisk) SyncDir(t *task.T, path string) error {
	d.before(t)
	return d.Disk.SyncDir(t, path)
}

func (f hookedFile) WriteAt(t *task.T, p []byte, off int64) (int, error) {
	f.before(t)
	return f.File.WriteAt(t, p, off)
}

func (f hookedFile) Truncate(t *task.T, size int64) error {
	f.before(t)
	return f.File.Truncate(t, size)
}

func (f hookedFile) Sync(t *task.T) error {
	f.before(t)
	return f.File.Sync(t)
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
func readCommitted(t *task.T, l *Log) (out []keyed) {
	var f Fetched
	defer f.Release()
	for at := l.LogStartOffset(); at < l.LastStableOffset(); {
		check(l.Read(t, at, 300, ToLastStable, true, &f))
		expect("the read returns a batch", f.Size > 0, true)
		b := make([]byte, 0, f.Size)
		check(f.copyTo(t, &b))
		aborted := map[int64]bool{}
		for it := record.NewBatches(b); it.Next(); at = it.Header().NextOffset() {
			h := it.Header()
			check(record.CheckCRC(it.Bytes()))
			f.Aborted = slices.DeleteFunc(f.Aborted, func(a AbortedTxn) bool {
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

// table is the state that a consumer builds from records.
func table(records []keyed) map[string]keyed {
	out := map[string]keyed{}
	for _, r := range records {
		if out[r.key] = r; r.value == "" {
			delete(out, r.key)
		}
	}
	return out
}

// keyedWrite is one batch of a history. Producer 0 has no id, 1 is idempotent, 2 and 3 are transactional.
type keyedWrite struct {
	Producer int64
	Keys     []int // negative for a tombstone
	Snappy   bool
	End      int // of the transaction: 1 commits, 2 aborts
	NewEpoch bool
}

// keyedRound is one run of the process. It crashes before a file operation, counted from 1.
type keyedRound struct {
	Writes                 []keyedWrite
	CrashAt, RecoveryCrash int
	PowerLoss              bool
}

// keyedModel is a log that is never compacted.
type keyedModel struct {
	m         *machine
	cfg       Config
	mapBytes  int64
	committed []keyed
	open      [4][]keyed
	sequences [4]int32
	epoch     int32
	end       int64
}

func (k *keyedModel) write(t *task.T, l *Log, w keyedWrite) {
	if w.NewEpoch {
		k.epoch++
	}
	var pairs []string
	for _, key := range w.Keys {
		r := keyed{offset: k.end, key: strings.Repeat("key-", max(key, -key)+1)}
		if k.end++; key >= 0 {
			r.value = fmt.Sprint(r.offset)
		}
		pairs, k.open[w.Producer] = append(pairs, r.key+"="+r.value), append(k.open[w.Producer], r)
	}
	must(l.Append(t, k.epoch, keyedBatch(t.UnixMilli(), func(o *record.Options) {
		if w.Producer > 0 {
			idempotent(w.Producer, 0, k.sequences[w.Producer])(o)
		}
		if o.Transactional = w.Producer > 1; w.Snappy {
			o.Codec = record.Snappy
		}
	}, pairs...), Client))
	k.sequences[w.Producer] += int32(len(pairs))
	if w.Producer <= 1 || w.End > 0 {
		k.finish(t, l, w.Producer, w.Producer <= 1 || w.End == 1)
	}
}

func (k *keyedModel) finish(t *task.T, l *Log, id int64, commit bool) {
	marker := record.EndTxnMarker{Type: record.Abort}
	if commit {
		marker.Type = record.Commit
		k.committed = append(k.committed, k.open[id]...)
		slices.SortFunc(k.committed, func(a, b keyed) int { return int(a.offset - b.offset) })
	}
	if k.open[id] = nil; id > 1 {
		must(l.Append(t, k.epoch, record.AppendEndTxnBatch(nil, id, 0, marker, t.UnixMilli()), Coordinator))
		k.end++
	}
}

// compare checks that the log gives consumers and producers the model's state.
func (k *keyedModel) compare(t *task.T, l *Log) {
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
		panic(fmt.Sprintf("read %v, committed were %v", got, want))
	}
	sequences := [4]int32{k.sequences[0]}
	for _, e := range l.Producers() {
		sequences[e.ProducerID] = e.LastSeq() + 1
	}
	expect("sequences", sequences, k.sequences)
}

// boot loads the log and calls main. The process ends before the crashAt-th file operation; main
// may set another count.
func (k *keyedModel) boot(crashAt int, power bool, main func(t *task.T, l *Log, crashAt *int)) {
	k.m.boot(func(t *task.T, env Env) {
		env.Disk = hookedDisk{env.Disk, func(t *task.T) {
			if crashAt--; crashAt == 0 {
				for k.m.s.At(k.m.s.Now(), k.m.rt.Kill); ; {
					t.ParkHard()
				}
			}
		}}
		// Recovery must not depend on the current cleanup.policy.
		l := must(openDir(t, env, "/data/logs").Open(t, "a", [16]byte{1}, 0, Config{SegmentBytes: k.cfg.SegmentBytes}))
		l.SetConfig(k.cfg)
		k.compare(t, l)
		main(t, l, &crashAt)
	})
	k.m.rt.Kill()
	if power {
		k.m.d.PowerLoss()
	}
}

// run plays the rounds, and reports whether a compaction crashed.
func (k *keyedModel) run(rounds []keyedRound) (crashed bool) {
	for _, r := range rounds {
		finished := false
		k.boot(0, r.PowerLoss, func(t *task.T, l *Log, crashAt *int) {
			for i, w := range r.Writes {
				k.write(t, l, w)
				if check(l.Flush(t)); i == 1 || w.NewEpoch {
					check(l.Dir().CheckpointRecoveryPoints(t))
				}
			}
			k.compare(t, l)
			*crashAt = r.CrashAt
			must((&Compactor{MapBytes: k.mapBytes, MapLoadPPM: 900_000}).Compact(t, l, false))
			check(l.Dir().CheckpointCleanerOffsets(t))
			k.compare(t, l)
			finished = true
		})
		crashed = crashed || !finished
		k.boot(r.RecoveryCrash, true, func(*task.T, *Log, *int) {})
	}
	k.boot(0, false, func(t *task.T, l *Log, _ *int) { k.converge(t, l) })
	return crashed
}

// converge checks that compaction ends with the live records alone, and that a new follower gets
// the same state from what is left.
func (k *keyedModel) converge(t *task.T, l *Log) {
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
	must(follower.AppendFollower(t, readAll(t, l, ToLogEnd)))
	k.compare(t, follower)
	for _, e := range l.Epochs() {
		expect("the follower knows where the epoch starts", e.Epoch == 0 || slices.Contains(follower.Epochs(), e), true)
	}
}

func compactNow(t *task.T, l *Log) Compacted {
	return must((&Compactor{MapBytes: 1 << 20, MapLoadPPM: 900_000}).Compact(t, l, false))
}

func TestCompactionMatchesTheModelAcrossCrashes(t *testing.T) {
	write := rapid.Custom(func(t *rapid.T) keyedWrite {
		return keyedWrite{
			Producer: rapid.Int64Range(0, 3).Draw(t, "producer"), Keys: rapid.SliceOfN(rapid.IntRange(-3, 6), 1, 4).Draw(t, "keys"),
			Snappy: rapid.Bool().Draw(t, "snappy"), End: rapid.IntRange(0, 2).Draw(t, "end"), NewEpoch: rapid.IntRange(0, 9).Draw(t, "epoch") == 9,
		}
	})
	round := rapid.Custom(func(t *rapid.T) keyedRound {
		return keyedRound{
			Writes:        rapid.SliceOfN(write, 6, 30).Draw(t, "writes"),
			CrashAt:       rapid.IntRange(0, 9).Draw(t, "tens")*10 + rapid.IntRange(0, 9).Draw(t, "ones"),
			RecoveryCrash: rapid.IntRange(0, 30).Draw(t, "recovery"), PowerLoss: rapid.Bool().Draw(t, "power"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		k := keyedModel{
			m:        newMachine(t, rapid.Uint64().Draw(t, "seed")),
			cfg:      Config{Compact: true, SegmentBytes: rapid.Int32Range(400, 1500).Draw(t, "segment"), IndexIntervalBytes: 100},
			mapBytes: rapid.SampledFrom([]int64{1 << 20, 100, 0}).Draw(t, "map"),
		}
		k.run(rapid.SliceOfN(round, 1, 6).Draw(t, "rounds"))
	})
}

func TestCompactionSurvivesACrashAtEveryFileOperation(t *testing.T) {
	var writes []keyedWrite
	for i := range 16 {
		writes = append(writes, keyedWrite{Producer: int64(i % 4), Keys: []int{i%5 - 1, i % 3}, End: (i + 1) % 3})
	}
	at := 1
	for crashed := true; crashed; at++ {
		for seed := range 2 {
			k := keyedModel{m: newMachine(t, uint64(2*at+seed)), cfg: Config{Compact: true, SegmentBytes: 1000}, mapBytes: 1 << 20}
			crashed = k.run([]keyedRound{{Writes: writes}, {Writes: writes[:8], CrashAt: at, RecoveryCrash: 5 + at%13, PowerLoss: seed > 0}})
		}
	}
	if at < 40 {
		t.Errorf("the compaction had only %d file operations", at)
	}
}
