package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
	"seedlog/node/health"
)

// QuorumCommand returns `seedlog quorum`.
func QuorumCommand(node NodeFlags) *cobra.Command {
	return cli.Family("quorum", "Describe the metadata quorum, and change its voters", quorumDescribe(), quorumAdd(node), quorumRemove())
}

// quorumState is what `quorum describe` prints.
type quorumState struct {
	Leader        int32           `json:"leader"`
	LeaderEpoch   int32           `json:"leaderEpoch"`
	HighWatermark int64           `json:"highWatermark"`
	Replicas      []quorumReplica `json:"replicas"`
	// The field `at` is the time of the DescribeQuorum response. Like all times here, it is in milliseconds on the
	// leader's clock. It comes from the leader's own entry in Replicas, whose LastFetchMs is always the current
	// time.
	at int64
	// reports are the health reports that the leader has collected from all nodes.
	reports []health.Report
	// addresses has the host:port of each voter's controller listener, if the leader lists it.
	addresses map[int32]string
}

type quorumReplica struct {
	ID             int32  `json:"id"`
	DirectoryID    string `json:"directoryId"`
	Status         string `json:"status"` // leader, follower or observer
	LogEndOffset   int64  `json:"logEndOffset"`
	Lag            int64  `json:"lag"`
	LastFetchMs    int64  `json:"lastFetchTimestamp"`
	LastCaughtUpMs int64  `json:"lastCaughtUpTimestamp"`
}

func quorumDescribe() *cobra.Command {
	var f cli.ClientFlags
	c := &cobra.Command{
		Use:     "describe",
		Short:   "Describe the leader, the voters and the observers",
		Example: "  seedlog quorum describe -b 127.0.0.1:9092",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				q, err := readQuorum(ctx, cl)
				if errors.Is(err, errNoLeader) { // a standby controller says the same
					if leader := cli.ActiveController(ctx, cl); leader != "" && cl.UpdateSeedBrokers(leader) == nil {
						q, err = readQuorum(ctx, cl)
					}
				}
				if err != nil {
					return err
				}
				if asJSON, err := f.JSON(); err != nil || asJSON {
					return errors.Join(err, cli.PrintJSON(c.OutOrStdout(), q))
				}
				return q.print(c.OutOrStdout())
			})
		},
	}
	f.Register(c)
	return c
}

// errNoLeader means that the broker found no quorum leader within the time that an election takes.
var errNoLeader = errors.New("the metadata quorum has no leader that can be reached")

// quorumError converts a Kafka error code to an error. It returns errNoLeader for the codes that mean that the
// quorum has no leader.
func quorumError(code int16) error {
	err := kerr.ErrorForCode(code)
	for _, e := range []error{kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.NotController, kerr.RequestTimedOut} {
		if errors.Is(err, e) {
			return errNoLeader
		}
	}
	return err
}

func readQuorum(ctx context.Context, cl *kgo.Client) (*quorumState, error) {
	resp, err := cli.DescribeQuorum(ctx, cl)
	if err != nil {
		return nil, err
	}
	if err := quorumError(resp.ErrorCode); err != nil {
		return nil, cli.Detailed(err, cli.Text(resp.ErrorMessage))
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the DescribeQuorum response lacks the metadata partition")
	}
	p := &resp.Topics[0].Partitions[0]
	if err := quorumError(p.ErrorCode); err != nil {
		return nil, cli.Detailed(err, cli.Text(p.ErrorMessage))
	}
	q := &quorumState{Leader: p.LeaderID, LeaderEpoch: p.LeaderEpoch, HighWatermark: p.HighWatermark, at: time.Now().UnixMilli()}
	q.add(p.CurrentVoters, "follower")
	q.add(p.Observers, "observer")
	q.measure()
	q.addresses = cli.VoterAddresses(resp)
	q.reports, _ = health.AllReports.Get(&resp.UnknownTags, health.ResponseMaxBytes)
	return q, nil
}

func (q *quorumState) add(states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState, status string) {
	for _, s := range states {
		r := quorumReplica{
			ID: s.ReplicaID, DirectoryID: cli.FormatID(s.ReplicaDirectoryID), Status: status,
			LogEndOffset: s.LogEndOffset, LastFetchMs: s.LastFetchTimestamp, LastCaughtUpMs: s.LastCaughtUpTimestamp,
		}
		if s.ReplicaID == q.Leader && status == "follower" {
			r.Status = "leader"
		}
		q.Replicas = append(q.Replicas, r)
	}
}

// measure computes each replica's lag, and sets q.at.
func (q *quorumState) measure() {
	i := slices.IndexFunc(q.Replicas, func(r quorumReplica) bool { return r.Status == "leader" })
	if i < 0 {
		return
	}
	end := q.Replicas[i].LogEndOffset
	if now := q.Replicas[i].LastFetchMs; now > 0 {
		q.at = now
	}
	for i := range q.Replicas {
		q.Replicas[i].Lag = end - q.Replicas[i].LogEndOffset
	}
}

// firstFetchMax is how long a voter may take to find a new leader.
const firstFetchMax = 2 * time.Second

// afterFirstFetches returns q, or a later state if a voter has not fetched from this leader yet. Just after an election, such
// a voter looks like one that is down.
func (q *quorumState) afterFirstFetches(ctx context.Context, cl *kgo.Client) *quorumState {
	unheard := func(r quorumReplica) bool { return r.Status == "follower" && r.LastFetchMs < 0 }
	for until := time.Now().Add(firstFetchMax); slices.ContainsFunc(q.Replicas, unheard) && time.Now().Before(until) && ctx.Err() == nil; {
		time.Sleep(firstFetchMax / 10)
		if later, err := readQuorum(ctx, cl); err == nil {
			q = later
		}
	}
	return q
}

// silentVoters lists the voters whose last fetch is more than maxMs old, or whose node has since fetched from
// another directory, as after the loss of its disk.
func (q *quorumState) silentVoters(maxMs int64) (out []int32) {
	for _, r := range q.Replicas {
		// A voter that has just lost its disk still has a recent fetch. If it counted as alive, health would pass, and an
		// operator who then replaces the next disk could lose the quorum.
		replaced := slices.ContainsFunc(q.Replicas, func(o quorumReplica) bool { return o.ID == r.ID && o.LastFetchMs > r.LastFetchMs })
		if r.Status == "follower" && (replaced || q.at-r.LastFetchMs > maxMs) {
			out = append(out, r.ID)
		}
	}
	return out
}

// voters returns the IDs of the voters. It excludes a leader that is being removed.
func (q *quorumState) voters() (ids []int32) {
	for _, r := range q.Replicas {
		if r.Status != "observer" {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// caughtUpAfter returns the IDs of the leader and of the voters whose LastCaughtUpMs is greater than ms. Both
// times are on the leader's clock.
func (q *quorumState) caughtUpAfter(ms int64) (ids []int32) {
	for _, r := range q.Replicas {
		if r.Status == "leader" || (r.Status == "follower" && r.LastCaughtUpMs > ms) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// Ago formats the age of a time on the leader's clock. It returns "-" if the time is unknown.
func (q *quorumState) Ago(ms int64) string {
	if ms < 0 {
		return "-"
	}
	return fmt.Sprintf("%v ago", time.Duration(max(q.at-ms, 0))*time.Millisecond)
}

func (q *quorumState) print(w io.Writer) error {
	fmt.Fprintf(w, "Leader %d in epoch %d, high watermark %d\n", q.Leader, q.LeaderEpoch, q.HighWatermark)
	tw := tabwriter.NewWriter(w, 0, 8, 2, ' ', 0)
	fmt.Fprintln(tw, "NODE\tDIRECTORY\tSTATUS\tLOG END\tLAG\tLAST FETCH\tLAST CAUGHT UP")
	for _, r := range q.Replicas {
		fmt.Fprintf(tw, "%d\t%s\t%s\t%d\t%d\t%s\t%s\n", r.ID, r.DirectoryID, r.Status, r.LogEndOffset, r.Lag, q.Ago(r.LastFetchMs), q.Ago(r.LastCaughtUpMs))
	}
	return tw.Flush()
}
