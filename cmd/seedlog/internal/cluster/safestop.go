package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
)

// StopCheck is what `cluster safe-to-stop` prints.
type StopCheck struct {
	ID   int32 `json:"id"`
	Safe bool  `json:"safe"`
	// Risks lists what would break if the node were stopped.
	Risks []StopRisk `json:"risks"`
}

// StopRisk is one consequence of stopping a node.
type StopRisk struct {
	Kind       string   `json:"kind"` // quorum, offline or under-min-isr
	Message    string   `json:"message"`
	Partitions []string `json:"partitions,omitempty"`
	// Unavoidable is set if waiting does not help, because there are too few voters or replicas to spare one.
	Unavoidable bool `json:"unavoidable"`
}

func clusterSafeToStop() *cobra.Command {
	var f cli.ClientFlags
	var id int32
	var allowUnavoidable bool
	c := &cobra.Command{
		Use:   "safe-to-stop",
		Short: "Check that stopping a node keeps the quorum and min.insync.replicas",
		Long: `Check that stopping a node keeps the quorum and min.insync.replicas.

The exit code is 0 only if a majority of the voters, and min.insync.replicas replicas of each partition
on the node, are running and in sync without it. The command changes nothing and reserves nothing, so
check and stop one node at a time.`,
		Example: "  until seedlog cluster safe-to-stop --id 2; do sleep 1; done",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				risks, err := readStopRisks(ctx, cl, id)
				if err != nil {
					return err
				}
				check := StopCheck{ID: id, Risks: risks}
				check.Safe = !slices.ContainsFunc(risks, func(r StopRisk) bool { return !r.Unavoidable || !allowUnavoidable })
				if err := f.Print(c, check, "%s", check); err != nil || check.Safe {
					return err
				}
				return fmt.Errorf("node %d is not safe to stop", id)
			})
		},
	}
	f.Register(c)
	c.Flags().Int32VarP(&id, "id", "i", 0, "the node's id")
	c.Flags().BoolVar(&allowUnavoidable, "allow-unavoidable", false, "accept the outage of a partition or quorum that has too few members to spare one")
	cli.Require(c, "id")
	return c
}

func (check StopCheck) String() string {
	var text strings.Builder
	if check.Safe {
		fmt.Fprintf(&text, "Node %d is safe to stop.\n", check.ID)
	}
	for _, r := range check.Risks {
		text.WriteString(r.Message)
		if len(r.Partitions) > 0 {
			fmt.Fprintf(&text, " (%d): %s", len(r.Partitions), cli.SomeNames(r.Partitions))
		}
		text.WriteString("\n")
	}
	if !check.Safe && slices.ContainsFunc(check.Risks, func(r StopRisk) bool { return r.Unavoidable }) {
		text.WriteString("Waiting does not help where there are too few replicas or voters. Add some, or accept the outage with --allow-unavoidable.\n")
	}
	return text.String()
}

func readStopRisks(ctx context.Context, cl *kgo.Client, id int32) ([]StopRisk, error) {
	risks := []StopRisk{}
	q, live, err := readLiveVoters(ctx, cl, id)
	switch {
	case errors.Is(err, errNoLeader):
		return append(risks, StopRisk{Kind: "quorum", Message: "There is no active controller to move leadership away: " + err.Error()}), nil
	case err != nil:
		return nil, err
	}
	var s State
	if err := s.readBrokers(ctx, cl); err != nil {
		return nil, err
	}
	isBroker := slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.ID == id })
	inQuorum := slices.ContainsFunc(q.Replicas, func(r quorumReplica) bool { return r.ID == id })
	if !isBroker && !inQuorum {
		return nil, fmt.Errorf("node %d is neither a broker nor a controller of this cluster", id)
	}
	usable := s.usable(s.unreachable(ctx, cl))
	if err := s.readTopics(ctx, cl); err != nil { // after the slow checks above, so that the ISRs are fresh
		return nil, err
	}
	if slices.Contains(usable, id) {
		if err := s.checkNoneHidden(ctx, cl, id); err != nil {
			return nil, err
		}
	}
	minISR, err := cli.MinISR(ctx, cl, s.topics.Names())
	if err != nil {
		return nil, err
	}
	return append(append(risks, quorumRisk(id, q.voters(), live)...), partitionRisks(id, s.topics, minISR, s.readAdding(ctx, cl), usable)...), nil
}

func (s *State) checkNoneHidden(ctx context.Context, cl *kgo.Client, id int32) error {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	dirs, err := kadm.NewClient(cl).DescribeBrokerLogDirs(ctx, id, nil)
	if err != nil {
		return fmt.Errorf("listing the replicas of broker %d: %w", id, err)
	}
	return cli.CheckNoneHidden(ctx, cl, id, dirs, s.topics.Has)
}

// How long and how often readLiveVoters polls. The wait covers several fetches, because a live voter fetches
// twice a second.
const (
	liveVotersWait  = 3 * time.Second
	liveVotersPause = 100 * time.Millisecond
)

// readLiveVoters polls the quorum, and returns the voters other than node `id` that are caught up with the
// leader at some time after the first poll. It returns as soon as those voters are a majority. A single poll
// is not enough, because a voter that has just died still looks caught up.
func readLiveVoters(ctx context.Context, cl *kgo.Client, id int32) (q *quorumState, live []int32, err error) {
	var first *quorumState
	for deadline := time.Now().Add(liveVotersWait); ; time.Sleep(liveVotersPause) {
		if q, err = readQuorum(ctx, cl); err != nil {
			return nil, nil, err
		}
		if first == nil || first.LeaderEpoch != q.LeaderEpoch { // start over, because catch-up times from different leaders' clocks cannot be compared
			first = q
		}
		live = slices.DeleteFunc(q.caughtUpAfter(first.at), func(v int32) bool { return v == id })
		voters := q.voters()
		if len(live) > len(voters)/2 || len(live) == len(without(voters, id)) || time.Now().After(deadline) {
			return q, live, nil
		}
	}
}

func without(ids []int32, id int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(other int32) bool { return other == id })
}

// quorumRisk returns a risk if stopping node `id` would leave the quorum without a majority. `live` lists the
// other voters that are alive.
func quorumRisk(id int32, voters, live []int32) []StopRisk {
	need := len(voters)/2 + 1
	if !slices.Contains(voters, id) || len(live) >= need {
		return nil
	}
	r := StopRisk{Kind: "quorum", Message: fmt.Sprintf("The quorum would be lost: it needs %d of the voters %s", need, cli.IDList(voters))}
	silent := slices.DeleteFunc(without(voters, id), func(v int32) bool { return slices.Contains(live, v) })
	r.Unavoidable = len(silent) == 0
	if !r.Unavoidable {
		r.Message += ", and these are down or behind: " + cli.IDList(silent)
	}
	return []StopRisk{r}
}

// partitionRisks returns the partitions that would be offline or below min.insync.replicas if node `id`
// stopped, grouped by kind of risk. Only in-sync replicas on the brokers in `usable` count.
func partitionRisks(id int32, topics kadm.TopicDetails, minISR map[string]int, adding map[string]map[int32][]int32, usable []int32) []StopRisk {
	risks := []StopRisk{
		{Kind: "offline", Message: "Partitions that would be offline"},
		{Kind: "offline", Message: "Partitions that would be offline, because this is their only replica", Unavoidable: true},
		{Kind: "under-min-isr", Message: "Partitions that would be below min.insync.replicas"},
		{Kind: "under-min-isr", Message: "Partitions that would be below min.insync.replicas, because it equals their replicas", Unavoidable: true},
	}
	for _, topic := range topics.Sorted() {
		for _, p := range topic.Partitions.Sorted() {
			left := len(slices.DeleteFunc(without(p.ISR, id), func(b int32) bool { return !slices.Contains(usable, b) }))
			if !slices.Contains(p.Replicas, id) || left >= max(1, min(minISR[p.Topic], len(p.Replicas)-len(adding[p.Topic][p.Partition]))) {
				continue
			}
			r := &risks[slices.IndexFunc(risks, func(r StopRisk) bool {
				return (r.Kind == "offline") == (left == 0) && r.Unavoidable == (left == len(p.Replicas)-1)
			})]
			r.Partitions = append(r.Partitions, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
		}
	}
	return slices.DeleteFunc(risks, func(r StopRisk) bool { return len(r.Partitions) == 0 })
}
