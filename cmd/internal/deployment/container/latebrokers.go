package container

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/declared"
	"seedlog/cmd/internal/backoff"
)

const lateBrokersPoll = time.Second

// loweredReplicas holds the declarations that were fitted to one broker, with their original numbers. That this node is the
// only broker was a guess, so they are carried out after all if enough other brokers join.
type loweredReplicas struct {
	topics   []declared.Topic
	settings []declared.Setting
}

// lowerReplicas fits a file to one broker, and returns what that has changed.
func lowerReplicas(f *declared.File) *loweredReplicas {
	l := &loweredReplicas{
		topics: slices.DeleteFunc(slices.Clone(f.Topics), func(t declared.Topic) bool { return t.Replicas <= 1 }),
		settings: slices.DeleteFunc(slices.Clone(f.Settings), func(s declared.Setting) bool {
			return (&declared.File{Settings: []declared.Setting{s}}).Fits(1)
		}),
	}
	f.Fit(1)
	return l
}

// restore waits for more brokers until all declarations are carried out, or until ctx ends. A failure is only a warning,
// because the node is already serving.
func (l *loweredReplicas) restore(ctx context.Context, cl *kgo.Client, log *slog.Logger) {
	for reported := ""; len(l.topics)+len(l.settings) > 0 && backoff.Sleep(ctx, lateBrokersPoll); {
		err := l.restoreSome(ctx, cl)
		if err != nil && ctx.Err() == nil && err.Error() != reported {
			reported = err.Error()
			log.Warn("apply-warning", "detail", "the declared topics cannot get their replicas yet: "+reported)
		}
	}
}

func (l *loweredReplicas) restoreSome(ctx context.Context, cl *kgo.Client) error {
	brokers, err := listBrokers(ctx, cl)
	if err != nil {
		return err
	}

	admin := kadm.NewClient(cl)
	for i, t := range slices.Backward(l.topics) {
		if int(t.Replicas) > len(brokers) {
			continue
		}
		if err := addReplicas(ctx, admin, t, brokers); err != nil {
			return err
		}
		l.topics = slices.Delete(l.topics, i, i+1)
	}

	settings := &declared.File{Settings: l.settings}
	if len(l.settings) == 0 || !settings.Fits(len(brokers)) {
		return nil
	}
	if _, err := settings.ApplyAtStart(ctx, cl, ""); err != nil {
		return err
	}
	l.settings = nil
	return nil
}

// listBrokers asks the cluster for its brokers. kadm would answer from the client's cache, which can be five minutes old.
func listBrokers(ctx context.Context, cl *kgo.Client) ([]int32, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all topics
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}

	var ids []int32
	for _, b := range resp.Brokers {
		ids = append(ids, b.NodeID)
	}
	slices.Sort(ids)
	return ids, nil
}

// addReplicas starts the reassignments that give each partition of t its declared number of replicas. It keeps those that exist.
func addReplicas(ctx context.Context, admin *kadm.Client, t declared.Topic, brokers []int32) error {
	topics, err := admin.ListTopics(ctx, t.Name)
	if err != nil {
		return err
	}

	var moves kadm.AlterPartitionAssignmentsReq
	for _, p := range topics[t.Name].Partitions { // a topic that was deleted meanwhile has none
		replicas := slices.Clone(p.Replicas)
		for i := range brokers {
			next := brokers[(int(p.Partition)+i)%len(brokers)]
			if len(replicas) < int(t.Replicas) && !slices.Contains(replicas, next) {
				replicas = append(replicas, next)
			}
		}
		if len(replicas) > len(p.Replicas) {
			moves.Assign(t.Name, p.Partition, replicas)
		}
	}
	if len(moves) == 0 {
		return nil
	}

	results, err := admin.AlterPartitionAssignments(ctx, moves)
	if err != nil {
		return err
	}
	return results.Error()
}
