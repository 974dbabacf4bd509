package restore_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/backup/catalog"
	"seedlog/node/backup/restore"
	"seedlog/node/bucket"
	"seedlog/node/meta"
	"seedlog/node/tiering/remotelog"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simstore"
	"seedlog/storage"
	"seedlog/storage/record"
)

const packs = 100

func packKey(i int64) string { return catalog.PackName{Sequence: 1, Random: uint64(i)}.Key() }

// backUp stores a backup of plain-0, which node 3 hosts, and of orders-0 after its tiered records. Pack i holds the
// offset i of the former with the timestamp i, and the offset 120+i of the latter.
func (w *world) backUp(changes ...func(plain *catalog.Partition)) *world {
	c := catalog.Catalog{Sequence: 1, WrittenMs: 1, CutMs: 1, KeepMs: 1, Owner: catalog.Owner(oldOwner), Topics: []catalog.Topic{
		{ID: plain, Name: "plain", Partitions: []catalog.Partition{{}}},
		{ID: orders, Name: "orders", Partitions: []catalog.Partition{{Start: 20, TieredEnd: 120}}},
	}}
	for i := range int64(packs) {
		var pack []byte
		for _, p := range c.Partitions {
			offset := p.End()
			batch, err := record.AppendBatch(nil, record.NewOptions(offset), nil, record.Record{Timestamp: i})
			if err != nil {
				w.Fatal(err)
			}
			record.Stamp(batch, offset, 7)
			p.Extents = append(p.Extents, catalog.Extent{
				Base: offset, End: offset + 1, Pack: i + 1, MaxTimestamp: i, LastEpoch: 7,
				Pos: uint32(len(pack)), Bytes: uint32(len(batch)), CRC: catalog.UpdateCRC(0, batch),
			})
			pack, p.Cut = append(pack, batch...), catalog.Cut{Offset: offset + 1, Stable: offset + 1}
		}
		c.AddPack(catalog.Pack{Name: catalog.PackName{Sequence: 1, Random: uint64(i)}, Bytes: int64(len(pack))})
		w.store.Set(packKey(i), pack)
	}
	for _, change := range changes {
		change(&c.Topics[0].Partitions[0])
	}
	data, err := c.Encode()
	if err != nil {
		w.Fatal(err)
	}
	w.store.Set(catalog.LatestKey, data)
	return w
}

// records counts the records in the logs of node 3.
func (w *world) records() (n int32) {
	w.start(3, func(t *task.T, spec restore.Spec) {
		for _, path := range []string{"/a/plain-0", "/b/plain-0", "/a/orders-0", "/b/orders-0"} {
			_ = storage.ScanLog(t, spec.Disk, path, 0, func(h *record.Header, _ []byte) bool { n += h.Count; return true }) // each log is in one directory
		}
	})
	w.finish()
	return n
}

func (w *world) preview(changes ...func(*restore.Spec)) (report *restore.Report, err error) {
	w.start(3, func(t *task.T, spec restore.Spec) {
		for _, change := range changes {
			change(&spec)
		}
		report, err = restore.Preview(t, spec)
	})
	w.finish()
	return report, err
}

// outage fails the reads of a key for some time after the first one.
type outage struct {
	objstore.Store
	key    string
	err    error
	length time.Duration
	until  clock.Instant
}

func (o *outage) Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (int, objstore.Info, error) {
	if key == o.key && o.until == 0 {
		o.until = t.Now().Add(o.length)
	}
	if key == o.key && t.Now() < o.until {
		return 0, objstore.Info{}, fmt.Errorf("get %s: %w", key, o.err)
	}
	return o.Store.Get(t, key, off, p, until)
}

func (o outage) apply(s *restore.Spec) { o.Store, s.Objects = s.Objects, &o }

func verify(s *restore.Spec) { s.Verify = true }
func strict(s *restore.Spec) { s.Strict = true }

func TestARestoreOutlastsAShortOutage(t *testing.T) {
	for failure, length := range map[error]time.Duration{
		objstore.ErrThrottled: 2 * time.Minute, objstore.ErrTimeout: 2 * time.Minute, errors.New("unknown"): 2 * time.Minute,
		objstore.ErrDenied: 20 * time.Second, objstore.ErrNoBucket: 20 * time.Second, objstore.ErrNotExist: 3 * time.Second,
	} {
		w, notices := newWorld(t, 1).backUp(), 0
		count := func(s *restore.Spec) { s.Waiting = func(error, time.Duration) { notices++ } }
		report := w.mustRestore(3, outage{key: packKey(50), err: failure, length: length}.apply, count)
		if n := w.records(); n != 2*packs || len(report.Losses()) > 0 || notices < int(length/(20*time.Second)) {
			t.Errorf("%v: %d records, %d notices, losses %q", failure, n, notices, report.Losses())
		}
	}
}

func TestNoObjectIsLostBecauseItIsUnreachable(t *testing.T) {
	for _, key := range slices.DeleteFunc(newWorld(t, 1).backUp().store.Keys(""), func(key string) bool {
		return (strings.HasPrefix(key, catalog.PackPrefix) && key != packKey(50)) || key == bucket.OffsetsKey(1)
	}) {
		w, fail := newWorld(t, 1).backUp(), outage{key: key, err: objstore.ErrUnavailable, length: time.Hour}.apply
		if report, err := w.preview(verify, fail); err == nil {
			t.Errorf("%s is verified: %+v", key, report)
		}
		if report, err := w.restore(3, fail); err == nil || time.Duration(w.sim.Now()) > 7*time.Minute {
			t.Errorf("%s: after %v: %+v, %v", key, w.sim.Now(), report, err)
		}
	}
	if _, err := newWorld(t, 1).restore(1, func(s *restore.Spec) { s.Objects = archive{s.Objects, bucket.OffsetsKey(1)} }); err == nil {
		t.Error("a restore leaves out refused group offsets")
	}
}

func TestARestoreContinuesWithoutDownloadingAgain(t *testing.T) {
	for _, failure := range []error{objstore.ErrUnavailable, objstore.ErrDenied, objstore.ErrNotExist, objstore.ErrTimeout} {
		w, fail := newWorld(t, 1).backUp(), outage{key: packKey(90), err: failure, length: time.Hour}.apply
		w.store.Remove(packKey(5))
		var rt *sched.Runtime
		rt = w.start(3, func(tk *task.T, spec restore.Spec) {
			fail(&spec)
			if failure == objstore.ErrTimeout {
				w.sim.Sched.At(w.sim.Now().Add(time.Minute), func() { w.disk(3).PowerLoss(); rt.Kill() })
			}
			if _, err := restore.Run(tk, spec); err == nil {
				t.Errorf("%v: the restore succeeds", failure)
			}
		})
		w.finish()
		reads := 0
		w.store.OnCall(func(_ string, _ simstore.Op, key string) {
			if strings.HasPrefix(key, catalog.PackPrefix) {
				reads++
			}
		})
		if report := w.mustRestore(3); reads != packs-90 || w.records() != 2*packs-2 || len(report.Lost) != 2 {
			t.Errorf("%v: %d reads, %d records, lost %v", failure, reads, w.records(), report.Lost)
		}
	}
}

func TestAKilledRestoreRepeatsFewDownloads(t *testing.T) {
	w, reads := newWorld(t, 1).backUp(), 0
	var rt *sched.Runtime
	w.store.OnCall(func(_ string, _ simstore.Op, key string) {
		if _, ok := catalog.ParsePackKey(key); ok {
			reads++
			if reads == 60 {
				w.sim.Sched.At(w.sim.Now(), func() { w.disk(3).Kill(); rt.Kill() })
			}
		}
	})
	w.store.Config.MaxLatency = 50 * time.Millisecond
	rt = w.start(3, func(tk *task.T, spec restore.Spec) { _, _ = restore.Run(tk, spec) }) // it is killed
	w.finish()
	w.mustRestore(3)
	// The kill wastes the window of running downloads, and those that have ended since the last save.
	if reads <= packs || reads > packs+packs/5 || w.records() != 2*packs {
		t.Errorf("%d reads of %d packs, and %d records", reads, packs, w.records())
	}
}

func TestARepeatedRestoreTellsDeletedOffsetsFromLostOnes(t *testing.T) {
	w := newWorld(t, 1).backUp()
	w.editCatalog(func(c *catalog.Catalog) {
		early := c.Topics[0].Partitions[0].Extents[:5] // orders-0 began at 0 at the cut, and 5 to 19 were deleted before any copy
		orders := &c.Topics[1].Partitions[0]
		orders.Start, orders.Extents = 0, slices.Concat(early, orders.Extents)
	})
	first := w.mustRestore(3)
	again, err := w.preview(verify)
	if err != nil || fmt.Sprint(first.Skipped) != "[{orders 0 5 20}]" || !slices.Equal(again.Skipped, first.Skipped) || len(again.Losses()) > 0 {
		t.Errorf("the restore reports %+v, and the next dry run %+v, %v", first, again, err)
	}
}

func TestTieredRecordsThatVanishAfterTheCutAreLost(t *testing.T) {
	for cutMs, want := range map[int64]string{1: "[{orders 0 5 20}]", 0: "[]"} {
		w := newWorld(t, 1).backUp()
		w.editCatalog(func(c *catalog.Catalog) {
			c.CutMs = cutMs
			c.Topics[1].Partitions[0].Start = 5 // the store has only the offsets from 20 on
		})

		r, err := w.preview()
		if err != nil || fmt.Sprint(r.Lost) != want {
			t.Fatalf("cut at %d: %+v, %v", cutMs, r, err)
		}
		_, err = w.restore(3, func(s *restore.Spec) { s.Strict = true })
		if errors.Is(err, restore.ErrIncomplete) != (cutMs != 0) {
			t.Errorf("cut at %d: a strict restore returns %v", cutMs, err)
		}
	}
}

// The topic "plain" enables its own backup. That of "orders" has either ended long ago, or the brokers' files enable it.
func TestAnotherTopicsOptInHidesNoVanishedRecords(t *testing.T) {
	const enable, lost, century = "remote.storage.backup.records.enable", "[{orders 0 5 20}]", 100 * 365 * 24 * time.Hour
	optIn := &meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "plain", Name: enable, Value: new("true")}
	for _, c := range []struct {
		brokerDefault *string
		keep          time.Duration
		want          string
	}{
		{nil, 0, lost},
		{nil, century, "[]"},
		{new("TRUE"), century, lost},
		{new("false"), 0, "[]"},
	} {
		w := newWorld(t, 1, optIn, &meta.ConfigRecord{ResourceType: meta.BrokerResource, Name: enable, Value: c.brokerDefault}).backUp()
		w.editCatalog(func(x *catalog.Catalog) {
			x.CutMs = 1
			x.KeepMs = c.keep.Milliseconds()
			x.Topics[1].Partitions[0].Start = 5 // the store has only the offsets from 20 on
		})

		if r, err := w.preview(); err != nil || fmt.Sprint(r.Lost) != c.want {
			t.Errorf("%+v: a dry run reports %+v, %v", c, r, err)
		}
		if r, err := w.preview(verify); err != nil || fmt.Sprint(r.Lost) != c.want {
			t.Errorf("%+v: a verification reports %+v, %v", c, r, err)
		}
	}
}

func TestADeletionThatOnlyTheCatalogRecordsIsNoLoss(t *testing.T) {
	optIn := &meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "plain", Name: "remote.storage.backup.records.enable", Value: new("true")}
	w := newWorld(t, 1, optIn).backUp()
	w.editCatalog(func(c *catalog.Catalog) { c.Topics[1].Partitions[0].Start = 50 }) // the manifest still begins at 20
	if r := w.mustRestore(3, strict); r.Partitions[0].Start != 50 {
		t.Errorf("orders-0 is restored as %+v", r.Partitions[0])
	}
}

func TestARestoreThatWasInterruptedAfterItsDownloadCountsOnlyWhatCameBack(t *testing.T) {
	w := newWorld(t, 1).backUp()
	pack, _ := w.store.Object(packKey(99))
	w.store.Set(packKey(99), make([]byte, len(pack)))

	var rt *sched.Runtime
	w.disk(3).OnCall(func(simdisk.Op, string) {
		if _, formatted := w.disk(3).Size("/a/meta.properties"); formatted && !rt.Dead() {
			rt.Kill()
		}
	})
	rt = w.start(3, func(t *task.T, spec restore.Spec) { _, _ = restore.Run(t, spec) })
	w.finish()

	want := restore.Partition{Topic: "plain", End: packs, Bytes: 99 * int64(len(pack)) / 2, NewestMs: 98}
	if got := w.mustRestore(3).Partitions; !slices.Contains(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// sweep deletes objects just before the first of them is read.
type sweep struct {
	objstore.Store
	w    *world
	keys []string
}

func (s sweep) Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (int, objstore.Info, error) {
	if slices.Contains(s.keys, key) {
		for _, key := range s.keys {
			s.w.store.Remove(key)
		}
	}
	return s.Store.Get(t, key, off, p, until)
}

func TestAFailedUploadThatIsSweptDuringADryRunIsNoDamage(t *testing.T) {
	w := newWorld(t, 1)
	at, id := remotelog.Location{Topic: orders}, remotelog.ID{Sequence: 4, Cluster: remotelog.ClusterTag("old")}
	keys := []string{at.Key(remotelog.SegmentObject, 120, id), at.Key(remotelog.IndexObject, 120, id)}
	for _, key := range keys {
		w.store.Set(key, make([]byte, 100))
	}
	r, err := w.preview(func(s *restore.Spec) { s.Objects = sweep{s.Objects, w, keys} })
	if _, left := w.store.Object(keys[0]); err != nil || left || len(r.Unreadable)+len(r.Losses()) > 0 {
		t.Errorf("%+v, %v; the upload is left: %t", r, err, left)
	}
}

func TestStrictRefusesLosses(t *testing.T) {
	for name, damage := range map[string]func(w *world, pack []byte){
		"missing": func(w *world, _ []byte) { w.store.Remove(packKey(7)) },
		"short":   func(w *world, pack []byte) { w.store.Set(packKey(7), pack[:9]) },
		"changed": func(w *world, pack []byte) { w.store.Set(packKey(7), make([]byte, len(pack))) },
	} {
		for _, putBack := range []bool{false, true} {
			w := newWorld(t, 1).backUp()
			pack, _ := w.store.Object(packKey(7))
			damage(w, pack)
			_, err := w.restore(3, strict)
			_, formatted := w.disk(3).Size("/a/meta.properties")
			if puts := w.store.Counts(simstore.All).Puts; !errors.Is(err, restore.ErrIncomplete) || formatted || puts > 0 {
				t.Errorf("%s: %v; formatted: %t, %d writes", name, err, formatted, puts)
			}
			want := int32(2*packs - 2)
			if putBack {
				w.store.Set(packKey(7), pack)
				want += 2
			}
			w.mustRestore(3, func(s *restore.Spec) { s.Strict = putBack })
			if w.records() != want {
				t.Errorf("%s, put back %t: %d records", name, putBack, w.records())
			}
		}
	}
}

func TestADryRunCountsOnlyWhatComesBack(t *testing.T) {
	w := newWorld(t, 1).backUp()
	pack, _ := w.store.Object(packKey(98))
	w.store.Set(packKey(98), pack[:9])
	w.store.Remove(packKey(99))
	want := restore.Partition{Topic: "plain", End: packs, Bytes: 98 * int64(len(pack)) / 2, NewestMs: 97}
	dryRun, err := w.preview()
	if err != nil {
		t.Fatal(err)
	}
	got := w.mustRestore(3)
	asPredicted := slices.Equal(dryRun.Partitions, got.Partitions) && slices.Equal(dryRun.Lost, got.Lost)
	if !asPredicted || !slices.Contains(got.Partitions, want) {
		t.Errorf("the dry run has %+v, the restore %+v, want %+v", dryRun, got, want)
	}
}

func TestRecordsDeletedBeforeTheirBackupAreNoLoss(t *testing.T) {
	w := newWorld(t, 1).backUp(func(p *catalog.Partition) {
		p.Start = 10
		p.Deleted = []catalog.DeletedExtent{{Extent: p.Extents[0]}, {Extent: p.Extents[4]}}
		p.Extents = p.Extents[10:]
	})
	w.store.Remove(packKey(4))
	r, err := w.preview(verify, func(s *restore.Spec) { s.Deleted = true })
	if err != nil || fmt.Sprint(r.Skipped) != "[{plain 0 1 4} {plain 0 5 10}]" || fmt.Sprint(r.Lost) != "[{orders 0 124 125} {plain 0 4 5}]" {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestRestoringDeletedRecordsKeepsTheEndOfTheLog(t *testing.T) {
	w := newWorld(t, 1).backUp(func(p *catalog.Partition) {
		p.Start = 130
		p.Cut = catalog.Cut{Offset: 130, Stable: 130}
		p.Deleted = []catalog.DeletedExtent{{Extent: p.Extents[0]}, {Extent: p.Extents[1]}}
		p.Extents = nil
	})

	r, err := w.preview(verify, func(s *restore.Spec) { s.Deleted = true })

	if err != nil {
		t.Fatal(err)
	}
	keepsEnd := slices.ContainsFunc(r.Partitions, func(p restore.Partition) bool { return p.Topic == "plain" && p.Start == 0 && p.End == 130 })
	if !keepsEnd || fmt.Sprint(r.Skipped) != "[{plain 0 2 130}]" || len(r.Lost) > 0 {
		t.Errorf("%+v", r)
	}
}

// lostAnswer stores the first manifest and reports a failed precondition, as a store does when it gets a write twice.
// If rival is set, the stored manifest looks like that of another node.
type lostAnswer struct {
	objstore.Store
	rival, done bool
}

func (s *lostAnswer) Put(t *task.T, key string, body objstore.Source, cond objstore.Condition, until clock.Instant) (objstore.Version, error) {
	at := remotelog.Location{Topic: orders}
	if s.done || key != at.ManifestKey() {
		return s.Store.Put(t, key, body, cond, until)
	}
	m, err := remotelog.DecodeManifest(body.(objstore.Bytes), at)
	s.done = true
	if s.rival {
		m.ID.Attempt++
	}
	_, putErr := s.Store.Put(t, key, objstore.Bytes(m.Encode()), cond, until)
	return "", cmp.Or(err, putErr, objstore.ErrPrecondition)
}

func TestARepeatedWriteOfAManifestKeepsALossAmongDeletedRecords(t *testing.T) {
	for _, rival := range []bool{false, true} {
		w, store := newWorld(t, 1).backUp(), &lostAnswer{rival: rival}
		w.editCatalog(func(c *catalog.Catalog) { c.Topics[1].Partitions[0].Start = 0 }) // 0 to 19 were deleted after the cut
		var segment []byte
		var index remotelog.Index
		for _, base := range []int64{0, 10} {
			batch, err := record.AppendBatch(nil, record.NewOptions(base), nil, make([]record.Record, 10)...)
			if err != nil {
				t.Fatal(err)
			}
			record.Stamp(batch, base, 7)
			index.AddBatch(batch, base+10, 0, remotelog.ChunkBytes)
			segment = append(segment, batch...)
		}
		segment[len(segment)-1] ^= 1
		at, id := remotelog.Location{Topic: orders}, remotelog.ID{Sequence: 1, Cluster: remotelog.ClusterTag("old")}
		_, indexObject := index.Finish(id, 0, 20, 0)
		w.store.Set(at.Key(remotelog.IndexObject, 0, id), indexObject)
		w.store.Set(at.Key(remotelog.SegmentObject, 0, id), segment)
		r := w.mustRestore(3, func(s *restore.Spec) { store.Store, s.Objects = s.Objects, store })
		if !store.done || fmt.Sprint(r.Lost) != "[{orders 0 10 20}]" || len(r.Skipped) > 0 {
			t.Errorf("rival %t: the write was repeated: %t; lost %v, skipped %v", rival, store.done, r.Lost, r.Skipped)
		}
	}
}

func TestARepeatedWriteOfAManifestReportsALossOnce(t *testing.T) {
	w, store := newWorld(t, 1), &lostAnswer{rival: true}
	segments := slices.DeleteFunc(w.store.Keys("topics/"), func(key string) bool { return !strings.HasSuffix(key, ".log") })
	w.store.Remove(segments[0])
	report := w.mustRestore(3, func(s *restore.Spec) { store.Store, s.Objects = s.Objects, store })
	if !store.done || len(report.Lost) != 1 {
		t.Errorf("the write was repeated: %t; lost: %v", store.done, report.Lost)
	}
}
