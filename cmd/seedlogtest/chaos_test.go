package seedlogtest_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/cmd/seedlogtest"
)

// chaosOutput runs the test function on an in-memory cluster in virtual time, and returns what the cluster
// printed to the test log.
func chaosOutput(t *testing.T, test func(client), opts ...seedlogtest.Option) (output string) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t}
		defer func() { output = r.end() }()
		c := client{seedlogtest.Start(r, append(opts, seedlogtest.InMemory())...), t, "app", time.Minute}
		c.createTopic(topic, -1)
		test(c)
	})
	return output
}

func idle(client) { time.Sleep(time.Minute) }

func TestASeedFixesTheFaults(t *testing.T) {
	faults := func(seed int) []string {
		output := chaosOutput(t, idle, three, seedlogtest.Chaos(seed, seedlogtest.Kills, seedlogtest.Throttling))
		return regexp.MustCompile(`(isolate|throttle) .*`).FindAllString(output, -1)[:6]
	}
	first, again := faults(1), faults(1)
	if other := faults(2); !slices.Equal(first, again) || slices.Equal(first, other) {
		t.Errorf("seed 1 gives %q and %q, and seed 2 %q", first, again, other)
	}
}

func TestChaosKillsNoNodeThatWritesNeed(t *testing.T) {
	kills := seedlogtest.Chaos(1, seedlogtest.Kills)
	for want, opts := range map[string][]seedlogtest.Option{
		"has 3 replicas and min.insync.replicas=3": {three, kills, seedlogtest.Setting("min.insync.replicas", "3")},
		"has 2 replicas and min.insync.replicas=2": {three, kills, seedlogtest.Setting("default.replication.factor", "2")},
		"the cluster has too few nodes":            {seedlogtest.Nodes(2), seedlogtest.Chaos(1)},
	} {
		output := chaosOutput(t, idle, append(opts, seedlogtest.Setting("num.partitions", "3"))...)
		if !strings.Contains(output, want) || strings.Contains(output, "then kill") {
			t.Errorf("want %q and no kill:\n%s", want, output)
		}
	}
}

func TestChaosSparesTheOnlyReplica(t *testing.T) {
	output := chaosOutput(t, func(c client) {
		leader := c.leader()
		for range 300 {
			c.must(c.within(time.Second).produceTo(leader, -1, "tea"))
			time.Sleep(200 * time.Millisecond)
		}
	}, three, seedlogtest.Chaos(1, seedlogtest.Kills, seedlogtest.LeaderMoves), seedlogtest.Setting("default.replication.factor", "1"))
	if !strings.Contains(output, "then kill") {
		t.Errorf("the other nodes were not killed:\n%s", output)
	}
}

func TestChaosWaitsWhileTheTestHasAFaultInPlace(t *testing.T) {
	output := chaosOutput(t, func(c client) {
		c.Node(2).Kill()
		idle(c)
		c.must(c.produce("tea"))
	}, three, seedlogtest.Chaos(1))
	if !strings.Contains(output, "the next fault waits, because node 2 is not running") || !strings.Contains(output, "ended after 0 faults") {
		t.Error(output)
	}
}

func TestAClientThatBacksOffStillGetsResponses(t *testing.T) {
	chaosOutput(t, func(c client) {
		lost := 0
		for range 30 {
			time.Sleep(10 * time.Second)
			if c.produce("tea") != nil {
				lost++
			}
		}
		if lost < 3 || lost > 5 {
			c.t.Errorf("%d of 30 responses were lost", lost)
		}
	}, seedlogtest.Chaos(1, seedlogtest.LostResponses))
}

func TestThrottlingIsAnnouncedToClientsUntilStopChaos(t *testing.T) {
	chaosOutput(t, func(c client) {
		throttled := func() (responses int) {
			for range 100 {
				resp, err := send[*kmsg.FetchResponse](c, 1, 12, kmsg.NewPtrFetchRequest())
				c.must(err)
				c.must(kerr.ErrorForCode(resp.ErrorCode))
				time.Sleep(100 * time.Millisecond)
				if resp.ThrottleMillis > 0 {
					responses++
				}
			}
			return responses
		}
		during := throttled()
		c.StopChaos()
		if after := throttled(); during == 0 || during == 100 || after > 0 {
			c.t.Errorf("of 100 responses, %d were throttled during chaos and %d after it", during, after)
		}
	}, seedlogtest.Chaos(1, seedlogtest.Throttling))
}

func TestARuleOfTheTestComesBeforeThoseOfChaos(t *testing.T) {
	chaosOutput(t, func(c client) {
		for range 20 {
			time.Sleep(time.Second)
			c.FailResponses(nextProduce, "POLICY_VIOLATION")
			if err := c.produceTo(1, -1, "tea"); err != kerr.PolicyViolation {
				c.t.Fatalf("the response has the error %v", err)
			}
		}
	}, seedlogtest.Chaos(1, seedlogtest.Throttling, seedlogtest.LostResponses))
}

func TestTheTimelineShowsFaultsLeadersAndFindingsWhileChaosRuns(t *testing.T) {
	var line timeline.Timeline
	chaosOutput(t, func(c client) {
		c.DropResponses(nextProduce)
		c.eventually(func() error { return c.produce("tea") })
		time.Sleep(10 * time.Second)
		if !line.Snapshot().CheckedAt.IsZero() {
			c.t.Error("findings were computed before the timeline had a reader")
		}
		time.Sleep(10 * time.Second)
		shown, kinds := line.Snapshot(), map[timeline.Kind]bool{}
		for _, e := range shown.Events {
			kinds[e.Kind] = true
		}
		if !kinds[timeline.Fault] || !kinds[timeline.LeaderChange] || len(shown.Findings) != 1 || shown.Findings[0].Kind != "duplicate-records" {
			c.t.Errorf("the timeline has %+v", shown)
		}
	}, three, seedlogtest.Chaos(1, seedlogtest.Kills, seedlogtest.LeaderMoves), seedlogtest.Timeline(&line))
}
