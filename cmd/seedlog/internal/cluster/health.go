package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
)

// Health is what `cluster health` prints: lists of what is not as it should be.
type Health struct {
	Healthy         bool     `json:"healthy"`
	NoController    bool     `json:"noController"`
	FencedBrokers   []int32  `json:"fencedBrokers"`
	Offline         []string `json:"offlinePartitions"`
	UnderMinISR     []string `json:"underMinIsrPartitions"`
	UnderReplicated []string `json:"underReplicatedPartitions"`
	AtMinISR        []string `json:"atMinIsrPartitions"`
	SilentVoters    []int32  `json:"silentVoters"`

	Damaged          []DamagedReplica `json:"damagedReplicas"`
	FullDirs         []string         `json:"fullLogDirs"`      // broker:path
	UncheckedBrokers []int32          `json:"uncheckedBrokers"` // did not describe their log directories

	StuckUploads  []StuckUpload  `json:"stuckUploads"`
	StoreProblems []StoreProblem `json:"objectStoreProblems"`

	Elections []PendingElection `json:"pendingElections"`

	online map[replicaID]bool // the replicas that their brokers describe as undamaged
}

// voterSilentMaxMs is how long a voter may not have fetched before it counts as silent: the
// default session of a broker.
const voterSilentMaxMs = 9000

func clusterHealth() *cobra.Command {
	var f cli.ClientFlags
	c := &cobra.Command{
		Use:   "health",
		Short: "Say whether anything is offline or short of replicas",
		Long: `Say whether anything is offline or short of replicas.

The exit code is 1 if the cluster is not healthy: no controller, a fenced broker, a silent voter, a full
log directory, a damaged replica, an unusable object store, an upload that has failed for a minute, or a
partition that is offline, below min.insync.replicas or short of replicas. A partition that is at
min.insync.replicas is listed, and healthy. For an offline partition it names the brokers that the election
waits for.`,
		Example: "  seedlog cluster health --format json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				h, err := readHealth(ctx, cl)
				if err != nil {
					return err
				}
				asJSON, err := f.JSON()
				switch {
				case err != nil:
				case asJSON:
					err = cli.PrintJSON(c.OutOrStdout(), h)
				default:
					err = h.print(c.OutOrStdout())
				}
				if err == nil && !h.Healthy {
					err = errors.New("the cluster is not healthy")
				}
				return err
			})
		},
	}
	f.Register(c)
	return c
}

func readHealth(ctx context.Context, cl *kgo.Client) (*Health, error) {
	s, err := readCluster(ctx, cl)
	if err != nil {
		return nil, err
	}
	none, nobody := []string{}, []int32{} // empty lists in JSON, not null
	h := &Health{NoController: s.Controller < 0, FencedBrokers: nobody, Offline: none, UnderMinISR: none, UnderReplicated: none, AtMinISR: none, SilentVoters: nobody}
	for _, b := range s.Brokers {
		if b.Fenced {
			h.FencedBrokers = append(h.FencedBrokers, b.ID)
		}
	}
	minISR, err := readMinISR(ctx, kadm.NewClient(cl), s.topics.Names())
	if err != nil {
		return nil, err
	}
	var leaderless []string
	for _, topic := range s.topics.Sorted() {
		offline := len(h.Offline)
		for _, p := range topic.Partitions.Sorted() {
			h.judge(p, minISR[topic.Topic])
		}
		if len(h.Offline) > offline {
			leaderless = append(leaderless, topic.Topic)
		}
	}
	if s.quorum != nil {
		h.SilentVoters = append(h.SilentVoters, s.quorum.silent(voterSilentMaxMs)...)
	}
	h.readDisks(ctx, cl)
	h.readElections(ctx, cl, leaderless)
	h.Healthy = !h.NoController && len(h.Damaged)+len(h.FullDirs)+len(h.StuckUploads)+len(h.StoreProblems) == 0 &&
		len(h.FencedBrokers)+len(h.Offline)+len(h.UnderMinISR)+len(h.UnderReplicated)+len(h.SilentVoters) == 0
	return h, nil
}

// judge notes what is wrong with a partition, the worst only.
func (h *Health) judge(p kadm.PartitionDetail, minISR int) {
	name := fmt.Sprintf("%s-%d", p.Topic, p.Partition)
	need := min(minISR, len(p.Replicas))
	switch {
	case p.Leader < 0:
		h.Offline = append(h.Offline, name)
	case len(p.ISR) < need:
		h.UnderMinISR = append(h.UnderMinISR, name)
	case len(p.ISR) < len(p.Replicas):
		h.UnderReplicated = append(h.UnderReplicated, name)
		if len(p.ISR) == need {
			h.AtMinISR = append(h.AtMinISR, name)
		}
	}
}

// readMinISR is min.insync.replicas of each topic.
func readMinISR(ctx context.Context, a *kadm.Client, topics []string) (map[string]int, error) {
	out := make(map[string]int)
	if len(topics) == 0 {
		return out, nil
	}
	configs, err := a.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return nil, err
	}
	for _, r := range configs {
		i := slices.IndexFunc(r.Configs, func(c kadm.Config) bool { return c.Key == "min.insync.replicas" })
		if i < 0 {
			continue
		}
		if out[r.Name], err = strconv.Atoi(r.Configs[i].MaybeValue()); err != nil {
			return nil, fmt.Errorf("min.insync.replicas of %s: %w", r.Name, err)
		}
	}
	return out, nil
}

func (h *Health) print(w io.Writer) error {
	if h.Healthy {
		fmt.Fprintln(w, "Healthy")
	}
	if h.NoController {
		fmt.Fprintln(w, "No controller: the metadata quorum has no leader")
	}
	line := func(what string, names []string) {
		if len(names) > 0 {
			fmt.Fprintf(w, "%s (%d): %v\n", what, len(names), names)
		}
	}
	if len(h.FencedBrokers) > 0 {
		fmt.Fprintf(w, "Fenced brokers: %s\n", cli.IDList(h.FencedBrokers))
	}
	if len(h.SilentVoters) > 0 {
		fmt.Fprintf(w, "Voters that do not fetch: %s\n", cli.IDList(h.SilentVoters))
	}
	if len(h.UncheckedBrokers) > 0 {
		fmt.Fprintf(w, "Brokers that did not describe their log directories: %s\n", cli.IDList(h.UncheckedBrokers))
	}
	for _, d := range h.Damaged {
		fmt.Fprintf(w, "Damaged replica: %s-%d on broker %d, offsets %d to %d\n", d.Topic, d.Partition, d.Broker, d.FirstOffset, d.LastOffset)
	}
	h.printTiering(w)
	line("Full log directories", h.FullDirs)
	line("Offline partitions", h.Offline)
	printElections(w, h.Elections)
	line("Partitions below min.insync.replicas", h.UnderMinISR)
	line("Under-replicated partitions", h.UnderReplicated)
	line("Partitions at min.insync.replicas", h.AtMinISR)
	return nil
}
