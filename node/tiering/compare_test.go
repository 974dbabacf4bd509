package tiering

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/tiering/remotelog"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simstore"
	"seedlog/storage"
	"seedlog/storage/epoch"
	"seedlog/storage/record"
)

// restartedReplica is a replica whose remote log an earlier process has uploaded. All records have leader epoch 0.
type restartedReplica struct {
	Replica
	t        *testing.T
	task     *task.T
	store    *simstore.Store
	manifest remotelog.Manifest
	env      storage.Env
	log      *storage.Log
	topic    config.Topic
	leads    bool
	p        *Partition
}

func (r *restartedReplica) Log() *storage.Log       { return r.log }
func (r *restartedReplica) Settings() *config.Topic { return &r.topic }
func (r *restartedReplica) Role() Role              { return Role{LeaderEpoch: 1, Leads: r.leads} }
func (r *restartedReplica) Changed()                {}

// withReplica runs a test on a follower. In the two logs, each letter is a batch of one record, and each word is a segment.
func withReplica(t *testing.T, local, remote string, test func(r *restartedReplica)) {
	cfg, _, err := config.Parse(map[string]string{"remote.log.storage.system.enable": "true", "remote.storage.repair.enable": "true"})
	if err != nil {
		t.Fatal(err)
	}
	err = sched.Main(1, func(tk *task.T) {
		rt := tk.Runtime().(*sched.Runtime)
		r := &restartedReplica{t: t, task: tk, store: simstore.New(rt.Scheduler())}
		r.topic = cfg.Topic(map[string]string{"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.bytes": "0"})
		mount := simdisk.New(simdisk.Config{Rand: rt.Scheduler().Stream, ID: 1}).Mount(rt)
		r.check(mount.MkdirAll(tk, "/data"))
		r.env = storage.Env{RT: rt, Disk: mount, Rand: rt.Rand("dir")}
		r.open()
		r.manifest.Location.Topic = r.log.TopicID()
		r.write(local)
		r.upload(remote)
		r.p = New(tk.Group(), Env{
			Objects: r.store.Attach(rt), Rand: rt.Rand("tiering"), Image: meta.Empty,
			Config: func() *config.Config { return cfg }, Emit: func(event.Event) {},
		}).NewPartition(r)
		test(r)
		r.check(r.log.Dir().Close(tk))
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (r *restartedReplica) open() {
	dir, err := storage.OpenDir(r.task, r.env, "/data", storage.DirConfig{})
	r.check(err)
	r.log, err = dir.Open(r.task, "orders", meta.UUID{1}, 0, storage.Config{Tiered: true})
	r.check(err)
}

func (r *restartedReplica) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Error(err)
	}
}

func (r *restartedReplica) batch(offset int64, letter byte) []byte {
	b, err := record.AppendBatch(nil, record.NewOptions(offset), nil, record.Record{Timestamp: 1, Value: []byte{letter}})
	r.check(err)
	record.Stamp(b, offset, 0)
	return b
}

func (r *restartedReplica) write(segments string) {
	for word := range strings.FieldsSeq(segments) {
		for _, letter := range []byte(word) {
			_, err := r.log.AppendFollower(r.task, r.batch(r.log.LogEndOffset(), letter))
			r.check(err)
		}
		r.check(r.log.Roll(r.task))
	}
	r.log.SetHighWatermark(r.log.LogEndOffset())
}

func (r *restartedReplica) upload(segments string) {
	m := &r.manifest
	for word := range strings.FieldsSeq(segments) {
		var index remotelog.Index
		var batches []byte
		for i, letter := range []byte(word) {
			b := r.batch(m.End+int64(i), letter)
			index.AddBatch(b, m.End+int64(i)+1, 1, remotelog.ChunkBytes)
			batches = append(batches, b...)
		}
		r.storeSegment(&index, batches, m.End+int64(len(word)))
	}
	r.store.Set(m.Location.ManifestKey(), m.Encode())
}

// storeSegment stores the objects of the next remote segment, and adds it to r.manifest.
func (r *restartedReplica) storeSegment(index *remotelog.Index, batches []byte, end int64) {
	m := &r.manifest
	m.ID.Sequence++
	e, indexObject := index.Finish(m.ID, m.End, end, 0)
	r.store.Set(m.Location.Key(remotelog.SegmentObject, e.Base, e.ID), batches)
	r.store.Set(m.Location.Key(remotelog.IndexObject, e.Base, e.ID), indexObject)
	m.Append(e, []epoch.Entry{{}})
}

// damage overwrites an object of the last remote segment with zeros.
func (r *restartedReplica) damage(kind remotelog.Kind) (putBack func()) {
	e := r.manifest.Entries[len(r.manifest.Entries)-1]
	key := r.manifest.Location.Key(kind, e.Base, e.ID)
	intact, _ := r.store.Object(key)
	r.store.Set(key, make([]byte, len(intact)))
	return func() { r.store.Set(key, intact) }
}

func (r *restartedReplica) readManifest() (view, *cachedManifest) {
	v, _ := r.p.view()
	s, err := r.p.refresh(r.task, v)
	r.check(err)
	return v, s
}

// maintain runs enough passes to find an object lost and to repair it.
func (r *restartedReplica) maintain() Stats {
	for range 10 {
		r.p.copier.maintain(r.task)
		r.task.Sleep(r.task.Now().Add(time.Minute))
	}
	return r.p.Stats()
}

// setsAside reports whether a restart from the store would keep the local records.
func (r *restartedReplica) setsAside() bool {
	v, s := r.readManifest()
	onlyCopy, err := r.p.holdsOnlyCopy(r.task, v, s, s.End)
	r.check(err)
	return onlyCopy
}

// withDamage runs a test for a damaged segment object, and for one whose index is damaged too.
func withDamage(t *testing.T, test func(r *restartedReplica, putBack []func())) {
	for name, kinds := range map[string][]remotelog.Kind{
		"segment":           {remotelog.SegmentObject},
		"segment and index": {remotelog.SegmentObject, remotelog.IndexObject},
	} {
		t.Run(name, func(t *testing.T) {
			withReplica(t, "abcd", "ab cd", func(r *restartedReplica) {
				var putBack []func()
				for _, kind := range kinds {
					putBack = append(putBack, r.damage(kind))
				}
				test(r, putBack)
			})
		})
	}
}

func TestAFollowerKeepsItsRecordsUntilADamagedObjectIsPutBack(t *testing.T) {
	withDamage(t, func(r *restartedReplica, putBack []func()) {
		if got := r.maintain(); got.LocalStart != 0 || !errors.Is(got.Err, errUnreadableCopy) {
			r.t.Errorf("with the damage: %+v", got)
		}
		if !r.setsAside() {
			r.t.Error("a restart from the store deletes the only intact copy")
		}
		for _, put := range putBack {
			put()
		}
		if got := r.maintain(); got.LocalStart != 4 || got.Err != nil {
			r.t.Errorf("without the damage: %+v", got)
		}
	})
}

func TestALeaderUploadsTheRecordsOfADamagedObjectAgain(t *testing.T) {
	withDamage(t, func(r *restartedReplica, _ []func()) {
		r.leads = true
		if got := r.maintain(); got.LocalStart != 4 || got.Err != nil {
			r.t.Errorf("after the repair: %+v", got)
		}
		v, s := r.readManifest()
		e := s.From(2)[0]
		got, _ := r.store.Object(v.at.Key(remotelog.SegmentObject, e.Base, e.ID))
		if want := slices.Concat(r.batch(2, 'c'), r.batch(3, 'd')); !slices.Equal(got, want) {
			r.t.Errorf("the store has %x, want %x", got, want)
		}
	})
}

func TestOneWrongResponseSetsNothingAside(t *testing.T) {
	for _, kind := range []remotelog.Kind{remotelog.SegmentObject, remotelog.IndexObject} {
		withReplica(t, "abc", "abcd", func(r *restartedReplica) {
			e := r.manifest.Entries[0]
			putBack := r.damage(kind)
			reads := 0
			r.store.OnCall(func(_ string, _ simstore.Op, key string) {
				if key != r.manifest.Location.Key(kind, e.Base, e.ID) {
					return
				}
				reads++
				if reads == 3 { // the first read only checks the size
					putBack()
				}
			})
			if r.setsAside() || reads != 3 {
				t.Errorf("object %v: set aside, or read %d times instead of 3", kind, reads)
			}
		})
	}
}

func TestEqualRecordsCostOneBatchHeaderForEachSegment(t *testing.T) {
	withReplica(t, "abc def", "ab cd ef", func(r *restartedReplica) {
		r.readManifest()
		before := r.store.Counts(simstore.All)
		got := r.maintain()
		if bytes := r.store.Counts(simstore.All).GetBytes - before.GetBytes; got.LocalStart != 6 || bytes != 3*61 {
			t.Errorf("%d bytes were read: %+v", bytes, got)
		}
	})
}

func TestOtherRecordsInAnyRemoteSegmentKeepTheLocalOnes(t *testing.T) {
	for remote, differs := range map[string]bool{"ab cd ef": false, "ab cd Xf": true, "ab XY ef": true, "aX cd ef": true, "abcde": false, "VWXYZ": true} {
		withReplica(t, "abcde", remote, func(r *restartedReplica) {
			if got := r.setsAside(); got != differs {
				t.Errorf("%s: a restart from the store sets the records aside: %v", remote, got)
			}
			if got := r.maintain(); (got.LocalStart == 0) != differs || errors.Is(got.Err, errDiverged) != differs {
				t.Errorf("%s: %+v", remote, got)
			}
		})
	}
}

func TestOldUploadsThatOnlyALaterManifestListsAreCompared(t *testing.T) {
	for name, skipped := range map[string]int64{"an unfinished upload": 0, "a rebuilt manifest": remotelog.RebuildStep} {
		withReplica(t, "abc", "ab", func(r *restartedReplica) {
			r.readManifest()
			r.manifest.ID.Sequence += skipped
			r.upload("XY")
			if !r.setsAside() {
				t.Errorf("%s: a restart from the store deletes records that the store lacks", name)
			}
		})
	}
}
