package client

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/store"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

func epochEnds(t *task.T, e *Env, conn *Conn, topic *Topic, index, current int32, epochs ...int32) ([]kmsg.OffsetForLeaderEpochResponseTopicPartition, error) {
	resp, err := conn.Call(t, wire.EpochEnds(int16(2+e.Rand.IntN(3)), topic.Name, index, current, epochs...), e.deadline(t))
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.OffsetForLeaderEpochResponse).Topics
	if len(r) != 1 || len(r[0].Partitions) != len(epochs) {
		e.Rec.Failf(checker.TimelyResponses, topic.Name, "the OffsetForLeaderEpoch response has %d topics, want one with the requested partitions", len(r))
		return nil, nil
	}
	return r[0].Partitions, nil
}

// queryEpochs sends OffsetForLeaderEpoch for a random epoch e and for e+1, and records the end offset of e.
// The response for e+1 shows whether e is over. The argument "committed" is a high watermark seen earlier, and
// "losses" is the value of Recorder.PowerLosses at that time. queryEpochs does nothing in a cluster, where a
// replaced leader might respond.
func (c *Consumer) queryEpochs(t *task.T, src *source, p *position, losses int, committed int64) error {
	if c.Routes != nil {
		return nil
	}
	epoch := c.Rand.Int32N(int32(c.Rec.Boots()) + 1)
	r, err := epochEnds(t, &c.Env, src.Conn, p.Topic, p.Index, -1, epoch, epoch+1)
	if err != nil || len(r) != 2 || r[0].ErrorCode != 0 || r[1].ErrorCode != 0 || r[0].LeaderEpoch < 0 {
		return err
	}
	c.Rec.EpochEnd(p.log, losses, store.EpochEnd{
		Asked: epoch, Epoch: r[0].LeaderEpoch, End: r[0].EndOffset, Closed: r[1].LeaderEpoch >= 0, Committed: committed,
	})
	return nil
}

// epochResponse is a recorded OffsetForLeaderEpoch response. priorLosses is the number of data losses (history.Cut)
// recorded before it, or -1 if a power loss occurred during the request.
type epochResponse struct {
	store.EpochEnd
	priorLosses int
	// judged is set once TakeEpochEnds has returned this response.
	judged bool
}

// EpochEnd records an OffsetForLeaderEpoch response. losses is the value of PowerLosses before the request.
func (r *Recorder) EpochEnd(partition, losses int, e store.EpochEnd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := epochResponse{EpochEnd: e, priorLosses: len(r.h.Cuts)}
	if losses != r.powerLosses {
		a.priorLosses = -1
	}
	r.epochs[partition] = append(r.epochs[partition], a)
}

// EpochEnds returns a partition's OffsetForLeaderEpoch responses, except those that a loss may have
// invalidated.
func (r *Recorder) EpochEnds(partition int) (ends []store.EpochEnd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.epochs[partition] {
		if !r.outdated(partition, a) {
			ends = append(ends, a.EpochEnd)
		}
	}
	return ends
}

// TakeEpochEnds is like EpochEnds, but returns each response only once. It lets the caller check the responses
// just before a fault that may lose the records which they describe.
func (r *Recorder) TakeEpochEnds(partition int) (ends []store.EpochEnd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.epochs[partition] {
		if a := &r.epochs[partition][i]; !a.judged && !r.outdated(partition, *a) {
			a.judged = true
			ends = append(ends, a.EpochEnd)
		}
	}
	return ends
}

// outdated reports whether a data loss after the given response may have removed the batch that determined the
// epoch's end offset.
func (r *Recorder) outdated(partition int, a epochResponse) bool {
	return a.priorLosses < 0 || slices.ContainsFunc(r.h.Cuts[a.priorLosses:], func(c history.Cut) bool {
		return c.Partition == partition && (c.Offset < a.End || (c.Offset == a.End && a.Closed))
	})
}

func (r *Recorder) tallyEpochEnds(t *checker.Tally) {
	for partition, answers := range r.epochs { //order: sums
		t.Count(checker.EpochEnds, len(answers))
		for _, a := range answers {
			if !a.judged && r.outdated(partition, a) {
				t.Excuse(checker.EpochEnds, checker.LostRecords)
			}
		}
	}
}
