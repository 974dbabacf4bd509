package sharestate

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/meta"
)

var topicA, topicB = meta.UUID{1}, meta.UUID{2}

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// world is a shard with its log and its metadata.
type world struct {
	t       failer
	shard   *Shard
	cfg     Config
	log     []Encoded
	start   int64
	deleted map[meta.UUID]bool
	refuse  bool // the log takes nothing
	due     map[Job]bool
	now     Now
}

func newWorld(t failer, updatesPerSnapshot int) *world {
	w := &world{t: t, deleted: map[meta.UUID]bool{}, due: map[Job]bool{}}
	settings := config.ShareCoordinator{UpdatesPerSnapshot: updatesPerSnapshot, ColdSnapshotMs: 1, PruneMs: 1, MemoryMaxBytes: 1 << 30}
	w.cfg = Config{ShareCoordinator: settings, Metadata: w, Memory: new(task.Int64), DeletedMemory: new(task.Int64)}
	w.shard = NewShard(w.cfg)
	return w
}

func (w *world) Partition(topic meta.UUID, index int32) *meta.Partition {
	if w.deleted[topic] || index > 1 {
		return nil
	}
	return new(meta.Partition)
}

// run carries out effects as the host does.
func (w *world) run(fx Effects) []Result {
	for {
		w.start = max(w.start, fx.PruneBelow)
		for _, timer := range fx.Timers {
			w.due[timer.Job] = true
		}
		switch base := int64(len(w.log)); {
		case len(fx.Records) == 0:
			return fx.Results
		case w.refuse:
			fx = w.shard.Refused(kerr.CoordinatorNotAvailable.Code, Now{})
		default:
			w.log = append(w.log, fx.Records...)
			fx = w.shard.Appended(base, w.now)
		}
	}
}

func (w *world) do(kind Kind, k Key, s State) Result {
	return w.run(w.shard.Handle([]Op{{Kind: kind, Key: k, State: s}}, w.now))[0]
}

func (w *world) want(want *kerr.Error, kind Kind, k Key, s State) Result {
	w.t.Helper()
	r := w.do(kind, k, s)
	if got := kerr.TypedErrorForCode(r.Code); got != want {
		w.t.Fatalf("operation %d with %+v: %v (%s), want %v", kind, s, got, r.Message, want)
	}
	return r
}

func (w *world) fire(jobs ...Job) {
	for _, job := range jobs {
		if w.due[job] {
			w.due[job] = false
			w.run(w.shard.Expired(job, w.now))
		}
	}
}

func (w *world) replayed(memory *task.Int64) *Shard {
	cfg := w.cfg
	cfg.Memory = memory
	s := NewShard(cfg)
	for offset := w.start; offset < int64(len(w.log)); offset++ {
		if err := s.Replay(offset, w.log[offset].Key, w.log[offset].Value); err != nil {
			w.t.Fatalf("replay: %v", err)
		}
	}
	return s
}

func (w *world) reload() {
	w.shard.Unloaded()
	w.shard = w.replayed(w.cfg.Memory.(*task.Int64))
	clear(w.due)
	w.run(w.shard.Loaded(w.now))
}

// model is a share-partition, offset by offset.
type model struct {
	stateEpoch, leaderEpoch int32
	start                   int64
	offsets                 map[int64]Batch
	advanced                bool
}

func (m *model) write(s State) {
	m.advanced = m.advanced || s.StartOffset > m.start
	m.start = max(m.start, s.StartOffset)
	maps.DeleteFunc(m.offsets, func(offset int64, _ Batch) bool { return offset < m.start })
	for _, b := range s.Batches {
		for offset := max(b.First, m.start); offset <= b.Last; offset++ {
			old := m.offsets[offset]
			m.offsets[offset], m.advanced = Batch{offset, offset, max(old.State, b.State), max(old.Count, b.Count)}, true
		}
	}
}

// apply returns the state after an operation, and the operation's error.
func (m *model) apply(kind Kind, s State) (*model, *kerr.Error) {
	switch {
	case kind == Delete:
		return nil, nil
	case m == nil && kind == Initialize:
		return &model{stateEpoch: s.StateEpoch, start: s.StartOffset, offsets: map[int64]Batch{}}, nil
	case m == nil:
		return nil, kerr.InvalidRequest
	case kind != Initialize && s.LeaderEpoch < m.leaderEpoch:
		return m, kerr.FencedLeaderEpoch
	case kind != Read && s.StateEpoch < m.stateEpoch:
		return m, kerr.FencedStateEpoch
	case kind == Read:
		m.leaderEpoch = s.LeaderEpoch
	case kind == Write:
		m.write(s)
	case !m.advanced || s.StateEpoch > m.stateEpoch || s.StartOffset > m.start:
		return &model{s.StateEpoch, m.leaderEpoch, s.StartOffset, map[int64]Batch{}, false}, nil
	}
	return m, nil
}

func modelOf(t failer, e *entry) *model {
	m := &model{e.StateEpoch, e.LeaderEpoch, e.StartOffset, map[int64]Batch{}, e.advanced}
	for i, b := range e.Batches {
		if i > 0 {
			if a := e.Batches[i-1]; a.Last >= b.First || a.Last+1 == b.First && a.State == b.State && a.Count == b.Count {
				t.Fatalf("batches overlap or could be joined: %v", e.Batches)
			}
		}
		for offset := b.First; offset <= b.Last; offset++ {
			m.offsets[offset] = Batch{offset, offset, b.State, b.Count}
		}
	}
	return m
}

func drawState(t *rapid.T) State {
	batch := rapid.Custom(func(t *rapid.T) Batch {
		first := rapid.Int64Range(0, 20).Draw(t, "first")
		return Batch{first, first + rapid.Int64Range(0, 6).Draw(t, "more"), rapid.Int8Range(0, 4).Draw(t, "state"), rapid.Int16Range(0, 3).Draw(t, "count")}
	})
	return State{
		rapid.Int32Range(0, 2).Draw(t, "state epoch"), rapid.Int32Range(0, 2).Draw(t, "leader epoch"), rapid.Int64Range(-1, 12).Draw(t, "start"),
		rapid.Int32Range(-1, 3).Draw(t, "completed"), rapid.SliceOfN(batch, 0, 4).Draw(t, "batches"), Stamp{},
	}
}

func TestTheStateFollowsAModelAndEqualsAReplayOfThePrunedLog(t *testing.T) {
	keys := []Key{{"g", topicA, 0}, {"g", topicA, 1}, {"h", topicB, 0}}
	compare := cmp.Options{cmp.AllowUnexported(model{}, entry{}), cmpopts.EquateEmpty()}
	rapid.Check(t, func(t *rapid.T) {
		w, models := newWorld(t, rapid.IntRange(0, 4).Draw(t, "updates per snapshot")), map[Key]*model{}
		operation := func(t *rapid.T) {
			kind := rapid.SampledFrom([]Kind{Write, Write, Write, Initialize, Initialize, Read, Delete}).Draw(t, "kind")
			k, s := rapid.SampledFrom(keys).Draw(t, "key"), drawState(t)
			if w.refuse = rapid.IntRange(0, 9).Draw(t, "refuse") == 9; w.refuse {
				if r := w.do(kind, k, s); r.Code == 0 {
					t.Fatalf("success without an append")
				}
				w.refuse = false
				return
			}
			next, want := models[k].apply(kind, s)
			if models[k] = next; next == nil {
				delete(models, k)
			}
			w.want(want, kind, k, s)
		}
		t.Repeat(map[string]func(*rapid.T){
			"operation": operation, "another": operation, "a third": operation,
			"upkeep": func(t *rapid.T) {
				w.fire(rapid.SliceOfN(rapid.SampledFrom([]Job{findCold, rewrite, prune}), 1, 5).Draw(t, "jobs")...)
			},
			"reload": func(*rapid.T) { w.reload() },
			"": func(t *rapid.T) {
				live, memory := map[Key]*model{}, new(task.Int64)
				for k, e := range w.shard.entries {
					live[k] = modelOf(t, e)
				}
				if diff := cmp.Diff(models, live, compare) + cmp.Diff(w.shard.entries, w.replayed(memory).entries, compare); diff != "" {
					t.Fatalf("model, live state and replay differ:\n%s", diff)
				}
				if used := w.cfg.Memory.Add(0); used != memory.Load() {
					t.Fatalf("%d bytes are charged, and %d after a replay", used, memory.Load())
				}
			},
		})
	})
}

func TestReplayResolvesOverlapsByCountAndThenState(t *testing.T) {
	w, k := newWorld(t, 500), Key{"g", topicA, 0}
	for _, r := range []Record{
		{Type: SnapshotType, Key: k, State: State{StartOffset: 1, Batches: []Batch{{0, 9, Acknowledged, 1}}}},
		{Type: UpdateType, Key: k, State: State{StartOffset: -1, Batches: []Batch{{6, 7, Archived, 1}, {2, 3, Available, 2}, {3, 6, Available, 1}}}},
	} {
		key, value := r.Encode()
		w.log = append(w.log, Encoded{key, value})
	}
	w.reload()
	want := []Batch{{1, 1, Acknowledged, 1}, {2, 3, Available, 2}, {4, 5, Acknowledged, 1}, {6, 7, Archived, 1}, {8, 9, Acknowledged, 1}}
	if got := w.want(nil, Read, k, State{}).Batches; !slices.Equal(got, want) {
		t.Errorf("batches %v, want %v", got, want)
	}
}

func TestUpkeepShortensTheLogAndThenRests(t *testing.T) {
	w, idle, busy, gone := newWorld(t, 5), Key{"g", topicA, 0}, Key{"g", topicA, 1}, Key{"g", topicB, 0}
	for _, k := range []Key{idle, busy, gone} {
		w.want(nil, Initialize, k, State{})
	}
	for offset := range int64(100) {
		w.want(nil, Write, busy, State{StartOffset: offset})
	}
	w.deleted[topicB] = true
	for range 4 {
		w.fire(findCold, rewrite, prune)
	}
	if left := int64(len(w.log)) - w.start; left > 4 {
		t.Errorf("%d records are left for two share-partitions", left)
	}
	end := len(w.log)
	w.reload()
	for range 4 {
		w.fire(findCold, rewrite, prune)
	}
	if len(w.log) != end || len(w.shard.entries) != 2 || w.shard.entries[gone] != nil {
		t.Errorf("an idle shard wrote %d records and has %v", len(w.log)-end, w.shard.entries)
	}
}

func TestAtTheMemoryLimitOnlyExistingStateGrows(t *testing.T) {
	w, k := newWorld(t, 500), Key{"g", topicA, 0}
	w.cfg.MemoryMaxBytes = 400
	w.shard.SetConfig(w.cfg)
	w.want(nil, Initialize, k, State{})
	w.want(kerr.PolicyViolation, Initialize, Key{"g", topicA, 1}, State{})
	single := func(offset int64) State { return State{Batches: []Batch{{offset, offset, Acknowledged, 1}}} }
	for i := range int64(7) { // 257 + 7*32 bytes are within the extra quarter
		w.want(nil, Write, k, single(2*i))
	}
	w.want(kerr.PolicyViolation, Write, k, single(20))
	w.want(nil, Write, k, State{StartOffset: 20})
	w.want(nil, Delete, k, State{})
	if used := w.cfg.Memory.Add(0); used != 0 {
		t.Errorf("%d bytes are charged after the deletion", used)
	}
}

func TestInvalidOperationsStoreNothing(t *testing.T) {
	w, k := newWorld(t, 500), Key{"g", topicA, 0}
	w.want(nil, Initialize, k, State{})
	for _, s := range []State{
		{StateEpoch: -1}, {LeaderEpoch: -1}, {StartOffset: -2},
		{Batches: []Batch{{5, 4, 0, 1}}}, {Batches: []Batch{{0, 1<<63 - 1, 0, 1}}}, {Batches: []Batch{{0, 0, 5, 1}}},
	} {
		w.want(kerr.InvalidRequest, Write, k, s)
	}
	w.want(kerr.InvalidRequest, Initialize, Key{"", topicA, 0}, State{})
	w.want(kerr.UnknownTopicOrPartition, Initialize, Key{"g", topicA, 2}, State{})
	if len(w.log) != 1 {
		t.Errorf("the log has %d records", len(w.log))
	}
}

func TestKeysParse(t *testing.T) {
	k := Key{"a:b", topicA, 7}
	if got, ok := ParseKey("a:b:AQAAAAAAAAAAAAAAAAAAAA:7"); !ok || got != k || k.String() != "a:b:AQAAAAAAAAAAAAAAAAAAAA:7" {
		t.Errorf("parsed %v, %v", got, ok)
	}
	for _, s := range []string{"", "g", "g:7", " :AQAAAAAAAAAAAAAAAAAAAA:7", "g:topic:7", "g:AQAAAAAAAAAAAAAAAAAAAA:x"} {
		if _, ok := ParseKey(s); ok {
			t.Errorf("%q parses", s)
		}
	}
}

// The bytes are those of Kafka 4.4's ShareCoordinatorRecordSerde.
func TestRecordsHaveKafkasBytes(t *testing.T) {
	k, batches := Key{"g", topicA, 7}, []Batch{{10, 12, Acknowledged, 3}}
	for want, r := range map[string]Record{
		"00000001670100000000000000000000000000000000000007 000000000001000000020000000300000000000000090000000000000004000000000000000502000000000000000a000000000000000c0200030001000400000003": {Type: SnapshotType, Key: k, SnapshotEpoch: 1, State: State{2, 3, 9, 3, batches, Stamp{}}, CreateMs: 4, WriteMs: 5},
		"00010001670100000000000000000000000000000000000007 00000000000100000003ffffffffffffffff02000000000000000a000000000000000c0200030000":                                                     {Type: UpdateType, Key: k, SnapshotEpoch: 1, State: State{0, 3, -1, -1, batches, Stamp{}}},
	} {
		key, value := r.Encode()
		if got := fmt.Sprint(hex.EncodeToString(key), " ", hex.EncodeToString(value)); got != want {
			t.Errorf("type %d is\n%s, want\n%s", r.Type, got, want)
		}
		if got, err := Decode(key, value); err != nil || !cmp.Equal(got, r) {
			t.Errorf("decoded %+v, %v", got, err)
		}
		for n := range value {
			if _, err := Decode(key, value[:n]); !errors.Is(err, ErrCorruptRecord) {
				t.Errorf("the first %d bytes of type %d: %v", n, r.Type, err)
			}
		}
	}
}
