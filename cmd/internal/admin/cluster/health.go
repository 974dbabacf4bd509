package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/checklist"
	"seedlog/cmd/internal/admin/cleanup"
	"seedlog/cmd/internal/admin/move"
	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/registry/store"
	"seedlog/node/health"
	"seedlog/node/partition"
)

// Health is the output of `cluster health`. Its lists name the cluster's problems.
type Health struct {
	Healthy         bool     `json:"healthy"`
	NoController    bool     `json:"noController"`
	FencedBrokers   []int32  `json:"fencedBrokers"`
	Offline         []string `json:"offlinePartitions"`
	UnderMinISR     []string `json:"underMinIsrPartitions"`
	UnderReplicated []string `json:"underReplicatedPartitions"`
	AtMinISR        []string `json:"atMinIsrPartitions"`
	SilentVoters    []int32  `json:"silentVoters"`

	Unreachable []UnreachableBroker `json:"unreachableBrokers"`
	Impaired    []ImpairedBroker    `json:"impairedBrokers"`
	// QuorumError says why there is no controller, as far as the bootstrap server knows.
	QuorumError string `json:"quorumError,omitempty"`
	// Warnings do not make the cluster unhealthy.
	Warnings []string `json:"warnings"`
	// ELRWarning repeats the warning that replicated partitions have no eligible leader replicas.
	ELRWarning string `json:"eligibleLeaderReplicasWarning,omitempty"`
	// UnderSpread lists the partitions that span fewer zones than they could. Warnings names the first of them.
	UnderSpread []string `json:"underSpreadPartitions"`

	Damaged          []DamagedReplica `json:"damagedReplicas"`
	FullDirs         []string         `json:"fullLogDirs"`      // each entry has the form "broker:path"
	UncheckedBrokers []int32          `json:"uncheckedBrokers"` // brokers for which DescribeLogDirs failed

	StuckUploads  []StuckUpload  `json:"stuckUploads"`
	StoreProblems []StoreProblem `json:"objectStoreProblems"`
	// Backup is nil unless the backup of records is enabled.
	Backup *BackupAge `json:"backup,omitempty"`

	Elections []PendingElection `json:"pendingElections"`

	// Stuck includes the limits that are only near, which Warnings repeats.
	Stuck    []StuckCondition `json:"stuckConditions"`
	SetAside []SetAsideTotal  `json:"setAside"`

	// PausedCleanup lists the topics whose cleanup waits after a recovery. Warnings names them too.
	PausedCleanup []health.PausedTopic `json:"pausedCleanup,omitempty"`

	// GroupsAtRisk lists the groups whose offsets make them skip new records. Warnings names the first of them. GroupsError says why
	// some groups could not be checked.
	GroupsAtRisk []GroupAtRisk `json:"groupsAtRisk,omitempty"`
	GroupsError  string        `json:"groupsError,omitempty"`

	dirs    []cli.BrokerDirs
	reports []health.Report
	online  map[replicaID]bool // the replicas that their brokers describe as undamaged
	waitsMs map[int32]int64    // for how much longer each broker waits for the last leaders of its partitions
}

// voterSilentMaxMs is the time without a fetch after which a voter counts as silent. It equals the default
// broker session timeout.
const voterSilentMaxMs = 9000

func clusterHealth() *cobra.Command {
	var f cli.ClientFlags
	var all bool
	c := &cobra.Command{
		Use:   "health",
		Short: "Check for offline brokers and offline or under-replicated partitions",
		Long: `Check for offline brokers and offline or under-replicated partitions.

The exit code is 1 if the cluster is not healthy: no controller, a broker that is fenced or cannot be
reached at its advertised address, a silent voter, a full log directory, a damaged replica, an unusable
object store, an upload that has failed for a minute, or a partition that is offline, below
min.insync.replicas or under-replicated. A replica that a reassignment is still adding does not count.
A broker that is isolated, whose disk hangs or that cannot reach another one is unhealthy too.
So is any node with work that has kept failing for 15 seconds; the cause and a remedy are printed.
A node whose own SCRAM login is invalid, or whose certificate has expired, is reported at once.
With the backup of records, the command prints the age of the oldest record without a backup, and fails
if that age exceeds three backup intervals plus 10 seconds.
For an offline partition it names the brokers that the election waits for, or the replicas that wait
on an empty disk until you accept their loss. Warnings do not change the
exit code. They name limits that are near but refuse no client, certificates that expire soon,
partitions that span fewer zones (broker.rack) than they could, and groups whose offsets lie beyond the
next new record, with the commands that move them back. Only the groups that you may describe are checked.`,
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
				case !all && cli.IsTerminal(c.OutOrStdout()):
					h.printBrief(c.OutOrStdout())
				default:
					h.print(c.OutOrStdout(), allNames)
				}
				if err == nil && !h.Healthy {
					err = errors.New("the cluster is not healthy")
				}
				return err
			})
		},
	}
	f.Register(c)
	c.Flags().BoolVar(&all, "all", false, "name every partition of each problem on a terminal, as in a pipe, not only the first 20")
	return c
}

func readHealth(ctx context.Context, cl *kgo.Client) (*Health, error) {
	s, err := readCluster(ctx, cl)
	if err != nil {
		return nil, err
	}
	h, err := s.checkHealth(ctx, cl)
	if err != nil {
		return nil, err
	}
	// The console leaves this out, because it would read every group's offsets at each reload.
	h.readGroups(ctx, cl, s)
	return h, ctx.Err()
}

func (s *State) checkHealth(ctx context.Context, cl *kgo.Client) (*Health, error) {
	none, nobody := []string{}, []int32{} // non-nil, so that the JSON output has [] instead of null
	h := &Health{
		NoController: s.Controller < 0, FencedBrokers: nobody, SilentVoters: nobody,
		Offline: none, UnderMinISR: none, UnderReplicated: none, AtMinISR: none,
	}
	for _, b := range s.Brokers {
		if b.Fenced {
			h.FencedBrokers = append(h.FencedBrokers, b.ID)
		}
	}
	if s.noQuorum != nil {
		h.QuorumError = strings.TrimPrefix(strings.TrimPrefix(s.noQuorum.Error(), errNoLeader.Error()), ": ")
	} else {
		h.SilentVoters = append(h.SilentVoters, s.quorum.afterFirstFetches(ctx, cl).silentVoters(voterSilentMaxMs)...)
		h.reports = s.quorum.reports
	}
	h.Warnings = append(internalTopicWarnings(s.topics, len(s.Brokers)), s.stateTopicWarnings(ctx, cl)...)
	if warning := checklist.ELRWarning(s.levels); warning != "" && s.replicated() {
		h.Warnings = append(h.Warnings, warning)
		h.ELRWarning = warning
	}
	adding := s.readAdding(ctx, cl)
	leaderless, err := h.readPartitions(ctx, cl, s, adding)
	if err != nil {
		return nil, err
	}
	h.Unreachable = s.unreachable(ctx, cl)
	h.Warnings = append(h.Warnings, move.ThrottleWarnings(ctx, cl)...)
	h.readPauses(ctx, cl)
	h.readDisks(ctx, cl, s.usable(h.Unreachable))
	if h.Backup != nil && s.topics.Has(store.DefaultTopic) {
		if warning := schemasWarning(ctx, cl, h.Backup.Broker); warning != "" {
			h.Warnings = append(h.Warnings, warning)
		}
	}
	h.checkSpread(s, adding)
	h.addReports(h.reports)
	h.readSetAside(ctx, cl, s.usable(h.Unreachable))
	h.readElections(ctx, cl, leaderless)
	nodeProblems := len(h.FencedBrokers) + len(h.SilentVoters) + len(h.Unreachable) + len(h.Impaired) + len(h.failures())
	partitionProblems := len(h.Offline) + len(h.UnderMinISR) + len(h.UnderReplicated)
	storageProblems := len(h.Damaged) + len(h.FullDirs) + len(h.StuckUploads) + len(h.StoreProblems)
	h.Healthy = !h.NoController && !h.backupOverdue() && nodeProblems+partitionProblems+storageProblems == 0
	return h, ctx.Err()
}

func (h *Health) readPauses(ctx context.Context, cl *kgo.Client) {
	paused, err := cleanup.Paused(ctx, cl)
	if len(paused) > 0 {
		h.PausedCleanup = paused
		h.Warnings = append(h.Warnings, cleanup.Warning(paused))
	} else if err != nil && !errors.Is(err, cleanup.ErrUnsupported) {
		h.Warnings = append(h.Warnings, fmt.Sprintf("Could not read whether cleanup is paused: %v", err))
	}
}

// readPartitions classifies all partitions, and returns the topics that have offline partitions.
func (h *Health) readPartitions(ctx context.Context, cl *kgo.Client, s *State, adding map[string]map[int32][]int32) (leaderless []string, err error) {
	minISR, err := cli.MinISR(ctx, cl, s.withShortISR())
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		h.Warnings = append(h.Warnings, fmt.Sprintf("Under-replicated partitions may also be below min.insync.replicas. Could not read %v", err))
	} else if err != nil {
		return nil, err
	}
	for _, topic := range s.topics.Sorted() {
		offline := len(h.Offline)
		for _, p := range topic.Partitions.Sorted() {
			h.classifyPartition(p, minISR[topic.Topic], len(adding[topic.Topic][p.Partition]))
		}
		if len(h.Offline) > offline {
			leaderless = append(leaderless, topic.Topic)
		}
	}
	return leaderless, nil
}

// classifyPartition records a partition's worst problem, if it has any. `adding` is the number of replicas
// that a reassignment is adding. As in Kafka, they do not make the partition under-replicated (KIP-352).
func (h *Health) classifyPartition(p kadm.PartitionDetail, minISR, adding int) {
	name := fmt.Sprintf("%s-%d", p.Topic, p.Partition)
	need := min(minISR, len(p.Replicas)-adding)
	switch {
	case p.Leader < 0:
		h.Offline = append(h.Offline, name)
	case len(p.ISR) < need:
		h.UnderMinISR = append(h.UnderMinISR, name)
	case len(p.ISR) < len(p.Replicas)-adding:
		h.UnderReplicated = append(h.UnderReplicated, name)
		if len(p.ISR) == need {
			h.AtMinISR = append(h.AtMinISR, name)
		}
	}
}

// replicated reports whether any partition has several replicas.
func (s *State) replicated() (found bool) {
	s.topics.EachPartition(func(p kadm.PartitionDetail) { found = found || len(p.Replicas) > 1 })
	return found
}

// withShortISR returns the topics that have a replica outside its ISR.
func (s *State) withShortISR() []string {
	short := kadm.TopicsSet{}
	s.topics.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < len(p.Replicas) {
			short.Add(p.Topic)
		}
	})
	return slices.Sorted(maps.Keys(short))
}

// readAdding lists the replicas that reassignments are adding, by topic and partition. If the controller does
// not respond, the result is empty, so a partition that is being reassigned appears under-replicated.
func (s *State) readAdding(ctx context.Context, cl *kgo.Client) map[string]map[int32][]int32 {
	if s.quorum == nil || len(s.withShortISR()) == 0 {
		return nil
	}
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = int32(cli.BrokerTimeout.Milliseconds())
	resp, err := req.RequestWith(ctx, cli.Bootstrap(cl))
	if err != nil {
		return nil
	}
	adding := map[string]map[int32][]int32{}
	for _, t := range resp.Topics {
		adding[t.Topic] = map[int32][]int32{}
		for _, p := range t.Partitions {
			adding[t.Topic][p.Partition] = p.AddingReplicas
		}
	}
	return adding
}

// ImpairedBroker is a running broker that reports a problem with its network or disk.
type ImpairedBroker struct {
	Broker      int32   `json:"broker"`
	Isolated    bool    `json:"isolated"`
	DiskStalled bool    `json:"diskStalled"`
	CannotReach []int32 `json:"cannotReach"`
}

func (h *Health) addImpairment(broker int32, resp *kmsg.DescribeLogDirsResponse) {
	i := partition.ReadImpairment(&resp.UnknownTags)
	if !i.Any() {
		return
	}
	b := ImpairedBroker{Broker: broker, Isolated: i.Isolated, DiskStalled: i.DiskStalled, CannotReach: []int32{}}
	for _, m := range i.Unreachable {
		b.CannotReach = append(b.CannotReach, m.ID)
	}
	h.Impaired = append(h.Impaired, b)
}

func (h *Health) printImpairments(w io.Writer) {
	for _, b := range h.Impaired {
		if b.Isolated {
			fmt.Fprintf(w, "Broker %d is isolated from the cluster, and sends its clients away\n", b.Broker)
		}
		if b.DiskStalled {
			fmt.Fprintf(w, "Broker %d has a disk that hangs\n", b.Broker)
		}
		if len(b.CannotReach) > 0 {
			fmt.Fprintf(w, "Broker %d cannot reach the inter-broker listener of: %s\n", b.Broker, cli.IDList(b.CannotReach))
		}
	}
}
