package records

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/remote/catalog/codec"
	"seedlog/node/internal/remote/records/plan"
	"seedlog/node/internal/rpc/backuprpc"
	"seedlog/node/meta"
)

// requestTimeout bounds a request to an agent.
const requestTimeout = stepTimeout + 3*time.Second

var errNoAgent = errors.New("it has no object store, or runs a release without the backup of records")

// cut is the coordinator's side of one cut, and of the requests that follow it.
type cut struct {
	env   *Env
	local *Agent
	id    uint64
	// brokers lists the unfenced brokers that have carried out every request so far.
	brokers []int32
	// dropped is set if a broker has been removed from that list.
	dropped bool

	takenMs int64
	// image is at least as new as the metadata of the brokers, unless err is set.
	image *meta.Image
	// samples holds each partition's report, provided that its leader epoch matches the one in cut.image. The
	// records up to these samples may be copied even if err is set.
	samples []plan.Sample
	// err says why the samples are not a consistent cut of all partitions. If lasting is set, taking another cut at
	// once would not help.
	err     error
	lasting bool
}

// takeCut runs the five steps of a cut. Commits of transactions wait for at most the given time.
func takeCut(t *task.T, env *Env, local *Agent, pause time.Duration) *cut {
	c := &cut{env: env, local: local, id: env.random(), image: env.Image()}
	for b := range c.image.Brokers() {
		if !b.Fenced {
			c.brokers = append(c.brokers, b.ID)
		}
	}
	c.eachPartition(func(topic *meta.Topic, index int32, p *meta.Partition) {
		if p.Leader == meta.NoLeader && c.err == nil {
			c.err = fmt.Errorf("%s-%d has no leader", topic.Name, index)
		}
	})
	c.broadcast(t, request{step: stepBegin})
	var commits []commit
	if c.lasting, c.takenMs = c.err != nil, t.UnixMilli(); !c.lasting {
		var committing []int64
		for _, r := range c.broadcast(t, request{step: stepPause, limitMs: pause.Milliseconds()}) {
			commits = append(commits, r.commits...)
		}
		for _, x := range commits {
			if x.topic == meta.OffsetsTopic {
				committing = append(committing, x.producerID)
			}
		}
		c.broadcast(t, request{step: stepOffsets, committing: committing})
	}
	c.broadcast(t, request{step: stepSample})
	c.collect(t, c.broadcast(t, request{step: stepResume}), commits)
	return c
}

// collect fills c.samples from the brokers' responses, and adds the transactions that are being committed. It
// sets c.err unless each partition was reported by the broker that led it throughout the cut.
func (c *cut) collect(t *task.T, responses []response, commits []commit) {
	until := t.Now().Add(stepTimeout)
	for _, r := range responses {
		for c.env.Image().Offset < r.metadataOffset {
			if t.Now() >= until || !t.Sleep(t.Now().Add(5*time.Millisecond)) {
				c.err = cmp.Or(c.err, errors.New("this broker's metadata lags behind that of the others"))
				break
			}
		}
	}
	c.image = c.env.Image()
	reported := map[plan.Key]*plan.Sample{}
	for _, r := range responses {
		for i := range r.samples {
			s := &r.samples[i]
			if p := c.image.TopicByID(s.Topic).Partition(s.Partition); p != nil && p.LeaderEpoch == s.LeaderEpoch {
				reported[s.Key] = s
			}
		}
	}
	for _, x := range commits {
		if topic := c.image.Topic(x.topic); topic != nil {
			if s := reported[plan.Key{Topic: topic.ID, Partition: x.partition}]; s != nil && s.Cut.Stable < s.Cut.Offset {
				s.Cut.Committing = append(s.Cut.Committing, x.producerID)
			}
		}
	}
	c.samples = make([]plan.Sample, 0, len(reported))
	c.eachPartition(func(topic *meta.Topic, index int32, p *meta.Partition) {
		if s := reported[plan.Key{Topic: topic.ID, Partition: index}]; s != nil {
			c.samples = append(c.samples, *s)
		} else if c.err == nil {
			c.err = fmt.Errorf("%s-%d is not ready on its leader, broker %d", topic.Name, index, p.Leader)
		}
	})
}

// eachPartition visits the partitions that the cut must include.
func (c *cut) eachPartition(visit func(topic *meta.Topic, index int32, p *meta.Partition)) {
	for topic := range c.image.Topics() {
		if !inCut(c.image, topic.Name) {
			continue
		}
		for i, p := range topic.Partitions {
			if p != nil {
				visit(topic, int32(i), p)
			}
		}
	}
}

// broadcast sends the same request to all brokers; see exchange.
func (c *cut) broadcast(t *task.T, req request) []response {
	return c.exchange(t, func(t *task.T, broker int32) (response, error) { return c.call(t, broker, req) })
}

// exchange calls fn for all brokers in parallel, and drops those for which it fails. The responses are in the
// order of the remaining c.brokers.
func (c *cut) exchange(t *task.T, fn func(t *task.T, broker int32) (response, error)) []response {
	responses, errs := make([]response, len(c.brokers)), slices.Repeat([]error{errOtherCut}, len(c.brokers))
	inParallel(t, len(c.brokers), clock.Never, func(t *task.T, i int) { responses[i], errs[i] = fn(t, c.brokers[i]) })
	for i, err := range slices.Backward(errs) {
		if err != nil {
			c.err, c.dropped = cmp.Or(c.err, fmt.Errorf("broker %d: %w", c.brokers[i], err)), true
			c.brokers, responses = slices.Delete(c.brokers, i, i+1), slices.Delete(responses, i, i+1)
		}
	}
	return responses
}

func (c *cut) call(t *task.T, broker int32, req request) (resp response, err error) {
	req.cut, req.coordinator = c.id, c.env.Self
	message, err := codec.Encode(req.fields)
	switch {
	case err != nil:
	case broker == c.env.Self:
		message = c.local.Serve(t, message)
	default:
		err = c.env.Peers.Do(t, broker, backuprpc.Request(c.env.Self, message), t.Now().Add(requestTimeout), func(r kmsg.Response) {
			message = slices.Clone(backuprpc.Message(&r.(*kmsg.ListOffsetsResponse).UnknownTags))
		})
	}
	if err != nil || len(message) == 0 {
		return resp, cmp.Or(err, errNoAgent)
	}
	if err = codec.Decode(message, resp.fields); err == nil && resp.refusal != "" {
		err = errors.New(resp.refusal)
	}
	return resp, err
}

// copyOn sends a request of stepCopy, and waits for its results for as long as the broker stays unfenced.
func (c *cut) copyOn(t *task.T, broker int32, req request) (resp response, err error) {
	if len(req.jobs) == 0 {
		return resp, nil
	}
	for resp, err = c.call(t, broker, req); err == nil && resp.pending; resp, err = c.call(t, broker, request{step: stepCopy}) {
		if b := c.env.Image().Broker(broker); b == nil || b.Fenced || t.Stopping() {
			return resp, errors.New("it was fenced during its uploads")
		}
	}
	if err == nil && len(resp.results) != len(req.jobs) {
		err = codec.ErrMalformed
	}
	return resp, err
}
