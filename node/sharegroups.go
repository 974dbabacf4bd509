package node

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/coord"
	"seedlog/node/event"
	"seedlog/node/group"
	"seedlog/node/internal/rpc/peerpool"
	"seedlog/node/internal/share/sharelag"
	"seedlog/node/internal/share/sharestate"
	"seedlog/node/meta"
)

// shareStateTimeout bounds one attempt to reach the share coordinators.
const shareStateTimeout = 10 * time.Second

func (l *life) newShareLag() *sharelag.Reader {
	return &sharelag.Reader{
		Self: l.cfg.NodeID, Image: l.image.Load, Summarize: l.shareState.Summarize, HighWatermark: l.highWatermark,
		Peers: peerpool.New(peerpool.Env{RT: l.h.RT, Config: l.settings.Load, Image: l.image.Load, Dial: l.peer}, "share lag"),
	}
}

// runShareJob initializes or deletes share state for the group coordinator of a leader epoch.
func (l *life) runShareJob(t *task.T, epoch int32, job group.ShareJob) []sharestate.Result {
	until, replaced := t.Now().Add(shareStateTimeout), sharestate.Result{Code: coord.CodeNotCoordinator}
	stamp, ok := l.stampShareJob(job.Group, epoch)
	switch {
	case !ok:
		return slices.Repeat([]sharestate.Result{replaced}, len(job.Inits)+len(job.Deletes))
	case len(job.Checks) > 0:
		l.replaceLostShareState(t, job.Checks, stamp, until)
		return nil
	}
	results := append(l.shareState.Initialize(t, job.Inits, stamp, until), l.shareState.Delete(t, job.Deletes, stamp, until)...)
	for i, r := range results {
		switch {
		case r.Code == kerr.FencedLeaderEpoch.Code:
			results[i] = replaced
		case r.Code == kerr.FencedStateEpoch.Code && i < len(job.Inits):
			results[i].StateEpoch = l.shareState.Summarize(t, []sharestate.Key{job.Inits[i].Key}, until)[0].StateEpoch
		}
	}
	return results
}

// stampShareJob returns a stamp above those of the group's earlier jobs, unless the epoch has ended.
func (l *life) stampShareJob(id string, epoch int32) (stamp sharestate.Stamp, ok bool) {
	image := l.image.Load()
	p := image.Topic(coord.Topic).Partition(coord.GroupPartition(image, id))
	stamp = sharestate.Stamp{MetadataOffset: image.Offset, Sequence: l.shareJobs.Add(1)}
	return stamp, p != nil && p.Leader == l.cfg.NodeID && p.LeaderEpoch == epoch
}

// replaceLostShareState initializes the share-partitions that have no state. A summary may be stale, so it
// uses the first state epoch, which leaves any existing state alone.
func (l *life) replaceLostShareState(t *task.T, keys []sharestate.Key, stamp sharestate.Stamp, until clock.Instant) {
	var lost []sharestate.Init
	for i, r := range l.shareState.Summarize(t, keys, until) {
		if r.Code == 0 && r.StateEpoch == 0 && r.StartOffset == -1 {
			lost = append(lost, sharestate.Init{Key: keys[i], StateEpoch: 1, StartOffset: -1})
		}
	}
	for i, r := range l.shareState.Initialize(t, lost, stamp, until) {
		if r.Code == 0 && l.h.Events != nil {
			l.h.Events.Emit(shareStateLost{lost[i].Key})
		}
	}
}

type shareStateLost struct{ key sharestate.Key }

func (shareStateLost) Name() string       { return "share-state-lost" }
func (shareStateLost) Level() event.Level { return event.Warn }
func (e shareStateLost) Fields(f *event.Fields) {
	f.Str("group", e.key.Group)
	f.Str("topic_id", meta.UUIDString(e.key.Topic))
	f.Int("partition", int64(e.key.Partition))
}

// shareOffsets returns the start offsets of the share groups in a partition of __consumer_offsets, for the backup.
func (l *life) shareOffsets(t *task.T, partition int32) (offsets []group.CommittedOffset, code int16) {
	keys, code := l.groups.SharePartitions(t, partition)
	for i, r := range l.shareState.Summarize(t, keys, t.Now().Add(shareStateTimeout)) {
		switch topic := l.image.Load().TopicByID(keys[i].Topic); {
		case topic == nil:
		case r.Code != 0:
			return nil, r.Code
		case r.StartOffset >= 0:
			key := group.OffsetKey{Group: keys[i].Group, Topic: topic.Name, Partition: keys[i].Partition}
			offsets = append(offsets, group.CommittedOffset{Key: key, Offset: group.Offset{Offset: r.StartOffset, TopicID: topic.ID}})
		}
	}
	group.SortOffsets(offsets)
	return offsets, code
}

// SharePartitionLag is a share group's position in one partition. An unknown value is -1.
type SharePartitionLag struct {
	Group, Topic     string
	Partition        int32
	StartOffset, Lag int64
}

// ShareLags returns the positions of the share groups that this node coordinates, at most limit of them.
// It asks other brokers, and leaves out what it cannot read.
func (n *Node) ShareLags(t *task.T, limit int) (lags []SharePartitionLag) {
	if !n.running() || n.life.groups == nil {
		return nil
	}
	l := n.life
	lists, _ := l.groups.All(t, func(k group.Ticket) group.Command { return group.SharePartitions{Ticket: k, All: true} })
	var keys []sharestate.Key
	for _, list := range lists {
		keys = append(keys, list.([]sharestate.Key)...)
	}
	keys = keys[:min(len(keys), limit)]
	for i, p := range l.shareLag.Read(t, keys, t.Now().Add(shareStateTimeout)) {
		if topic := l.image.Load().TopicByID(keys[i].Topic); topic != nil && p.Code == 0 {
			lags = append(lags, SharePartitionLag{keys[i].Group, topic.Name, keys[i].Partition, p.StartOffset, p.Lag})
		}
	}
	return lags
}
