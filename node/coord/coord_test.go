package coord

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/group"
	"seedlog/sim/sched"
	"seedlog/storage/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// inBoth runs a test on goroutines, and in the simulator with several seeds.
func inBoth(t *testing.T, test func(w *world)) {
	t.Run("live", func(t *testing.T) {
		rt := live.New(live.Options{Chaos: 3})
		live.Main(rt, func(tk *task.T) { test(newWorld(t, tk)) })
	})
	t.Run("sim", func(t *testing.T) {
		for seed := range uint64(20) {
			if err := sched.Main(seed, func(tk *task.T) { test(newWorld(t, tk)) }); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// world is the test fixture: a group coordinator whose log is in memory.
type world struct {
	commitTimeout time.Duration
	tb            testing.TB
	t             *task.T
	c             *Coordinator
	log           *memLog
	tasks         *task.Group
	cfg           group.Config
	sink          *sink
}

type sink struct {
	mu   task.Mutex
	text strings.Builder
}

func (s *sink) Emit(e event.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(&s.text, "%s ", e.Name())
}

func (s *sink) has(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), name+" ")
}

func newWorld(tb testing.TB, t *task.T) *world {
	w := &world{tb: tb, t: t, cfg: group.DefaultConfig(), sink: new(sink)}
	w.sink.mu.Init(t.Runtime(), "test.sink")
	w.cfg.InitialRebalanceDelayMs, w.cfg.MinSessionTimeoutMs = 0, 1
	w.log = newMemLog(t.Runtime())
	w.boot()
	return w
}

// boot creates a new coordinator, as after a restart.
func (w *world) boot() {
	if w.tasks != nil {
		w.tasks.Stop()
		w.tasks.Wait(w.t)
	}
	rt := w.t.Runtime()
	w.tasks = task.NewGroup(rt, "coord")
	w.c = New(Env{
		RT: rt, Tasks: w.tasks, Events: w.sink, CommitTimeout: w.commitTimeout,
		Rand:   func(name string) *rand.Rand { return rand.New(rand.NewPCG(uint64(len(name)), 1)) },
		Config: func() group.Config { return w.cfg },
	}, 1)
}

// lead makes the coordinator the leader of partition 0, and waits until it has loaded that partition.
func (w *world) lead(epoch int32) {
	w.c.Lead(0, epoch, w.log)
	w.until("the shard serves", func() bool { return w.c.Loaded(0) })
}

func (w *world) until(what string, cond func() bool) {
	end := w.t.Now().Add(20 * time.Second)
	for !cond() {
		if w.t.Now() > end {
			w.tb.Errorf("not within 20 s: %s", what)
			return
		}
		w.t.Sleep(w.t.Now().Add(time.Millisecond))
	}
}

func (w *world) close() {
	w.tasks.Stop()
	w.tasks.Wait(w.t)
}

func (w *world) commit(offset int64) int16 {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version = 9
	req.Group = "g"
	req.Generation = -1
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	msg, code := w.c.Do(w.t, "g", func(k group.Ticket) group.Command { return group.Commit{Ticket: k, Req: req} })
	if code != 0 {
		return code
	}
	return msg.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func (w *world) fetch() int64 {
	msg, code := w.c.Do(w.t, "g", func(k group.Ticket) group.Command { return group.Fetch{Ticket: k, Group: "g"} })
	if code != 0 {
		w.tb.Errorf("fetch: code %d", code)
		return -2
	}
	g := msg.(group.FetchReply).Group
	if len(g.Topics) == 0 {
		return -1
	}
	return g.Topics[0].Partitions[0].Offset
}

func (w *world) want(what string, got, want any) {
	if got != want {
		w.tb.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestOffsetsSurviveARestart(t *testing.T) {
	inBoth(t, func(w *world) {
		w.want("before there is a shard", w.commit(1), CodeNotCoordinator)
		w.lead(1)
		w.want("commit", w.commit(7), int16(0))
		w.want("fetch", w.fetch(), int64(7))
		w.boot()
		w.lead(1)
		w.want("fetch after a restart", w.fetch(), int64(7))
		w.close()
		w.want("after the stop", w.commit(8), CodeNotCoordinator)
	})
}

func TestRepliesWaitForTheCommit(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.log.hold(true)
		done := task.NewEvent(w.t.Runtime(), "test.done")
		var code int16
		w.t.Go("committer", func(t *task.T) {
			code = (&world{tb: w.tb, t: t, c: w.c}).commit(5)
			done.Set()
		})
		w.until("the record is written", func() bool { _, end := w.log.Bounds(); return end == 1 })
		w.until("it is handled", func() bool { return w.c.shard(0).inFlight() == 1 })
		w.want("answered before the commit", done.IsSet(), false)
		w.log.hold(false)
		done.Wait(w.t, clock.Never)
		w.want("commit", code, int16(0))
		w.close()
	})
}

// A read must not return state that could still be rolled back.
func TestReadersWaitForTheCommitToo(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.want("commit", w.commit(5), int16(0))
		w.log.hold(true)
		for _, name := range []string{"committer", "reader"} {
			w.t.Go(name, func(t *task.T) {
				mine := &world{tb: w.tb, t: t, c: w.c}
				if name == "committer" {
					mine.want("commit that is lost", mine.commit(6), CodeNotCoordinator)
					return
				}
				mine.until("the other's record is written", func() bool { _, end := w.log.Bounds(); return end == 2 })
				_, code := w.c.Do(t, "g", func(k group.Ticket) group.Command { return group.Fetch{Ticket: k, Group: "g"} })
				mine.want("fetch of it", code, CodeNotCoordinator)
			})
		}
		w.until("both wait", func() bool { s := w.c.shard(0); return s != nil && s.inFlight() == 2 })
		w.log.lose()
		w.until("the shard has ended", func() bool { return !w.c.Loaded(0) })
		w.until("the end is reported", func() bool { return w.sink.has("group-shard-ended") })
		w.close()
	})
}

func TestASlowCommitTimesOut(t *testing.T) {
	for seed := range uint64(5) {
		err := sched.Main(seed, func(tk *task.T) {
			w := newWorld(t, tk)
			w.commitTimeout = time.Duration(seed) * 2 * time.Second
			w.boot()
			w.lead(1)
			w.log.hold(true)
			began, want := w.t.Now(), cmp.Or(w.commitTimeout, 5*time.Second)
			w.want("commit", w.commit(5), CodeNotAvailable)
			if took := w.t.Now().Sub(began); took < want || took > want+time.Second {
				t.Errorf("gave up after %v", took)
			}
			w.log.hold(false)
			w.want("it may count later", w.fetch(), int64(5))
			w.close()
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRefusedAppends(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.log.refuse(fmt.Errorf("%w: test", ErrTooLarge))
		w.want("too large", w.commit(1), CodeUnknownServerError)
		w.log.refuse(fmt.Errorf("%w: test", ErrUnavailable))
		w.want("unavailable", w.commit(2), CodeNotAvailable)
		w.want("nothing was committed", w.fetch(), int64(-1))
		w.want("commit", w.commit(3), int16(0))
		w.log.refuse(errors.New("the disk is gone"))
		w.want("lost", w.commit(4), CodeNotCoordinator)
		w.want("still lost", w.commit(5), CodeNotCoordinator)
		w.c.Lead(0, 1, w.log)
		w.want("the same epoch does not come back", w.c.Loaded(0), false)
		w.lead(2)
		w.want("the next one does", w.fetch(), int64(3))
		w.close()
	})
}

func TestARequestWaitsForAShortLoad(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.want("commit", w.commit(1), int16(0))
		w.boot()
		w.log.blockReads(true)
		w.c.Lead(0, 2, w.log)
		w.tasks.Go("slow disk", func(t *task.T) {
			t.Sleep(t.Now().Add(10 * time.Millisecond))
			w.log.blockReads(false)
		})
		w.want("fetch", w.fetch(), int64(1))
		w.close()
	})
}

// repairedLog has damage after its first record. The repair takes a copy from which compaction has removed all records.
type repairedLog struct {
	*memLog
	repaired bool
}

func (l *repairedLog) AwaitsRepair(readErr error) bool { return readErr != nil }

func (l *repairedLog) Read(t *task.T, offset int64, max int32) ([]byte, error) {
	switch {
	case l.repaired:
		return nil, nil
	case offset > 0:
		l.repaired = true
		return nil, errors.New("damaged")
	}
	return l.memLog.Read(t, offset, max)
}

func TestALoadKeepsNothingFromBeforeARepair(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.want("commit", w.commit(1), int16(0))
		w.want("the record that stands for its tombstone", w.commit(2), int16(0))
		w.boot()
		w.c.Lead(0, 2, &repairedLog{memLog: w.log})
		w.until("it serves", func() bool { return w.c.Loaded(0) })
		w.want("fetch", w.fetch(), int64(-1))
		w.close()
	})
}

func TestALongLoadIsAnError(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.want("commit", w.commit(1), int16(0))
		w.boot()
		w.log.blockReads(true)
		w.c.Lead(0, 2, w.log)
		w.want("while it loads", w.commit(2), CodeLoadInProgress)
		_, code := w.c.All(w.t, func(k group.Ticket) group.Command { return group.List{Ticket: k, Req: kmsg.NewPtrListGroupsRequest()} })
		w.want("list while it loads", code, CodeLoadInProgress)
		w.want("holds of the tombstones while it loads", w.log.expiryHolds.Load(), int64(1))
		w.log.blockReads(false)
		w.until("it serves", func() bool { return w.c.Loaded(0) })
		w.want("holds afterwards", w.log.expiryHolds.Load(), int64(0))
		w.want("fetch", w.fetch(), int64(1))
		w.c.Resign(0, 1)
		w.want("an old resignation", w.fetch(), int64(1))
		w.c.Resign(0, 3)
		w.want("resigned", w.commit(3), CodeNotCoordinator)
		w.close()
	})
}

// The broker still leads while it stops, so a core with only a part of the records could write. In the simulator, an assertion
// fails if such a core is started.
func TestAStoppedLoadStartsNoCore(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.want("commit", w.commit(1), int16(0))
		w.boot()
		w.c.Lead(0, 2, w.log)
		w.close()
		w.want("serves", w.c.Loaded(0), false)
	})
}

// A member joins and goes silent. Its session must expire through timers alone.
func TestTimersDriveAGroup(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		resp := w.join("", 30, 100)
		w.want("join", resp.ErrorCode, int16(0))
		w.want("generation", resp.Generation, int32(1))
		w.until("the member's session ends", func() bool { return w.state() == "Empty" })
		w.want("told", w.sink.has("group-member-removed"), true)
		w.close()
	})
}

// A request that waits in a rebalance gets a response when the coordinator stops, and does not delay the
// shutdown.
func TestStoppingFailsParkedRequests(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		first := w.join("", 60000, 60000)
		w.want("join", first.ErrorCode, int16(0))
		var code int16
		done := task.NewEvent(w.t.Runtime(), "test.done")
		w.t.Go("second", func(t *task.T) {
			_, code = w.c.Do(t, "g", joinCommand("", 60000, 60000))
			done.Set()
		})
		w.until("it waits", func() bool { return w.state() == "PreparingRebalance" })
		w.close()
		done.Wait(w.t, clock.Never)
		w.want("the second", code, CodeNotCoordinator)
	})
}

// The caller may reuse the memory of a request that is waiting in a rebalance, but only after the coordinator
// has read the request.
func TestARequestIsReadBeforeItsMemoryIsUsedAgain(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		first := w.join("", 60000, 60000)
		w.want("join", first.ErrorCode, int16(0))
		frame := []byte("subscription")
		reused := task.NewEvent(w.t.Runtime(), "test.reused")
		second := task.NewGroup(w.t.Runtime(), "second")
		second.Go("second", func(t *task.T) {
			build := joinCommand("", 60000, 60000)
			_, code := w.c.DoRead(t, "g", func(k group.Ticket) group.Command {
				join := build(k).(group.Join)
				join.Req.Protocols[0].Metadata = frame
				return join
			}, func() {
				clear(frame)
				reused.Set()
			})
			w.want("the second", code, int16(0))
		})
		w.until("its memory is used again", reused.IsSet)
		w.want("while it waits", w.state(), "PreparingRebalance")
		again := w.join(first.MemberID, 60000, 60000)
		second.Wait(w.t)
		var subscriptions []string
		for _, m := range again.Members {
			subscriptions = append(subscriptions, string(m.ProtocolMetadata))
		}
		slices.Sort(subscriptions)
		w.want("what the leader is told", fmt.Sprintf("%q", subscriptions), `["" "subscription"]`)
		w.close()
	})
}

// commits starts one concurrent commit for each offset, in order. It returns when the first is being appended
// and the others are queued. The returned function waits for their error codes.
func (w *world) commits(offsets ...int64) (results func() []int16) {
	codes := make([]int16, len(offsets))
	clients := task.NewGroup(w.t.Runtime(), "clients")
	s := w.c.shard(0)
	before := s.inFlight() + s.queued()
	for i, offset := range offsets {
		clients.Go(fmt.Sprint("committer of ", offset), func(t *task.T) {
			codes[i] = (&world{tb: w.tb, t: t, c: w.c}).commit(offset)
		})
		w.until("the commit has come", func() bool { return s.inFlight()+s.queued() == before+i+1 })
	}
	w.until("one is being appended", func() bool { return s.inFlight() == 1 })
	return func() []int16 {
		clients.Wait(w.t)
		return codes
	}
}

// Queued requests get a response when the coordinator loses the leadership of their partition.
func TestAnEndingShardFailsQueuedRequests(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.log.blockAppends(true)
		results := w.commits(1, 2, 3)
		w.log.lose()
		w.log.blockAppends(false)
		for i, code := range results() {
			w.want(fmt.Sprint("commit ", i+1), code, CodeNotCoordinator)
		}
		w.close()
	})
}

// The coordinator loses its partition while it handles a notification (a command without a reply). The request
// that is queued behind the notification must still get a response.
func TestLosingTheLogDuringANotificationFailsQueuedRequests(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.log.blockAppends(true)
		results := w.commits(1, 2, 3)
		w.c.TopicsDeleted([]string{"t"})
		w.log.refuse(errGone)
		w.log.blockAppends(false)
		codes := results()
		w.want("the commit before", codes[0], int16(0))
		w.want("the next request", codes[1], CodeNotCoordinator)
		w.want("the one after it", codes[2], CodeNotCoordinator)
		w.close()
	})
}

// A notification is handled before later requests. An offset committed after a topic's deletion belongs to the
// next topic of that name, and must survive.
func TestNotificationsPrecedeLaterRequests(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.log.blockAppends(true)
		results := w.commits(1)
		w.c.TopicsDeleted([]string{"t"})
		next := w.commits(2)
		w.log.blockAppends(false)
		w.want("commit to the old topic", results()[0], int16(0))
		w.want("commit to the new one", next()[0], int16(0))
		w.want("fetch", w.fetch(), int64(2))
		w.close()
	})
}

// A new leader epoch makes the coordinator reload the partition, even on the same broker. Requests that were
// waiting get NOT_COORDINATOR, so that the clients retry them.
func TestTheNextEpochEndsACoordinator(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.want("join", w.join("", 60000, 60000).ErrorCode, int16(0))
		var code int16
		done := task.NewEvent(w.t.Runtime(), "test.done")
		w.t.Go("second", func(t *task.T) {
			_, code = w.c.Do(t, "g", joinCommand("", 60000, 60000))
			done.Set()
		})
		w.until("it waits", func() bool { return w.state() == "PreparingRebalance" })
		w.log.blockReads(true)
		w.c.Lead(0, 2, w.log)
		w.until("it is answered while the next one loads", done.IsSet)
		w.want("the second", code, CodeNotCoordinator)
		w.log.blockReads(false)
		w.close()
		done.Wait(w.t, clock.Never)
	})
}

// Coordinator.Do returns when the caller's task is told to stop, without waiting for the rebalance to finish.
func TestAStoppingClientDoesNotWait(t *testing.T) {
	inBoth(t, func(w *world) {
		w.lead(1)
		w.want("join", w.join("", 60000, 60000).ErrorCode, int16(0))
		clients := task.NewGroup(w.t.Runtime(), "clients")
		clients.Go("second", func(t *task.T) { w.c.Do(t, "g", joinCommand("", 60000, 60000)) })
		w.until("it waits", func() bool { return w.state() == "PreparingRebalance" })
		clients.Stop()
		clients.Wait(w.t)
		w.want("the coordinator goes on", w.state(), "PreparingRebalance")
		w.close()
	})
}

// Transactional offset commits that Kafka wrote to the log take effect only if their transaction was
// committed.
func TestLoadingUnderstandsTransactionsAndForeignRecords(t *testing.T) {
	inBoth(t, func(w *world) {
		key := (&kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}).AppendTo(nil)
		value := func(offset int64) []byte {
			return (&kmsg.OffsetCommitValue{Version: 3, Offset: offset, LeaderEpoch: -1}).AppendTo(nil)
		}
		txn := record.NewOptions(0)
		txn.Transactional = true
		txn.ProducerID = 9
		txn.ProducerEpoch = 0
		txn.BaseSequence = 0
		w.log.put(txn, record.Record{Key: key, Value: value(41)})
		w.log.put(record.NewOptions(0), record.Record{Key: []byte{0, 3, 0}, Value: []byte("another protocol's")})
		w.log.put(record.NewOptions(0), record.Record{Key: []byte{0}, Value: []byte("damaged")})
		w.lead(1)
		w.want("open transaction", w.fetch(), int64(-1))
		w.want("told", w.sink.has("group-record-skipped"), true)
		w.boot()
		w.log.putRaw(record.AppendEndTxnBatch(nil, 9, 0, record.EndTxnMarker{Type: record.Commit}, 0))
		w.lead(2)
		w.want("committed transaction", w.fetch(), int64(41))
		w.close()
	})
}

func (s *mailbox) inFlight() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inflight
}

func (s *mailbox) queued() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.requests)
}

func joinCommand(member string, sessionMs, rebalanceMs int32) func(group.Ticket) group.Command {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version = 3
	req.Group = "g"
	req.MemberID = member
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = sessionMs, rebalanceMs
	req.ProtocolType = "consumer"
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{}}}
	return func(k group.Ticket) group.Command { return group.Join{Ticket: k, ClientID: "c", Req: req} }
}

func (w *world) join(member string, sessionMs, rebalanceMs int32) *kmsg.JoinGroupResponse {
	msg, code := w.c.Do(w.t, "g", joinCommand(member, sessionMs, rebalanceMs))
	if code != 0 {
		return &kmsg.JoinGroupResponse{ErrorCode: code}
	}
	return msg.(*kmsg.JoinGroupResponse)
}

func (w *world) state() string {
	msg, code := w.c.Do(w.t, "g", func(k group.Ticket) group.Command { return group.Describe{Ticket: k, Group: "g"} })
	if code != 0 {
		return fmt.Sprint(code)
	}
	return msg.(group.DescribeReply).Group.State
}
