package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/controller/controllertest"
	"seedlog/node/partition"
)

// failures describes the problems that brokers 1 to 5 report in their heartbeats, and which brokers send no
// heartbeats at all.
type failures struct {
	unreachable   map[int32][]int32
	stalled, dead []int32
}

// runImpaired advances time by the given number of seconds. Once per second, each broker that is not in f.dead
// sends a heartbeat that reports its own problems from f.
func (w *world) runImpaired(f failures, seconds int) {
	w.t.Helper()
	for range seconds {
		for _, id := range without([]int32{1, 2, 3, 4, 5}, f.dead...) {
			i := partition.Impairment{DiskStalled: slices.Contains(f.stalled, id)}
			for _, other := range f.unreachable[id] {
				i.Unreachable = append(i.Unreachable, partition.Member{ID: other, BrokerEpoch: w.state.image.Broker(other).Epoch})
			}
			w.heartbeat(id, func(r *kmsg.BrokerHeartbeatRequest) { i.Attach(&r.UnknownTags) })
		}
		w.now = w.now.Add(time.Second)
		records, _ := w.state.Expire(w.now)
		w.append(records)
	}
}

func impairedWorld(t *testing.T, minISR string, replicas ...int32) *world {
	w := newWorld(t, map[string]string{"leader.imbalance.check.interval.seconds": "2"})
	w.start(5)
	w.create("t", replicas...)
	w.configure("t", minISRName, minISR)
	return w
}

func TestPartialFailuresAreBypassed(t *testing.T) {
	type links = map[int32][]int32
	three := []int32{1, 2, 3}
	for _, c := range []struct {
		name     string
		minISR   string
		replicas []int32
		failures
		leader int32
		isr    []int32
		epoch  int32
	}{
		{"no follower reaches the leader", "2", three, failures{unreachable: links{2: {1}, 3: {1}}}, 2, []int32{2, 3}, 1},
		{"the leader alone would be enough", "1", three, failures{unreachable: links{2: {1}, 3: {1}}}, 2, []int32{2, 3}, 1},
		{"the only follower does not reach it", "1", []int32{1, 2}, failures{unreachable: links{2: {1}}}, 1, []int32{1, 2}, 0},
		{"the only follower's disk hangs", "1", []int32{1, 2}, failures{stalled: []int32{2}}, 1, []int32{1}, 1},
		{"the other follower's disk hangs", "1", three, failures{unreachable: links{2: {1}}, stalled: []int32{3}}, 1, []int32{1, 2}, 1},
		{"half of four do not reach it", "2", []int32{1, 2, 3, 4}, failures{unreachable: links{2: {1}, 3: {1}}}, 1, []int32{1, 4}, 1},
		{"one follower does not reach it", "2", three, failures{unreachable: links{2: {1}}}, 1, []int32{1, 3}, 1},
		{"and all replicas are needed", "3", three, failures{unreachable: links{2: {1}}}, 1, three, 0},
		{"two of five are with the leader", "2", []int32{1, 2, 3, 4, 5}, failures{unreachable: links{3: {1, 2}, 4: {1, 2}, 5: {1, 2}}}, 3, []int32{3, 4, 5}, 1},
		{"nobody reaches anybody", "2", three, failures{unreachable: links{1: {2, 3}, 2: {1, 3}, 3: {1, 2}}}, 1, three, 0},
		{"a broker without a replica does not reach it", "2", three, failures{unreachable: links{4: {1}}}, 1, three, 0},
		{"the leader's disk hangs", "2", three, failures{stalled: []int32{1}}, 2, []int32{2, 3}, 1},
		{"and all replicas are required", "3", three, failures{stalled: []int32{1}}, 2, three, 1},
		{"a follower's disk hangs", "2", three, failures{stalled: []int32{2}}, 1, []int32{1, 3}, 1},
		{"both followers' disks hang", "2", three, failures{stalled: []int32{2, 3}}, 1, three, 0},
		{"all disks hang", "1", three, failures{stalled: three}, 1, three, 0},
		{"the followers are dead", "1", three, failures{stalled: []int32{1}, dead: []int32{2, 3}}, 1, three, 0},
		{"the leader is dead", "2", three, failures{unreachable: links{2: {1}, 3: {1}}, dead: []int32{1}}, 1, three, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := impairedWorld(t, c.minISR, c.replicas...)
			w.now = w.now.Add(time.Millisecond)
			w.runImpaired(c.failures, 8) // 8 s is less than the session timeout, and spans four preferred-leader checks
			if p := w.partition("t"); p.Leader != c.leader || !slices.Equal(p.ISR, c.isr) || p.LeaderEpoch != c.epoch {
				t.Errorf("leader %d in epoch %d with the ISR %v, want %d in %d with %v", p.Leader, p.LeaderEpoch, p.ISR, c.leader, c.epoch, c.isr)
			}
		})
	}
}

func TestALateHeartbeatOfAStoppedLeaderAllowsNoBypass(t *testing.T) {
	w := impairedWorld(t, "2", 1, 2, 3)
	beforeOutage := w.state.image.Offset
	w.create("later", 4)
	w.state.NoteOutage()
	f := failures{unreachable: map[int32][]int32{2: {1}, 3: {1}}, dead: []int32{1}}
	w.now = w.now.Add(time.Millisecond)
	w.runImpaired(f, 1)
	w.heartbeat(1, func(r *kmsg.BrokerHeartbeatRequest) {
		r.CurrentMetadataOffset = beforeOutage
		partition.Impairment{Isolated: true}.Attach(&r.UnknownTags)
	})
	w.runImpaired(f, 6)
	if p := w.partition("t"); p.Leader != 1 {
		t.Errorf("broker %d has taken over, although the last leader may have stopped with more records", p.Leader)
	}
}

func TestAPausedLeaderGetsTimeToBeReachedAgain(t *testing.T) {
	partitioned := failures{unreachable: map[int32][]int32{2: {1}, 3: {1}}}
	for _, c := range []struct {
		after  failures
		leader int32
	}{{failures{}, 1}, {partitioned, 2}} {
		w := impairedWorld(t, "2", 1, 2, 3)
		w.now = w.now.Add(time.Millisecond)
		w.runImpaired(failures{}, 1)
		w.runImpaired(failures{dead: []int32{1}}, 4)
		w.runImpaired(failures{dead: []int32{1}, unreachable: partitioned.unreachable}, 2)
		w.heartbeat(1, func(*kmsg.BrokerHeartbeatRequest) {})
		w.now = w.now.Add(500 * time.Millisecond) // the leader is back, but its followers have had no time to stop reporting it as unreachable
		records, _ := w.state.Expire(w.now)
		w.append(records)
		w.want("t", "leader=1 isr=[1 2 3] elr=[] last=[] recovering=0")
		w.runImpaired(c.after, 2)
		if w.partition("t").Leader != c.leader {
			t.Errorf("after %+v the leader is %d, want %d", c.after, w.partition("t").Leader, c.leader)
		}
	}
}

func TestLinksThatFailOneAfterTheOther(t *testing.T) {
	w := impairedWorld(t, "2", 1, 2, 3)
	w.runImpaired(failures{unreachable: map[int32][]int32{3: {1}}}, 3)
	w.want("t", "leader=1 isr=[1 2] elr=[] last=[] recovering=0")
	w.runImpaired(failures{unreachable: map[int32][]int32{2: {1}, 3: {1}}}, 3)
	w.want("t", "leader=2 isr=[2] elr=[1] last=[] recovering=0")
	w.propose(2, 3)
	w.want("t", "leader=2 isr=[2 3] elr=[] last=[] recovering=0")
}

func TestOneAccuserDeposesNoLeaderWhileTheThirdReplicaIsDown(t *testing.T) {
	w := impairedWorld(t, "1", 1, 2, 3)
	w.runImpaired(failures{dead: []int32{3}}, 12)
	w.runImpaired(failures{unreachable: map[int32][]int32{2: {1}}, dead: []int32{3}}, 8)
	w.want("t", "leader=1 isr=[1 2] elr=[] last=[] recovering=0")
}

func TestAnUnreachableBrokerLeadsAgainOnlyOnceItIsReached(t *testing.T) {
	w := impairedWorld(t, "2", 1, 2, 3)
	f := failures{unreachable: map[int32][]int32{2: {1}, 3: {1}}}
	w.runImpaired(f, 3)
	w.propose(1, 2, 3) // broker 1 rejoins the ISR: the others cannot reach it, but it can still fetch from the new leader
	w.runImpaired(f, 10)
	w.want("t", "leader=2 isr=[1 2 3] elr=[] last=[] recovering=0")
	w.runImpaired(failures{}, 3)
	if p := w.partition("t"); p.Leader != 1 || p.LeaderEpoch != 2 {
		t.Errorf("leader %d in epoch %d, want 1 in 2", p.Leader, p.LeaderEpoch)
	}
}

func TestAStalledBrokerNeitherRejoinsNorIsUnfenced(t *testing.T) {
	w := impairedWorld(t, "2", 1, 2, 3)
	stalled := failures{stalled: []int32{3}}
	w.runImpaired(stalled, 3)
	if code := w.propose(1, 2, 3).ErrorCode; code != kerr.IneligibleReplica.Code {
		t.Errorf("rejoining: %v", kerr.ErrorForCode(code))
	}
	w.runImpaired(failures{dead: []int32{3}}, 10)
	w.runImpaired(stalled, 2)
	if !w.state.image.Broker(3).Fenced {
		t.Error("it is unfenced while its disk hangs")
	}
	w.runImpaired(failures{}, 1)
	if w.propose(1, 2, 3).ErrorCode != 0 {
		t.Error("it cannot rejoin after the stall")
	}
}

// While a partial failure is reported, the controller looks at every partition twice a second.
func BenchmarkBypassAmong100000Partitions(b *testing.B) {
	w := newWorld(b, nil)
	w.start(5)
	for i := range 20 {
		w.do(controllertest.CreateTopic(fmt.Sprint("t", i), 5000, 3))
	}
	for range 100 { // until the controller has made all its changes, 1,000 at a time
		w.runImpaired(failures{stalled: []int32{1}}, 1)
	}
	for b.Loop() {
		if records, next := w.state.elections.bypassImpaired(w.now); len(records) > 0 || next == clock.Never {
			b.Fatalf("%d changes, and the next check is at %v", len(records), next)
		}
	}
}
