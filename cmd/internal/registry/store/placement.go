package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// confirmTimeout is how long a broker gets to say where the partition is. One that is silent is left out.
const confirmTimeout = time.Second

var (
	errNoTopic  = errors.New("the topic does not exist yet")
	errReplaced = errors.New("the partition has a new leader")
)

// placement is where the partition is, as one broker sees it.
type placement struct {
	cluster       string
	id            [16]byte
	leader, epoch int32
	replicas      []int32
}

func (at *placement) majority() int { return len(at.replicas)/2 + 1 }

func (p *partition) exists() bool { return p.current() != nil }

// current returns the newest known placement, or nil.
func (p *partition) current() *placement {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.known
}

// moveTo takes the placement of a recovered topic, which learn refuses.
func (p *partition) moveTo(at *placement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known = at
	p.stale = false
}

func (p *partition) gone() error {
	return refusef("the topic %s no longer exists: restore it", p.topic)
}

// leader returns the newest known placement. After a failure, it first asks the cluster again.
func (p *partition) leader(ctx context.Context) (*placement, error) {
	p.mu.Lock()
	at := p.known
	stale := p.stale
	p.mu.Unlock()
	if at == nil || stale {
		if err := p.locate(ctx, at); err != nil {
			return nil, p.explain(err)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stale = p.known.leader < 0
	if p.stale {
		return nil, kerr.LeaderNotAvailable
	}
	return p.known, nil
}

// locate asks the last replicas, or any broker, for the placement. A broker may lag, so only all brokers together can say that there is no topic.
func (p *partition) locate(ctx context.Context, last *placement) error {
	// A random broker may be the one that hangs.
	if last != nil && slices.Contains(p.ask(ctx, last.replicas, last.majority()), nil) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := p.metadataRequest().RequestWith(ctx, p.client)
	if err != nil {
		return err
	}
	if err = p.learn(resp); err != errNoTopic {
		return err
	}
	var brokers []int32
	for _, b := range resp.Brokers {
		brokers = append(brokers, b.NodeID)
	}
	results := p.ask(ctx, brokers, 1)
	switch {
	case slices.Contains(results, nil):
		return nil
	case len(results) == 0 || slices.ContainsFunc(results, func(err error) bool { return err != errNoTopic }):
		return errors.Join(errors.New("not all brokers say whether the topic exists"), errors.Join(results...))
	case p.exists():
		return p.gone()
	}
	return errNoTopic
}

// confirm fails if a replica knows a later leader than `at`. A write of that leader would have reached a
// majority of them, so any majority is enough.
func (p *partition) confirm(ctx context.Context, at *placement) error {
	for _, err := range p.ask(ctx, at.replicas, at.majority()) {
		if _, refused := errors.AsType[Refusal](err); refused {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known.epoch != at.epoch {
		return errReplaced
	}
	return nil
}

// ask learns the placement from several brokers at once, until enough of them have told it or all have failed. The other
// requests go on, because cancelling one would close its connection.
func (p *partition) ask(ctx context.Context, brokers []int32, enough int) (results []error) {
	answers := make(chan error, len(brokers))
	for _, id := range brokers {
		go func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmTimeout)
			defer cancel()
			resp, err := p.metadataRequest().RequestWith(ctx, p.client.Broker(int(id)))
			if err == nil {
				err = p.learn(resp)
			}
			answers <- err
		}()
	}
	for len(results) < len(brokers) && enough > 0 {
		err := <-answers
		results = append(results, err)
		if err == nil {
			enough--
		}
	}
	return results
}

func (p *partition) metadataRequest() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &p.topic}}}
}

// learn keeps the placement of a response, unless a later one is known.
func (p *partition) learn(resp *kmsg.MetadataResponse) error {
	if len(resp.Topics) != 1 {
		return errMalformed
	}
	topic := resp.Topics[0]
	switch {
	case topic.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return errNoTopic
	case topic.ErrorCode != 0:
		return kerr.ErrorForCode(topic.ErrorCode)
	case len(topic.Partitions) != 1:
		return refusef("the topic %s has %d partitions, and a registry needs exactly one", p.topic, len(topic.Partitions))
	}
	state := topic.Partitions[0]
	at := &placement{id: topic.TopicID, leader: state.Leader, epoch: state.LeaderEpoch, replicas: state.Replicas}
	if resp.ClusterID != nil {
		at.cluster = *resp.ClusterID
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known != nil && p.known.id != at.id {
		return p.lost("it was deleted and created again")
	}
	if p.known != nil && (p.known.cluster != at.cluster || at.epoch-p.known.epoch >= recoveryEpochGap) {
		return p.lost("the cluster was restored or recovered")
	}
	if p.known == nil || at.epoch > p.known.epoch || (at.epoch == p.known.epoch && at.leader >= 0) {
		p.known = at
	}
	return nil
}
