package coord

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/group"
	"seedlog/sim/sched"
)

const testSession = 3 * time.Second

// slowLog takes a fixed time for each append.
type slowLog struct {
	*memLog
	delay time.Duration
}

func (l *slowLog) Append(t *task.T, batch []byte) (int64, error) {
	t.Sleep(t.Now().Add(l.delay))
	return l.memLog.Append(t, batch)
}

// onSlowLog runs a test in the simulator, with classic members and with KIP-848 members.
func onSlowLog(t *testing.T, test func(w *world, log *slowLog, classic bool)) {
	for seed := range uint64(4) {
		err := sched.Main(seed, func(tk *task.T) {
			w := newWorld(t, tk)
			w.cfg.Consumer.SessionTimeoutMs = int32(testSession.Milliseconds())
			log := &slowLog{memLog: w.log}
			w.c.Lead(0, 1, log)
			w.until("the shard serves", func() bool { return w.c.Loaded(0) })
			test(w, log, seed%2 == 0)
			w.close()
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func (w *world) sleep(d time.Duration) { w.t.Sleep(w.t.Now().Add(d)) }

// testMember is the only member of its group.
type testMember struct {
	group, id string
	epoch     int32
	classic   bool
}

func (w *world) newMember(groupID string, classic bool) *testMember {
	m := &testMember{group: groupID, id: "m", classic: classic}
	if !classic {
		w.want("join", m.heartbeat(w.t, w.c), int16(0))
		return m
	}
	msg, _ := w.c.Do(w.t, groupID, func(k group.Ticket) group.Command {
		join := joinCommand("", int32(testSession.Milliseconds()), 60_000)(k).(group.Join)
		join.Req.Group = groupID
		return join
	})
	joined := msg.(*kmsg.JoinGroupResponse)
	m.id, m.epoch = joined.MemberID, joined.Generation
	w.c.Do(w.t, groupID, func(k group.Ticket) group.Command {
		return group.Sync{Ticket: k, Req: &kmsg.SyncGroupRequest{Group: groupID, MemberID: m.id, Generation: m.epoch}}
	})
	return m
}

func (m *testMember) heartbeat(t *task.T, c *Coordinator) int16 {
	msg, code := c.Do(t, m.group, func(k group.Ticket) group.Command {
		if m.classic {
			return group.Heartbeat{Ticket: k, Req: &kmsg.HeartbeatRequest{Group: m.group, MemberID: m.id, Generation: m.epoch}}
		}
		return group.ConsumerHeartbeat{Ticket: k, Req: &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: m.group, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}}
	})
	switch r := msg.(type) {
	case *kmsg.HeartbeatResponse:
		return r.ErrorCode
	case *kmsg.ConsumerGroupHeartbeatResponse:
		m.epoch = r.MemberEpoch
		return r.ErrorCode
	}
	return code
}

func oneSlowWrite(w *world, log *slowLog) {
	log.delay = 4 * testSession
	w.commit(1)
	log.delay = 0
}

func manyWrites(w *world, log *slowLog) {
	log.delay = testSession / 10
	clients := task.NewGroup(w.t.Runtime(), "committers")
	for range 40 {
		clients.Go("committer", func(t *task.T) { (&world{tb: w.tb, t: t, c: w.c}).commit(1) })
	}
	clients.Wait(w.t)
	log.delay = 0
}

func noCommit(w *world, log *slowLog) {
	log.hold(true)
	w.commit(1)
	w.sleep(3 * testSession)
	log.hold(false)
}

func TestAStalledCoordinatorKeepsLiveMembersAndRemovesDeadOnes(t *testing.T) {
	for name, stall := range map[string]func(*world, *slowLog){"one slow write": oneSlowWrite, "many writes": manyWrites, "no commit": noCommit} {
		t.Run(name, func(t *testing.T) {
			onSlowLog(t, func(w *world, log *slowLog, classic bool) {
				dead, clients := w.newMember("dead", classic), task.NewGroup(w.t.Runtime(), "members")
				for _, id := range []string{"a", "b", "c"} {
					m := w.newMember(id, classic)
					clients.Go(id, func(tk *task.T) {
						for tk.Sleep(tk.Now().Add(testSession / 3)) {
							if code := m.heartbeat(tk, w.c); code != 0 && code != CodeNotAvailable && !tk.Stopping() {
								t.Errorf("classic=%v: the live member of %s got %v", classic, id, kerr.ErrorForCode(code))
								return
							}
						}
					})
				}
				stall(w, log)
				w.sleep(testSession + time.Second)
				w.want("the silent member", dead.heartbeat(w.t, w.c), kerr.UnknownMemberID.Code)
				clients.Stop()
				clients.Wait(w.t)
			})
		})
	}
}

// A heartbeat that follows an OffsetCommit on the same connection is not read while the commit's write hangs.
// The member's session must not expire meanwhile.
func TestAHeartbeatBehindAStalledRequestIsInTime(t *testing.T) {
	onSlowLog(t, func(w *world, log *slowLog, classic bool) {
		m := w.newMember("a", classic)
		oneSlowWrite(w, log)
		w.sleep(testSession / 3)
		w.want("heartbeat", m.heartbeat(w.t, w.c), int16(0))
	})
}

func TestTheRebalanceTimeoutDoesNotRunDuringAStall(t *testing.T) {
	onSlowLog(t, func(w *world, log *slowLog, classic bool) {
		w.want("join", w.join("", 60_000, 2000).ErrorCode, int16(0))
		log.delay = time.Minute
		w.newMember("other", false)
		log.delay = 0
		w.sleep(time.Second)
		w.want("within the timeout", w.state(), "CompletingRebalance")
		w.sleep(time.Second)
		w.want("after it", w.state(), "Empty")
	})
}
