package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/controller/logreport"
	"seedlog/node/meta"
	"seedlog/node/tagged"
)

func awaitsLastLeaders(r *kmsg.BrokerHeartbeatRequest) { tagged.AwaitsLastLeaders.Set(&r.UnknownTags) }

// stoppedWorld has three stopped brokers, of which broker 2 led topic t to the end. The controller knows of the
// first `recorded` stops.
func stoppedWorld(t *testing.T, props map[string]string, recorded int) *world {
	w := newWorld(t, props)
	w.start(3)
	w.create("t", 2, 1, 3)
	for _, id := range []int32{1, 3, 2}[:recorded] {
		w.heartbeat(id, func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
	}
	if recorded < 3 {
		w.append(w.state.Activate(w.now, nil))
	}
	return w
}

func (w *world) restartCleanly(id int32) {
	w.register(id, 2, w.state.image.Broker(id).Epoch, "")
	w.heartbeat(id, awaitsLastLeaders)
}

// expireOthers ends the sessions of all but the given brokers, which have just restarted.
func (w *world) expireOthers(running ...int32) {
	w.now = w.now.Add(10 * time.Second)
	for _, id := range running {
		w.heartbeat(id, awaitsLastLeaders)
	}
	for range 3 {
		records, _ := w.state.Expire(w.now)
		w.append(records)
	}
}

func TestOnlyTheLastLeaderIsElectedAfterAColdStart(t *testing.T) {
	between := map[string]func(w *world, running []int32){
		"at once":        func(*world, []int32) {},
		"slowly":         func(w *world, running []int32) { w.expireOthers(running...) },
		"new controller": func(w *world, _ []int32) { w.append(w.state.Activate(w.now, nil)) },
	}
	for _, order := range [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		for _, least := range []string{"1", "2", "3"} {
			for recorded := range 4 {
				for name, pause := range between {
					t.Run(fmt.Sprintf("%v/min ISR %s/%d recorded/%s", order, least, recorded, name), func(t *testing.T) {
						w := stoppedWorld(t, minISR(least), recorded)
						for i, id := range order {
							pause(w, order[:i])
							w.restartCleanly(id)
						}
						w.wantLeader(2)
						if n := w.events[HowELR] + w.events[HowOnline]; n != 1 || w.events["last-leader-replaced"] > 0 {
							t.Errorf("want one election and no warning: %v", w.events)
						}
					})
				}
			}
		}
	}
}

func TestTheWaitForTheLastLeaderEndsWithAWarning(t *testing.T) {
	for name, end := range map[string]func(*world){
		"the time passes":            func(w *world) { w.heartbeat(3, nil) },
		"the leader is unregistered": func(w *world) { w.do(&kmsg.UnregisterBrokerRequest{BrokerID: 2}) },
		"an operator gives it up":    func(w *world) { w.do(&kmsg.ElectLeadersRequest{ElectionType: uncleanElectionType}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := stoppedWorld(t, minISR("2"), 2)
			w.restartCleanly(3)
			w.expireOthers(3)
			w.wantLeader(-1)

			end(w)
			w.wantLeader(3)
			if w.events["last-leader-replaced"] != 1 {
				t.Errorf("want one warning: %v", w.events)
			}
		})
	}
}

// Broker 2 has stopped while there was no controller. Broker 3 has kept running, and may be far behind.
func TestAFollowerThatWasOutOfTouchLeavesThePartitionToALeaderThatIsBack(t *testing.T) {
	for outOfTouch, want := range map[bool]int32{true: 2, false: 3} {
		w := newWorld(t, minISR("2"))
		w.start(3)
		w.create("t", 2, 3)
		w.append(w.state.Activate(w.now, nil))
		w.heartbeat(3, func(r *kmsg.BrokerHeartbeatRequest) {
			if outOfTouch {
				awaitsLastLeaders(r)
			}
		})
		w.restartCleanly(2)
		w.wantLeader(want)
	}
}

func TestAfterAnOutageAFollowerThatWasOutOfTouchWaitsForItsSilentLeader(t *testing.T) {
	for name, endSession := range map[string]func(w *world){
		"the port refuses": func(w *world) {
			w.state.NoteOutage()
			w.state.BrokerRefused(Refusal{Broker: 2, Epoch: w.state.image.Broker(2).Epoch}, w.now)
		},
		"the session expires under a later controller": func(w *world) { w.now = w.now.Add(10 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, minISR("2"))
			w.start(2)
			w.start(3)
			w.create("t", 2, 3)
			w.append(w.state.Activate(w.now, nil))

			endSession(w)
			w.heartbeat(3, awaitsLastLeaders)
			for range 2 {
				records, _ := w.state.Expire(w.now)
				w.append(records)
			}
			w.wantLeader(-1)

			w.heartbeat(3, nil)
			w.wantLeader(3)
		})
	}
}

func TestAControllerThatHasHungTakesAnOldHeartbeatForNoSignOfLife(t *testing.T) {
	for leaderRuns, want := range map[bool]int32{false: -1, true: 3} {
		w := newWorld(t, minISR("2"))
		w.start(2)
		w.start(3)
		w.create("t", 2, 3)
		w.state.NoteStall(w.now)
		w.heartbeat(2, nil)
		w.now = w.now.Add(2 * time.Second)
		if leaderRuns {
			w.heartbeat(2, nil)
		}

		w.now = w.now.Add(10 * time.Second)
		w.heartbeat(3, awaitsLastLeaders)
		for range 2 {
			records, _ := w.state.Expire(w.now)
			w.append(records)
		}
		w.wantLeader(want)
	}
}

func TestAfterAStallAClosedPortIsNoSignOfACrash(t *testing.T) {
	w := newWorld(t, minISR("2"))
	w.start(2)
	w.start(3)
	w.create("t", 2, 3)
	w.append(w.state.Activate(w.now, nil))
	w.state.NoteStall(w.now)

	w.now = w.now.Add(7 * time.Second)
	w.heartbeat(3, awaitsLastLeaders)
	w.state.BrokerRefused(Refusal{Broker: 2, Epoch: w.state.image.Broker(2).Epoch}, w.now)
	records, _ := w.state.Expire(w.now)
	w.append(records)
	w.wantLeader(-1)
}

func TestWithoutELRAStallDoesNotHideTheFollowers(t *testing.T) {
	w := newWorld(t, minISR("2"))
	w.append([]meta.Record{{Body: &meta.FeatureLevelRecord{Name: meta.ELRVersionFeature}}})
	w.start(2)
	w.start(3)
	w.create("t", 2, 3)
	w.now = w.now.Add(10 * time.Second)
	w.heartbeat(3, nil)

	w.state.NoteStall(w.now)
	for range 2 {
		records, _ := w.state.Expire(w.now)
		w.append(records)
	}
	w.wantLeader(3)
}

func TestAHeartbeatFromBeforeItsBrokerWasFencedEndsNoWait(t *testing.T) {
	w := newWorld(t, minISR("2"))
	w.start(2)
	w.start(3)
	w.create("t", 2, 3)
	before := w.state.image.Offset
	delayed := func(r *kmsg.BrokerHeartbeatRequest) { r.CurrentMetadataOffset = before }
	w.now = w.now.Add(10 * time.Second)
	w.expireOthers(2)
	for range 2 {
		w.heartbeat(2, func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
	}

	for _, heartbeat := range []func(*kmsg.BrokerHeartbeatRequest){delayed, awaitsLastLeaders, delayed} {
		w.heartbeat(3, heartbeat)
		w.wantLeader(-1)
	}
	w.heartbeat(3, nil)
	w.wantLeader(3)
}

func TestAFailoverDoesNotWaitForTheLastLeader(t *testing.T) {
	w := stoppedWorld(t, minISR("2"), 2)
	w.heartbeat(2, nil)
	w.restartCleanly(3)
	w.expireOthers(3)
	w.wantLeader(3)

	// The leader dies together with the controller, whose successor has heard from no broker yet.
	w = stoppedWorld(t, minISR("2"), 0)
	w.state.BrokerRefused(Refusal{Broker: 2, Epoch: w.state.image.Broker(2).Epoch}, w.now)
	records, _ := w.state.Expire(w.now)
	w.append(records)
	w.want("t", "leader=1 isr=[1 3] elr=[] last=[] recovering=0")
}

func TestAnEligibleReplicaWhoseWaitHasEndedReplacesAStaleISR(t *testing.T) {
	w := stoppedWorld(t, minISR("3"), 1)
	w.restartCleanly(1)
	w.now = w.now.Add(10 * time.Second)
	w.heartbeat(1, nil)
	for range 3 {
		records, _ := w.state.Expire(w.now)
		w.append(records)
	}
	w.wantLeader(1)
}

// reportsLog is the heartbeat of a broker whose log of topic t ends in epoch 0 at the given offset.
func (w *world) reportsLog(end int64, waits bool) func(*kmsg.BrokerHeartbeatRequest) {
	topic := w.state.image.Topic("t")
	return func(r *kmsg.BrokerHeartbeatRequest) {
		if waits {
			awaitsLastLeaders(r)
		}
		logreport.Attach(r, []logreport.Report{{Topic: topic.ID, LeaderEpoch: topic.Partitions[0].LeaderEpoch, LogEnd: end}})
	}
}

// The eligible broker 3 has 100 records. The last leader, broker 2, has crashed, and may have kept more or fewer.
func TestALastLeaderThatHasCrashedIsJudgedByItsLog(t *testing.T) {
	for end, want := range map[int64]int32{120: 2, 100: 3, 80: 3} {
		for _, order := range [][]int32{{2, 3}, {3, 2}} {
			for recorded := 1; recorded <= 3; recorded++ {
				t.Run(fmt.Sprintf("ends at %d/%v/%d recorded", end, order, recorded), func(t *testing.T) {
					w := stoppedWorld(t, minISR("2"), recorded)
					w.state.sessions.of(2).noReports = false // stoppedWorld's heartbeats are like Kafka's
					for _, id := range order {
						if id == 2 {
							w.register(2, 2, -1, "")
							w.heartbeat(2, w.reportsLog(end, false))
						} else {
							w.register(3, 2, w.state.image.Broker(3).Epoch, "")
							w.heartbeat(3, w.reportsLog(100, true))
						}
					}
					w.heartbeat(3, w.reportsLog(100, true)) // the leader epoch may have changed since its report

					w.wantLeader(want)
					p := w.state.image.Topic("t").Partitions[0]
					if p.LeaderRecoveryState != 0 || (p.TakeoverEpoch == p.LeaderEpoch) != (want == 3) {
						t.Errorf("the election is clean, and is a takeover only if broker 3 wins: %+v", *p)
					}
				})
			}
		}
	}
}

func TestTheLongestEligibleLogReplacesTheLastLeader(t *testing.T) {
	for _, longer := range []int32{1, 3} {
		for _, endsWait := range []int32{1, 3} {
			w := stoppedWorld(t, minISR("3"), 3)
			end := map[int32]int64{1: 100, 3: 100}
			end[longer] = 120
			for _, id := range []int32{1, 3} {
				w.register(id, 2, w.state.image.Broker(id).Epoch, "")
				w.heartbeat(id, w.reportsLog(end[id], true))
			}
			w.wantLeader(-1)

			w.heartbeat(endsWait, w.reportsLog(end[endsWait], false))
			w.wantLeader(longer)
		}
	}
}

func TestACrashedLastLeaderDoesNotReplaceALongerEligibleLog(t *testing.T) {
	w := stoppedWorld(t, minISR("3"), 3)
	w.state.sessions.of(2).noReports = false // stoppedWorld's heartbeats are like Kafka's
	for id, end := range []int64{1: 100, 3: 120} {
		if end > 0 {
			w.register(int32(id), 2, w.state.image.Broker(int32(id)).Epoch, "")
			w.heartbeat(int32(id), w.reportsLog(end, true))
		}
	}
	w.register(2, 2, -1, "")
	w.heartbeat(2, w.reportsLog(110, false))
	w.wantLeader(3)
}

// The longer log has only the uncommitted records of an earlier leader.
func TestALastLeaderThatStoppedCleanlyLeadsBesideALongerLog(t *testing.T) {
	w := stoppedWorld(t, minISR("2"), 3)
	w.register(3, 2, w.state.image.Broker(3).Epoch, "")
	w.heartbeat(3, w.reportsLog(120, true))
	w.register(2, 2, w.state.image.Broker(2).Epoch, "")
	w.heartbeat(2, func(r *kmsg.BrokerHeartbeatRequest) {
		w.reportsLog(100, true)(r)
		r.WantFence = true
	})
	w.heartbeat(2, w.reportsLog(100, true))
	w.wantLeader(2)
}
