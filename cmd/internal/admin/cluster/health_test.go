package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/health"
	"seedlog/node/partition"
)

func TestHealthListsOnlyAPartitionsWorstProblem(t *testing.T) {
	var h Health
	for i, p := range []kadm.PartitionDetail{
		{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}},
		{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}},
		{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1}},
		{Leader: -1, Replicas: []int32{1, 2, 3}, ISR: []int32{1}},
		{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}},
	} {
		p.Topic, p.Partition = "t", int32(i)
		h.classifyPartition(p, 2, 0)
	}
	for what, lists := range map[string][2][]string{
		"under-replicated": {h.UnderReplicated, {"t-1"}},
		"at min isr":       {h.AtMinISR, {"t-1"}},
		"under min isr":    {h.UnderMinISR, {"t-2"}},
		"offline":          {h.Offline, {"t-3"}},
	} {
		if !slices.Equal(lists[0], lists[1]) {
			t.Errorf("%s: %v, want %v", what, lists[0], lists[1])
		}
	}
}

func TestReplicasBeingAddedDoNotCountAsMissing(t *testing.T) {
	var h Health
	h.classifyPartition(kadm.PartitionDetail{Topic: "growing", Leader: 1, Replicas: []int32{1, 2, 3, 4}, ISR: []int32{1, 2, 3}}, 2, 1)
	h.classifyPartition(kadm.PartitionDetail{Topic: "short", Leader: 1, Replicas: []int32{1, 2, 3, 4}, ISR: []int32{1, 2}}, 2, 1)
	if !slices.Equal(h.UnderReplicated, []string{"short-0"}) {
		t.Errorf("under-replicated: %v", h.UnderReplicated)
	}
}

func TestHealthWarnsOfUnreplicatedInternalTopics(t *testing.T) {
	one, two := kadm.PartitionDetail{Replicas: []int32{1}}, kadm.PartitionDetail{Replicas: []int32{1, 2}}
	topics := kadm.TopicDetails{
		"a": {Topic: "__consumer_offsets", IsInternal: true, Partitions: kadm.PartitionDetails{0: one, 1: two}},
		"b": {Topic: "__transaction_state", IsInternal: true, Partitions: kadm.PartitionDetails{0: two}},
		"c": {Topic: "orders", Partitions: kadm.PartitionDetails{0: one}},
	}
	if got := internalTopicWarnings(topics, 1); len(got) != 0 {
		t.Errorf("on one broker: %q", got)
	}
	got := internalTopicWarnings(topics, 5)
	if len(got) != 1 || !strings.HasPrefix(got[0], "1 of 2") || !strings.HasSuffix(got[0], "__consumer_offsets --replication-factor 3") {
		t.Errorf("on five brokers: %q", got)
	}
}

// A voter is silent if it has not fetched for more than voterSilentMaxMs. That time must be measured on the
// quorum leader's clock, not on the clock of the machine that runs the command.
func TestSilentVotersByTheLeadersClock(t *testing.T) {
	const now = 1_000_000 // the leader's time in Unix milliseconds, decades behind this machine's clock
	q := &quorumState{Leader: 1, at: 1 << 40, Replicas: []quorumReplica{
		{ID: 1, Status: "leader", LogEndOffset: 9, LastFetchMs: now},
		{ID: 2, Status: "follower", LogEndOffset: 9, LastFetchMs: now - voterSilentMaxMs},
		{ID: 3, Status: "follower", LogEndOffset: 7, LastFetchMs: now - voterSilentMaxMs - 1},
		{ID: 4, Status: "observer", LogEndOffset: 0, LastFetchMs: 0},
	}}
	q.measure()
	if got := q.silentVoters(voterSilentMaxMs); !slices.Equal(got, []int32{3}) {
		t.Errorf("silent: %v", got)
	}
	if q.Replicas[2].Lag != 2 {
		t.Errorf("lag %d", q.Replicas[2].Lag)
	}
}

func TestAVoterIsSilentOnceItsNodeFetchesFromAnotherDirectory(t *testing.T) {
	q := &quorumState{Leader: 1, at: 1000, Replicas: []quorumReplica{
		{ID: 1, Status: "leader", LastFetchMs: 1000},
		{ID: 2, Status: "follower", DirectoryID: "lost", LastFetchMs: 800},
		{ID: 3, Status: "follower", DirectoryID: "new", LastFetchMs: 900},
		{ID: 2, Status: "observer", DirectoryID: "new", LastFetchMs: 900},
		{ID: 3, Status: "observer", DirectoryID: "lost", LastFetchMs: 100},
	}}
	if got := q.silentVoters(voterSilentMaxMs); !slices.Equal(got, []int32{2}) {
		t.Errorf("silent: %v", got)
	}
}

func TestBriefHealthCountsWhatItLeavesOut(t *testing.T) {
	for name, tc := range map[string]struct {
		health Health
		end    string
	}{
		"short list": {Health{Offline: slices.Repeat([]string{"t-0"}, 20)}, " t-0]\n"},
		"long list":  {Health{Offline: slices.Repeat([]string{"t-0"}, 900)}, " t-0] and 880 more\nAdd --all to see every partition.\n"},
		"damage":     {Health{Damaged: make([]DamagedReplica, 21)}, "Damaged replicas that are not shown: 1\nAdd --all to see every partition.\n"},
		"uploads":    {Health{StuckUploads: make([]StuckUpload, 900)}, "Stuck uploads that are not shown: 880\nAdd --all to see every partition.\n"},
	} {
		var out strings.Builder
		tc.health.printBrief(&out)
		if got := out.String(); strings.Count(got, "-0") != 20 || !strings.HasSuffix(got, tc.end) {
			t.Errorf("%s: want 20 partitions and the end %q:\n%s", name, tc.end, got)
		}
	}
}

func TestALimitThatIsOnlyNearIsAWarning(t *testing.T) {
	for condition, failures := range map[health.Condition]int{
		{Kind: "transactional-ids-high"}:          0,
		{Kind: "set-aside-fills-disk"}:            0,
		{Kind: "listener-full", Near: true}:       0,
		{Kind: "producer-state-full", Near: true}: 0,
		{Kind: "listener-full"}:                   1,
		{Kind: "producer-state-full"}:             1,
		{Kind: "dir-offline"}:                     1,
	} {
		var h Health
		h.addReports([]health.Report{{Node: 1, Stuck: []health.Condition{condition}}})
		if len(h.Stuck) != 1 || len(h.Problems(allNames)) != failures || len(h.Warnings) != 1-failures {
			t.Errorf("%+v gives the problems %v and the warnings %q", condition, h.Problems(allNames), h.Warnings)
		}
	}
}

func TestHealthNamesImpairedBrokers(t *testing.T) {
	var h Health
	for id, i := range []partition.Impairment{
		{},
		{Isolated: true},
		{DiskStalled: true, Unreachable: []partition.Member{{ID: 3, BrokerEpoch: 7}}},
	} {
		resp := kmsg.NewPtrDescribeLogDirsResponse()
		i.Attach(&resp.UnknownTags)
		h.addImpairment(int32(id), resp)
	}
	var out strings.Builder
	h.print(&out, allNames)
	want := `Broker 1 is isolated from the cluster, and sends its clients away
Broker 2 has a disk that hangs
Broker 2 cannot reach the inter-broker listener of: 3
`
	if len(h.Impaired) != 2 || out.String() != want {
		t.Errorf("%d impaired brokers:\n%s", len(h.Impaired), out.String())
	}
}
