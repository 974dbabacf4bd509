package seedlogtest_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlogtest"
	"seedlog/disk/osfs"
	"seedlog/net/tcp"
)

var three = seedlogtest.Nodes(3)

func killLeader(t *testing.T, c client) {
	c.must(c.produce("before"))
	old := c.leader()
	c.Node(old).Kill()
	if err := c.produceTo(old, -1, "refused"); !errors.Is(err, tcp.ErrnoRefused) {
		t.Errorf("a killed node responds with %v", err)
	}
	c.must(c.produce("after"))
	c.Node(old).Start()
	c.MoveLeader(topic, 0, old)
	c.expectStored("before", "after")
	c.expectNoFindings()
}

func TestAKilledLeaderIsReplacedAndComesBack(t *testing.T) { virtual(t, killLeader, three) }

func TestFaultsWorkOnRealSocketsAndDisks(t *testing.T) {
	t.Parallel()
	c := start(t, three)
	killLeader(t, c)

	leader := c.leader()
	c.Node(leader).Pause()
	if err := c.within(200*time.Millisecond).produceTo(leader, 1, "paused"); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a paused node responds with %v", err)
	}
	c.Node(leader).Resume()
	c.eventually(func() error { return c.produce("resumed") })

	leader = c.leader()
	c.Isolate(leader)
	if c.within(200*time.Millisecond).produceTo(leader, -1, "isolated") == nil {
		t.Error("an isolated leader acknowledges with acks=all")
	}
	if !osfs.Supported {
		return
	}
	for id := 1; id <= 3; id++ {
		c.Node(id).Kill()
		if markers, _ := filepath.Glob(filepath.Join(c.Node(id).Dir(), ".kafka_cleanshutdown")); len(markers) > 0 {
			t.Errorf("node %d shut down cleanly", id)
		}
	}
}

func TestAPausedLeaderIsReplacedAfterItsSession(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		old, began := c.leader(), time.Now()
		c.Node(old).Pause()
		if err := c.within(time.Second).produceTo(old, 1, "late"); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a paused node responds with %v", err)
		}
		if c.leader() == old || time.Since(began) < 5*time.Second {
			t.Errorf("node %d leads after %v", c.leader(), time.Since(began))
		}
		c.must(c.produce("new"))
		c.Node(old).Resume()
		c.MoveLeader(topic, 0, old)
		c.expectStored("new")
	}, three)
}

func TestHealingDoesNotDeliverTheRecordsOfAKilledLeader(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		c.must(c.produce("tea"))
		time.Sleep(100 * time.Millisecond) // the followers' next Fetch requests now wait in the leader
		old := c.leader()
		c.Isolate(old)
		c.must(c.produceTo(old, 1, "milk"))
		time.Sleep(100 * time.Millisecond)

		c.Node(old).Kill()
		c.Heal()
		c.eventually(func() error { return c.produce("sugar") })
		c.expectStored("tea", "sugar")
	}, three)
}

func TestAClusterEndsWithFaultsInPlace(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		c.must(c.produce("tea"))
		c.DelayResponses(seedlogtest.Requests{API: "Produce"}, time.Hour)
		if c.within(time.Second).produce("milk") == nil {
			t.Error("the response was not delayed")
		}
		c.Node(1).Pause()
		c.Isolate(2)
		c.Isolate(3)
		time.Sleep(time.Minute)
		c.Node(3).Stop()
	}, three)
}

func TestLeadersAndCoordinatorsMove(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		for _, to := range []int{2, 3, 3, 1} {
			c.MoveLeader(topic, 0, to)
			c.must(c.produceTo(to, -1, "tea"))
			c.MoveGroupCoordinator("shipping", to)
			c.MoveTransactionCoordinator("billing", to%3+1)
			for typ, want := range map[int8]int{0: to, 1: to%3 + 1} {
				req := &kmsg.FindCoordinatorRequest{CoordinatorKey: []string{"shipping", "billing"}[typ], CoordinatorType: typ}
				if resp, err := send[*kmsg.FindCoordinatorResponse](c, 1, 3, req); err != nil || int(resp.NodeID) != want {
					t.Errorf("the coordinator of %s is %+v (%v), want node %d", req.CoordinatorKey, resp, err, want)
				}
			}
			if c.GroupCoordinator("shipping") != to || c.TransactionCoordinator("billing") != to%3+1 {
				t.Errorf("the coordinators have not moved to %d and its successor", to)
			}
		}
	}, three)
}

func TestRetentionPassesInVirtualTime(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		c.must(c.produce("old"))
		time.Sleep(20 * time.Minute)
		if _, err := c.fetch(0, 1); err != kerr.OffsetOutOfRange {
			t.Errorf("fetching the expired record: %v", err)
		}
		c.expectNoFindings()
	}, seedlogtest.Setting("log.retention.minutes", "10"))
}

func TestRulesApplyAfterTheRequestTookEffect(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		once := seedlogtest.Requests{API: "Produce", Topic: topic, ClientID: c.id, Count: 1}
		rules := []*seedlogtest.Rule{c.DropResponses(once), c.FailResponses(once, "REQUEST_TIMED_OUT"), c.DelayResponses(once, time.Minute)}
		c.createTopic("other", -1)
		unused := c.DropResponses(seedlogtest.Requests{API: "Produce", Topic: "other"})

		c.must(c.as("another client").produce("0"))
		if c.produce("1") == nil {
			t.Error("the response was not dropped")
		}
		if err := c.produce("2"); err != kerr.RequestTimedOut {
			t.Errorf("the injected error is %v", err)
		}
		for _, want := range []struct {
			value   string
			seconds int
		}{{"3", 60}, {"4", 0}} {
			began := time.Now()
			if err := c.produce(want.value); err != nil || int(time.Since(began).Seconds()) != want.seconds {
				t.Errorf("record %s took %v: %v", want.value, time.Since(began), err)
			}
		}
		c.expectStored("0", "1", "2", "3", "4")
		if rules[0].Hits() != 1 || rules[1].Hits() != 1 || rules[2].Hits() != 1 || unused.Hits() != 0 {
			t.Errorf("the hits are %d, %d, %d and %d", rules[0].Hits(), rules[1].Hits(), rules[2].Hits(), unused.Hits())
		}
	}, three)
}

func TestARuleSparesReplicationAndLastsUntilItIsRemoved(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		rule := c.FailResponses(seedlogtest.Requests{API: "Fetch"}, "NOT_LEADER_OR_FOLLOWER")
		c.must(c.within(time.Second).produce("tea"))
		for range 2 {
			if values, err := c.as("node-2").fetch(0, 1); len(values) > 0 || err != kerr.NotLeaderForPartition {
				t.Errorf("fetched %q with %v", values, err)
			}
		}
		rule.Remove()
		c.expectStored("tea")
		if rule.Hits() != 2 {
			t.Errorf("the rule has %d hits", rule.Hits())
		}
	}, three)
}

func TestTheFirstStartSkipsTheElectionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		seedlogtest.Start(t, three, seedlogtest.InMemory())
		if time.Since(began) >= time.Second {
			t.Errorf("the start took %v of virtual time", time.Since(began))
		}
	})
}
