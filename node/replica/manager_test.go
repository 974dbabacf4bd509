package replica

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/disk/osfs"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/meta/metatest"
	"seedlog/node/partition"
	"seedlog/storage"
	"seedlog/storage/record"
)

const self = 1

// host is a Manager on a real directory, with metadata supplied by the test.
type host struct {
	t     *testing.T
	tk    *task.T
	dir   *storage.Dir
	m     *Manager
	cfg   *config.Config
	image *meta.Image

	mu       sync.Mutex
	reported []meta.UUID // the directories reported to the controller
	diverged int         // the number of CopyDiverged events
}

// Emit implements event.Sink.
func (h *host) Emit(e event.Event) {
	if _, ok := e.(CopyDiverged); ok {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.diverged++
	}
}

// reportDir implements Env.Placed by recording the replica's directory.
func (h *host) reportDir(k Key) {
	id, ok := h.m.PlaceOf(k)
	h.mu.Lock()
	defer h.mu.Unlock()
	if ok {
		h.reported = append(h.reported, id)
	}
}

// lastReported returns the directory that was last reported to the controller.
func (h *host) lastReported() meta.UUID {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.reported) == 0 {
		return meta.UUID{}
	}
	return h.reported[len(h.reported)-1]
}

// until polls until cond returns true. After a minute it panics, using the what argument to describe the
// condition.
func (h *host) until(what string, cond func() bool) {
	h.t.Helper()
	for deadline := h.tk.Now().Add(time.Minute); !cond(); h.tk.Sleep(h.tk.Now().Add(time.Millisecond)) {
		if h.tk.Now() > deadline {
			panic("never: " + what)
		}
	}
}

// onDisk runs fn with a manager whose directory is path.
func onDisk(t *testing.T, path string, image *meta.Image, fn func(h *host)) {
	t.Helper()
	rt := live.New(live.Options{})
	cfg, _, err := config.Parse(map[string]string{"log.dirs": path, "log.flush.interval.messages": neverFlush})
	if err != nil {
		t.Fatal(err)
	}
	live.Main(rt, func(tk *task.T) {
		h := &host{t: t, tk: tk, cfg: cfg, image: image}
		h.dir = h.openDir(path, 2)
		h.load(h.dir)
		h.run(Env{Dirs: []Dir{{ID: meta.UUID{1}, Dir: h.dir}}}, fn)
		if h.dir.Err() != nil {
			_ = h.dir.Close(tk) // the test made the directory fail, so it cannot be closed cleanly
			return
		}
		if err := h.dir.CloseClean(tk, 1); err != nil {
			t.Error(err)
		}
	})
}

func (h *host) openDir(path string, seed uint64) *storage.Dir {
	env := storage.Env{RT: h.tk.Runtime(), Disk: osfs.New(osfs.Options{}), Rand: rand.New(rand.NewPCG(1, seed))}
	return must(storage.OpenDir(h.tk, env, path, storage.DirConfig{}))
}

func (h *host) load(dir *storage.Dir) {
	topic := h.cfg.Topic(nil)
	must(dir.Load(h.tk, func(string, [16]byte) storage.Config { return LogConfig(h.cfg, &topic) }, nil))
}

// run starts a Manager on env's directories, gives it h.image, calls fn and closes the Manager.
func (h *host) run(env Env, fn func(h *host)) {
	cfg := h.cfg
	env.RT = h.tk.Runtime()
	env.Self = self
	env.Events = h
	env.Config = func() *config.Config { return cfg }
	h.m = NewManager(env)
	h.m.Adopt()
	h.m.Start()
	if h.image.Offset >= 0 {
		h.m.MetadataChanged(h.tk, h.image.Full())
	}
	fn(h)
	h.m.Close(h.tk)
}

// apply publishes metadata records to the manager.
func (h *host) apply(bodies ...meta.Body) {
	h.t.Helper()
	next, delta := metatest.Append(h.image, bodies...)
	h.image = next
	h.m.MetadataChanged(h.tk, delta)
}

// topicOf returns the records of a topic with one partition that broker 1 leads.
func topicOf(name string, id byte, epoch int32) []meta.Body {
	return []meta.Body{
		&meta.TopicRecord{Name: name, TopicID: meta.UUID{id}},
		&meta.PartitionRecord{TopicID: meta.UUID{id}, Replicas: []int32{self}, ISR: []int32{self}, Leader: self, LeaderEpoch: epoch, PartitionEpoch: epoch},
	}
}

func (h *host) partition(id byte) *Partition {
	h.t.Helper()
	p, err := h.m.Partition(Key{Topic: meta.UUID{id}})
	if err != nil {
		h.t.Errorf("partition of topic %d: %v", id, err)
	}
	return p
}

func (h *host) append(p *Partition) (storage.AppendInfo, int32, error) {
	h.t.Helper()
	batch, err := record.AppendBatch(nil, record.NewOptions(0), nil, record.Record{Key: []byte("k"), Value: []byte("v")})
	if err != nil {
		h.t.Error(err)
	}
	return p.Append(h.tk, batch, storage.Client, true)
}

func dirNames(t *testing.T, path string) string {
	t.Helper()
	entries, err := os.ReadDir(path)
	if err != nil {
		t.Error(err)
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return strings.Join(names, " ")
}

func TestALonePartitionCommitsWhatItAppends(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		h.apply(topicOf("orders", 7, 0)...)
		p := h.partition(7)
		info, epoch, err := h.append(p)
		if err != nil || info.BaseOffset != 0 || epoch != 0 {
			t.Errorf("append: %+v in epoch %d, %v", info, epoch, err)
		}
		if hw := p.Log().HighWatermark(); hw != 1 {
			t.Errorf("high watermark %d, want 1", hw)
		}
		if done, err := p.CommittedTo(1, epoch); !done || err != nil {
			t.Errorf("committed: %t, %v", done, err)
		}
		if done, _ := p.CommittedTo(2, epoch); done {
			t.Error("what was not appended is committed")
		}
	})
}

func TestLogsAreFoundAgainAfterARestart(t *testing.T) {
	path := t.TempDir()
	image := metatest.Image(topicOf("orders", 7, 0)...)
	onDisk(t, path, image, func(h *host) {
		for range 3 {
			if _, _, err := h.append(h.partition(7)); err != nil {
				t.Error(err)
			}
		}
	})
	onDisk(t, path, image, func(h *host) {
		p := h.partition(7)
		if end, hw := p.Log().LogEndOffset(), p.Log().HighWatermark(); end != 3 || hw != 3 {
			t.Errorf("log end %d, high watermark %d, want 3", end, hw)
		}
	})
}

// A broker leads only once the metadata has the registration of its current process. Older metadata may name
// it as leader although it has since lost the leadership or the tail of its log.
func TestNothingIsLedBeforeTheRegistration(t *testing.T) {
	path := t.TempDir()
	before := metatest.Image(append(topicOf("orders", 7, 3), &meta.RegisterBrokerRecord{BrokerID: self, IncarnationID: meta.UUID{1}})...)
	onDisk(t, path, meta.Empty(), func(h *host) {
		h.m.reconciler.incarnation = meta.UUID{2}
		h.image = before
		h.m.MetadataChanged(h.tk, before.Full())
		if _, _, err := h.append(h.partition(7)); !errors.Is(err, ErrNotLeader) {
			t.Errorf("before it is registered: %v", err)
		}
		if epochs := h.partition(7).Log().Epochs().Entries(); len(epochs) != 0 {
			t.Errorf("epochs %v began", epochs)
		}
		h.apply(&meta.RegisterBrokerRecord{BrokerID: self, IncarnationID: meta.UUID{2}, BrokerEpoch: 9})
		if _, epoch, err := h.append(h.partition(7)); err != nil || epoch != 3 {
			t.Errorf("registered: epoch %d, %v", epoch, err)
		}
	})
}

// A topic that was deleted and recreated while the broker was down does not get the old topic's records,
// although their folders have the same name.
func TestARecreatedTopicDoesNotGetTheOldOnesLog(t *testing.T) {
	path := t.TempDir()
	old := metatest.Image(topicOf("orders", 7, 0)...)
	onDisk(t, path, old, func(h *host) {
		if _, _, err := h.append(h.partition(7)); err != nil {
			t.Error(err)
		}
	})
	recreated, _ := metatest.Append(old, append([]meta.Body{&meta.RemoveTopicRecord{TopicID: meta.UUID{7}}}, topicOf("orders", 8, 0)...)...)
	onDisk(t, path, recreated, func(h *host) {
		if end := h.partition(8).Log().LogEndOffset(); end != 0 {
			t.Errorf("the new topic begins with %d old records", end)
		}
		if _, err := h.m.Partition(Key{Topic: meta.UUID{7}}); !errors.Is(err, ErrUnknownPartition) {
			t.Errorf("the old topic is still hosted: %v", err)
		}
		if names := dirNames(t, path); !strings.Contains(names, "-stray") {
			t.Errorf("the old directory was not moved aside: %s", names)
		}
	})
}

// If the first metadata delta after a restart lists a topic as deleted, the broker deletes the topic's logs,
// even if a new topic has the same name. It also deletes the empty folder that an interrupted log creation
// left behind.
func TestATopicDeletedMeanwhileLeavesNothing(t *testing.T) {
	path := t.TempDir()
	old := metatest.Image(append(append(topicOf("orders", 7, 0), topicOf("gone", 9, 0)...), topicOf("unread", 10, 0)...)...)
	onDisk(t, path, old, func(h *host) {
		for _, id := range []byte{7, 9, 10} {
			if _, _, err := h.append(h.partition(id)); err != nil {
				t.Error(err)
			}
		}
	})
	if err := os.Mkdir(path+"/begun-0", 0o755); err != nil {
		t.Fatal(err)
	}
	now := metatest.Image(topicOf("orders", 8, 0)...)
	onDisk(t, path, meta.Empty(), func(h *host) {
		first := now.Full()
		first.Deleted = []meta.UUID{{7}, {9}}
		h.m.MetadataChanged(h.tk, first)
		if end := h.partition(8).Log().LogEndOffset(); end != 0 {
			t.Errorf("the new topic begins with %d old records", end)
		}
	})
	for _, name := range strings.Fields(dirNames(t, path)) {
		deleted := strings.HasSuffix(name, "-delete")
		switch topic, _, _ := strings.Cut(name, "-0"); {
		case name == "orders-0", topic == "unread" && strings.HasSuffix(name, "-stray"):
		case deleted && (topic == "orders" || topic == "gone" || topic == "begun"):
		default:
			t.Errorf("%s is left", name)
		}
	}
}

// Only logs that the metadata does not assign to the broker become strays (KAFKA-13127).
func TestOnlyUnassignedLogsAreStray(t *testing.T) {
	path := t.TempDir()
	both := metatest.Image(append(topicOf("kept", 7, 0), topicOf("gone", 8, 0)...)...)
	onDisk(t, path, both, func(h *host) {})
	one, _ := metatest.Append(both, &meta.RemoveTopicRecord{TopicID: meta.UUID{8}})
	onDisk(t, path, one, func(h *host) {
		names := dirNames(t, path)
		if !strings.Contains(names, "kept-0") || strings.Contains(names, "kept-0.") {
			t.Errorf("the assigned log was moved: %s", names)
		}
		if strings.Contains(names+" ", "gone-0 ") {
			t.Errorf("the unassigned log was not: %s", names)
		}
	})
}

// An interrupted log creation leaves a folder without a topic ID. A Key consists of topic ID and partition
// index, so such folders of different topics can have the same Key. The manager must still clear away every
// one of them.
func TestDirectoriesWithoutATopicIDAreStray(t *testing.T) {
	path := t.TempDir()
	onDisk(t, path, meta.Empty(), func(h *host) {})
	for _, topic := range []string{"one", "two", "three"} {
		if err := os.Mkdir(path+"/"+topic+"-2", 0o755); err != nil {
			t.Fatal(err)
		}
	}
	some := metatest.Image(topicOf("orders", 7, 0)...)
	onDisk(t, path, some, func(h *host) {
		for _, name := range strings.Fields(dirNames(t, path)) {
			if strings.HasSuffix(name, "-2") {
				t.Errorf("%s is nobody's, and stays", name)
			}
		}
	})
}

func TestADeletedTopicsDirectoryIsRenamedAtOnce(t *testing.T) {
	path := t.TempDir()
	onDisk(t, path, meta.Empty(), func(h *host) {
		h.apply(topicOf("orders", 7, 0)...)
		p := h.partition(7)
		h.apply(&meta.RemoveTopicRecord{TopicID: meta.UUID{7}})
		if _, err := h.m.Partition(Key{Topic: meta.UUID{7}}); !errors.Is(err, ErrUnknownPartition) {
			t.Errorf("still hosted: %v", err)
		}
		if _, _, err := h.append(p); err == nil {
			t.Error("a deleted partition takes appends")
		}
		if names := dirNames(t, path); !strings.Contains(names, "-delete") {
			t.Errorf("not marked for deletion: %s", names)
		}
		h.apply(topicOf("orders", 9, 0)...)
		if end := h.partition(9).Log().LogEndOffset(); end != 0 {
			t.Errorf("the new topic of that name begins at %d", end)
		}
	})
}

// commitWaiter waits for a commit as a Produce does.
type commitWaiter struct {
	*waiter
	p        *Partition
	required int64
	epoch    int32
}

func (w *commitWaiter) Ready() bool {
	done, _ := w.p.CommittedTo(w.required, w.epoch)
	return done
}

// An append that waits for its commit fails as soon as leadership is lost. It still fails if the broker leads
// again in a later epoch (KAFKA-2960).
func TestLosingLeadershipFailsTheWaiters(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		bodies := topicOf("orders", 7, 0)
		replicas := bodies[1].(*meta.PartitionRecord)
		replicas.Replicas, replicas.ISR = []int32{self, 2}, []int32{self, 2}
		h.apply(bodies...)
		p := h.partition(7)
		_, epoch, err := h.append(p)
		if err != nil {
			t.Error(err)
		}
		w := &commitWaiter{waiter: newWaiter(h.tk.Runtime()), p: p, required: 1, epoch: epoch}
		h.m.Purgatory().Watch(&w.delayed, w, clock.Never, &p.Committed)
		if n, _ := w.ended(); n != 0 {
			t.Error("committed without the follower")
		}
		change := meta.NewPartitionChange(meta.UUID{7}, 0)
		change.Leader = 2
		h.apply(change)
		if n, expired := w.ended(); n != 1 || expired {
			t.Errorf("after the demotion it ended %d times (expired %t)", n, expired)
		}
		if _, err := p.CommittedTo(1, epoch); !errors.Is(err, ErrNotLeader) {
			t.Errorf("the answer is %v", err)
		}
		change = meta.NewPartitionChange(meta.UUID{7}, 0)
		change.Leader = self
		h.apply(change)
		if _, err := p.CommittedTo(1, epoch); !errors.Is(err, ErrNotLeader) {
			t.Errorf("back in a later epoch, the answer is %v", err)
		}
		if _, err := p.LeaderEpoch(epoch); !errors.Is(err, partition.ErrFencedLeaderEpoch) {
			t.Errorf("the old epoch is %v", err)
		}
	})
}

func TestFailingADirectoryFailsTheWaiters(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		bodies := topicOf("orders", 7, 0)
		replicas := bodies[1].(*meta.PartitionRecord)
		replicas.Replicas, replicas.ISR = []int32{self, 2}, []int32{self, 2}
		h.apply(bodies...)
		p := h.partition(7)
		_, epoch, err := h.append(p)
		if err != nil {
			t.Error(err)
		}
		w := &commitWaiter{waiter: newWaiter(h.tk.Runtime()), p: p, required: 1, epoch: epoch}
		h.m.Purgatory().Watch(&w.delayed, w, clock.Never, &p.Committed)
		h.dir.Fail(errors.New("the disk burns"))
		if r := w.done.Wait(h.tk, h.tk.Now().Add(5*time.Second)); r != task.Woken {
			t.Error("nobody told the waiter")
		}
		if _, err := p.CommittedTo(1, epoch); !errors.Is(err, storage.ErrOffline) {
			t.Errorf("the answer is %v", err)
		}
		if _, _, err := h.append(p); !errors.Is(err, storage.ErrOffline) {
			t.Errorf("append: %v", err)
		}
		h.apply(topicOf("events", 8, 0)...)
		if _, err := h.m.Partition(Key{Topic: meta.UUID{8}}); !errors.Is(err, storage.ErrOffline) {
			t.Errorf("a new partition without a directory: %v", err)
		}
	})
}

// With flush.messages=1 a record is committed only once it is synced, and concurrent appends share a sync.
func TestOnlySyncedRecordsAreCommittedWhereEveryMessageIsFlushed(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		one := "1"
		flushEach := &meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "orders", Name: "flush.messages", Value: &one}
		h.apply(append(topicOf("orders", 7, 0), flushEach)...)
		p := h.partition(7)
		var waiters []*commitWaiter
		for i := range int64(20) {
			info, epoch, err := h.append(p)
			if err != nil || !info.MustSync {
				t.Errorf("append: %+v, %v", info, err)
			}
			if hw, synced := p.Log().HighWatermark(), p.Log().SyncedEnd(); hw > synced {
				t.Errorf("high watermark %d above the synced end %d", hw, synced)
			}
			w := &commitWaiter{waiter: newWaiter(h.tk.Runtime()), p: p, required: i + 1, epoch: epoch}
			h.m.Purgatory().Watch(&w.delayed, w, clock.Never, &p.Committed)
			waiters = append(waiters, w)
		}
		for i, w := range waiters {
			if r := w.done.Wait(h.tk, h.tk.Now().Add(10*time.Second)); r != task.Woken {
				t.Errorf("append %d was never committed", i)
			}
		}
		if hw := p.Log().HighWatermark(); hw != 20 || p.Log().SyncedEnd() != 20 {
			t.Errorf("high watermark %d, synced end %d, want 20", hw, p.Log().SyncedEnd())
		}
	})
}

// A leader syncs its log when it is elected with flush.messages=1, and when that setting is enabled. There
// might be no later append to trigger the sync.
func TestALeaderSyncsItsUnsyncedTail(t *testing.T) {
	for _, leading := range []bool{true, false} {
		onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
			h.apply(topicOf("orders", 7, 0)...)
			p := h.partition(7)
			for range 3 {
				if _, _, err := h.append(p); err != nil {
					t.Error(err)
				}
			}
			one := "1"
			everySync := &meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "orders", Name: "flush.messages", Value: &one}
			if leading {
				h.apply(everySync)
			} else {
				h.apply(&meta.PartitionChangeRecord{TopicID: p.key.Topic, Leader: meta.NoLeader})
				h.apply(everySync)
				h.apply(&meta.PartitionChangeRecord{TopicID: p.key.Topic, Leader: self})
			}
			h.until("all is synced", func() bool { return p.Log().SyncedEnd() == 3 })
		})
	}
}

// The sync task must end even if the log was truncated below the offset that it was asked to sync.
func TestTheSyncTaskEndsAfterATruncation(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		h.apply(topicOf("orders", 7, 0)...)
		p := h.partition(7)
		for range 5 {
			if _, _, err := h.append(p); err != nil {
				t.Error(err)
			}
		}
		var ended task.Event
		ended.Init(h.tk.Runtime(), "test.ended")
		p.mu.Lock()
		p.commits.wantSync, p.commits.syncing = 5, true
		p.mu.Unlock()
		if err := p.log.TruncateTo(h.tk, 2); err != nil {
			t.Error(err)
		}
		h.m.env.group.Go("sync", func(tk *task.T) {
			p.commits.sync(tk)
			ended.Set()
		})
		if r := ended.Wait(h.tk, h.tk.Now().Add(10*time.Second)); r != task.Woken || p.Log().SyncedEnd() != 2 {
			t.Errorf("%v: synced to %d, the log ends at 2", r, p.Log().SyncedEnd())
		}
	})
}

func TestSettingsChangeWhileThePartitionRuns(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		h.apply(append(topicOf("orders", 7, 0), topicOf("other", 8, 0)...)...)
		size := "4096"
		h.apply(&meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "orders", Name: "max.message.bytes", Value: &size})
		if got := h.partition(7).Settings().MaxMessageBytes; got != 4096 {
			t.Errorf("max.message.bytes is %d", got)
		}
		if got := h.partition(8).Settings().MaxMessageBytes; got != 1048588 {
			t.Errorf("the other topic's is %d", got)
		}
	})
}

func TestPartitionsAreListedByName(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		h.apply(append(topicOf("b", 7, 0), topicOf("a", 8, 0)...)...)
		list := slices.SortedFunc(slices.Values(h.m.Partitions()), ByName)
		if len(list) != 2 || list[0].String() != "a-0" || list[1].String() != "b-0" {
			t.Errorf("listed %v", list)
		}
	})
}

// One metadata delta may change both the ISR and min.insync.replicas. The leader must not combine the old
// value of one with the new value of the other. Otherwise it could commit a record that replica 3 lacks,
// although replica 3 is in the ELR and may be elected.
func TestISRAndMinISRChangesApplyInASafeOrder(t *testing.T) {
	minISR := func(to string) meta.Body {
		return &meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "orders", Name: "min.insync.replicas", Value: &to}
	}
	isr := func(isr, elr []int32) meta.Body {
		r := meta.NewPartitionChange(meta.UUID{7}, 0)
		r.ISR, r.EligibleLeaderReplicas = isr, elr
		return r
	}
	for _, c := range []struct {
		name  string
		first []meta.Body
		next  []meta.Body
	}{
		{"raised, and one left", []meta.Body{minISR("2")}, []meta.Body{minISR("3"), isr([]int32{self, 2}, []int32{3})}},
		{"one left, and lowered", []meta.Body{minISR("3"), isr([]int32{self, 2}, []int32{3})}, []meta.Body{isr([]int32{self}, []int32{2, 3}), minISR("2")}},
	} {
		onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
			h.apply(&meta.TopicRecord{Name: "orders", TopicID: meta.UUID{7}},
				&meta.PartitionRecord{TopicID: meta.UUID{7}, Replicas: []int32{self, 2, 3}, ISR: []int32{self, 2, 3}, Leader: self})
			h.apply(c.first...)
			p := h.partition(7)
			if _, _, err := p.Append(h.tk, oneRecord(), storage.Client, false); err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
			for _, f := range []partition.FollowerFetch{{Replica: 2, Offset: 1}, {Replica: 3, Offset: 0}} {
				f.LeaderEnd, f.Now = 1, h.tk.Now()
				if err := p.FollowerFetched(0, f); err != nil {
					t.Errorf("%s: %v", c.name, err)
				}
			}
			h.apply(c.next...)
			if hw := p.Log().HighWatermark(); hw != 0 {
				t.Errorf("%s: what 3 does not have is committed, and 3 may lead", c.name)
			}
		})
	}
}

// orderWatcher notes which of its roles learns of a change first: that of a fetch session, or that of a waiting write.
type orderWatcher struct {
	p     *Partition
	heard []string
}

func (w *orderWatcher) Changed() bool {
	w.heard = append(w.heard, "session")
	return true
}

func (w *orderWatcher) Ready() bool   { return w.p.Log().Offsets().HighWatermark > 0 }
func (w *orderWatcher) Complete(bool) { w.heard = append(w.heard, "write") }

func TestAFetchSessionLearnsOfACommitBeforeTheProducer(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		h.apply(topicOf("orders", 7, 0)...)
		w := &orderWatcher{p: h.partition(7)}
		var session Subscription
		session.Subscribe(&w.p.Appended, w)
		h.m.Purgatory().Watch(new(Delayed), w, clock.Never, &w.p.Committed)

		h.fill(w.p, 1)
		session.Cancel()
		if got := strings.Join(w.heard, ", "); got != "session, write" {
			t.Errorf("the commit was announced in the order %s", got)
		}
	})
}

// The task that raises the high watermark may be held up before it notifies the waiters, while another one acknowledges the write.
func TestAnAcknowledgementAnnouncesItsCommitOnlyIfNobodyHas(t *testing.T) {
	onDisk(t, t.TempDir(), meta.Empty(), func(h *host) {
		bodies := topicOf("orders", 7, 0)
		replicas := bodies[1].(*meta.PartitionRecord)
		replicas.Replicas, replicas.ISR = []int32{self, 2}, []int32{self, 2}
		h.apply(bodies...)
		w := &orderWatcher{p: h.partition(7)}
		h.fill(w.p, 1)
		var session Subscription
		session.Subscribe(&w.p.Appended, w)
		defer session.Cancel()
		announces := func() bool {
			w.heard = nil
			w.p.Announce(1)
			return len(w.heard) > 0
		}

		if announces() {
			t.Error("a record was announced before its commit")
		}
		w.p.Log().SetHighWatermark(1)
		if !announces() {
			t.Error("the session has not learned of the commit")
		}
		w.p.notifyWaiters()
		if announces() {
			t.Error("the commit was announced again")
		}
	})
}
