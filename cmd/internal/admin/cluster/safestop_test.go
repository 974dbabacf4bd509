package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"seedlog/cmd/internal/cli"
)

type ids = []int32

func summarize(risks []StopRisk) (text string) {
	for _, r := range risks {
		text += fmt.Sprintf("%s unavoidable=%v", r.Kind, r.Unavoidable)
	}
	return text
}

func TestRisksOfStoppingBroker1(t *testing.T) {
	for name, c := range map[string]struct {
		replicas, isr ids
		minISR        int
		want          string
	}{
		"all in sync":                 {ids{1, 2, 3}, ids{1, 2, 3}, 2, ""},
		"it is the one out of sync":   {ids{1, 2, 3}, ids{2, 3}, 2, ""},
		"not its partition":           {ids{2, 3}, ids{}, 2, ""},
		"another is out of sync":      {ids{1, 2, 3}, ids{1, 2}, 2, "under-min-isr unavoidable=false"},
		"another is dead, not fenced": {ids{1, 2, 4}, ids{1, 2, 4}, 2, "under-min-isr unavoidable=false"},
		"the partition waits for it":  {ids{1, 2, 3}, ids{2}, 2, "under-min-isr unavoidable=false"},
		"the last in sync":            {ids{1, 2, 3}, ids{1}, 1, "offline unavoidable=false"},
		"the only replica":            {ids{1}, ids{1}, 2, "offline unavoidable=true"},
		"no replica to spare":         {ids{1, 2}, ids{1, 2}, 2, "under-min-isr unavoidable=true"},
		"none to spare, one behind":   {ids{1, 2}, ids{1}, 2, "offline unavoidable=false"},
	} {
		topics := kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{0: {Topic: "t", Replicas: c.replicas, ISR: c.isr}}}}
		facts := stopFacts{topics: topics, minISR: map[string]int{"t": c.minISR}, usableBrokers: ids{1, 2, 3}}
		if got := summarize(facts.risks(ids{1})); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestRisksOfStoppingController1(t *testing.T) {
	for _, c := range []struct {
		voters, live ids
		want         string
	}{
		{ids{1, 2, 3}, ids{2, 3}, ""},
		{ids{1, 2, 3, 4, 5}, ids{2, 3, 5}, ""},
		{ids{2, 3, 4}, ids{2, 3}, ""},
		{ids{1, 2, 3}, ids{2}, "quorum unavoidable=false"},
		{ids{1, 2, 3, 4}, ids{2, 3}, "quorum unavoidable=false"},
		{ids{1, 2}, ids{2}, "quorum unavoidable=true"},
		{ids{1}, nil, "quorum unavoidable=true"},
	} {
		facts := stopFacts{voters: c.voters, liveVoters: c.live}
		if got := summarize(facts.risks(ids{1})); got != c.want {
			t.Errorf("voters %v, of which %v live: %q, want %q", c.voters, c.live, got, c.want)
		}
	}
}

func TestRisksOfStoppingNodes1And4Together(t *testing.T) {
	for name, c := range map[string]struct {
		replicas, isr, voters, live ids
		want                        string
	}{
		"one replica on them":         {replicas: ids{1, 2, 3}, isr: ids{1, 2, 3}},
		"no replica on them":          {replicas: ids{2, 3}, isr: ids{2}},
		"two of four replicas":        {replicas: ids{1, 2, 3, 4}, isr: ids{1, 2, 3, 4}},
		"two of three replicas":       {replicas: ids{1, 2, 4}, isr: ids{1, 2, 4}, want: "under-min-isr unavoidable=true"},
		"all replicas":                {replicas: ids{4, 1}, isr: ids{4, 1}, want: "offline unavoidable=true"},
		"another replica out of sync": {replicas: ids{2, 3, 4}, isr: ids{2, 4}, want: "under-min-isr unavoidable=false"},
		"one of three voters":         {voters: ids{1, 2, 3}, live: ids{2, 3}},
		"two of five voters":          {voters: ids{1, 2, 3, 4, 5}, live: ids{2, 3, 5}},
		"two of three voters":         {voters: ids{1, 2, 4}, live: ids{2, 4}, want: "quorum unavoidable=true"},
		"another voter is down":       {voters: ids{1, 2, 3, 4, 5}, live: ids{2, 3}, want: "quorum unavoidable=false"},
	} {
		facts := stopFacts{
			topics: kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{0: {Topic: "t", Replicas: c.replicas, ISR: c.isr}}}},
			minISR: map[string]int{"t": 2}, usableBrokers: ids{1, 2, 3, 4}, voters: c.voters, liveVoters: c.live,
		}
		if got := summarize(facts.risks(ids{1, 4})); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestAVoterIsLiveOnlyIfItCatchesUpAfterTheCheckBegan(t *testing.T) {
	q := &quorumState{Replicas: []quorumReplica{
		{ID: 1, Status: "leader", LastCaughtUpMs: 1000},
		{ID: 2, Status: "follower", LastCaughtUpMs: 1001},
		{ID: 3, Status: "follower", LastFetchMs: 1200, LastCaughtUpMs: 999},
		{ID: 4, Status: "observer", LastCaughtUpMs: 1200},
	}}
	if got := q.caughtUpAfter(1000); !slices.Equal(got, ids{1, 2}) {
		t.Errorf("live: %v", got)
	}
}

func TestUnregisterNeedsACompleteReplicaElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		p    cli.PartitionState
		want bool
	}{
		"in sync":               {cli.PartitionState{ISR: ids{2}}, true},
		"eligible":              {cli.PartitionState{EligibleLeaderReplicas: ids{1, 2}}, true},
		"only it is eligible":   {cli.PartitionState{Replicas: ids{1, 2}, EligibleLeaderReplicas: ids{1}}, false},
		"only it is in the ISR": {cli.PartitionState{Replicas: ids{1, 2}, ISR: ids{1}}, false},
		"all stopped uncleanly": {cli.PartitionState{LastKnownELR: ids{1, 2}}, false},
	} {
		if got := completeElsewhere(&c.p, 1); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
