package group

// Consumer groups (KIP-848). Package consumer decides; this file proposes its records and keeps the
// members' timers.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/internal/acl"
	"seedlog/node/internal/consumer"
	"seedlog/node/meta"
)

// ConsumerHeartbeat is a ConsumerGroupHeartbeat of a client at a host.
type ConsumerHeartbeat struct {
	Ticket     Ticket
	ClientID   string
	ClientHost string
	Caller     acl.Subject
	Req        *kmsg.ConsumerGroupHeartbeatRequest
}

// ConsumerDescribe asks for one consumer group. It is answered with a
// kmsg.ConsumerGroupDescribeResponseGroup.
type ConsumerDescribe struct {
	Ticket Ticket
	Group  string
}

func (ConsumerHeartbeat) isCommand() {}
func (ConsumerDescribe) isCommand()  {}

// removalRetryMs is the pause before a removal that the log refused is tried again.
const removalRetryMs = 500

// consumerGroup returns the consumer group with this id, or nil.
func (s *Shard) consumerGroup(id string) *consumer.Group {
	if g := s.groups[id]; g != nil {
		return g.consumer
	}
	return nil
}

func (s *Shard) image() *meta.Image {
	if s.cfg.Metadata == nil {
		return meta.Empty()
	}
	return s.cfg.Metadata
}

func (s *Shard) consumerEnv(id string) consumer.Env {
	image := s.image()
	return consumer.Env{Image: image, Settings: s.cfg.Consumer.With(image.Config(meta.GroupResource, id)), NowMs: s.now.UnixMs}
}

func (s *Shard) noConsumerGroup(id string) *consumer.Error {
	if s.groups[id] != nil {
		return consumer.Errorf(kerr.GroupIDNotFound, "Group %s is not a consumer group.", id)
	}
	return consumer.Errorf(kerr.GroupIDNotFound, "Group %s not found.", id)
}

func (s *Shard) consumerHeartbeat(c ConsumerHeartbeat) {
	req, id := c.Req, c.Req.MemberID
	fail := func(err *consumer.Error) {
		r := &kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, ErrorCode: err.Code}
		if err.Message != "" {
			r.ErrorMessage = &err.Message
		}
		s.reply(c.Ticket, r)
	}
	if err := consumer.CheckHeartbeat(req, s.cfg.Consumer); err != nil {
		fail(err)
		return
	}
	if s.consumerGroup(req.Group) == nil && req.MemberEpoch != consumer.EpochJoin {
		fail(s.noConsumerGroup(req.Group))
		return
	}
	if id == "" {
		id = s.uuid()
	}
	var resp *kmsg.ConsumerGroupHeartbeatResponse
	s.changeConsumerGroup(req.Group, consumerStep{
		member: id, reason: "left",
		decide: func(ch *consumer.Change) (err *consumer.Error) {
			resp, err = ch.Heartbeat(id, consumer.Client{ID: c.ClientID, Host: c.ClientHost, Subject: c.Caller}, req)
			return err
		},
		done:   func() { s.reply(c.Ticket, resp) },
		failed: fail,
	})
}

// consumerStep is one decision about a consumer group. Either done or failed is called.
type consumerStep struct {
	member string // whose session the step renews, if anyone's
	reason string // why the step removes members, if it does
	decide func(*consumer.Change) *consumer.Error
	done   func()
	failed func(*consumer.Error)
}

// changeConsumerGroup proposes the records of a step. It creates the group, upgrades it from a
// classic group and downgrades it to one as needed, all in the same batch.
func (s *Shard) changeConsumerGroup(id string, step consumerStep) {
	old, cg := s.groups[id], s.consumerGroup(id)
	created := cg == nil
	if created {
		cg = consumer.New(id)
	}
	joins := step.member != "" && cg.Member(step.member) == nil
	ch := cg.Begin(s.consumerEnv(id))
	var err *consumer.Error
	if created {
		err = s.createConsumerGroup(ch, old)
	}
	if err == nil {
		err = step.decide(ch)
	}
	classic := s.downgraded(ch)
	changes, growth := ch.End()
	if err == nil && step.member != "" && !s.hasRoom(id, growth, joins) {
		err = consumer.Errorf(kerr.GroupMaxSizeReached, "The groups of this coordinator have reached %s (%d).", memorySetting, s.cfg.MemoryMaxBytes)
	}
	if err != nil {
		step.failed(err)
		return
	}
	st := stage{records: consumerRecords(id, changes)}
	st.applied = func() {
		for _, member := range ch.Removed {
			s.cancelDeadlines(id, member)
			s.emit(MemberRemoved{id, member, step.reason})
		}
		if ch.Assignor != "" {
			s.emitAssigned(id, ch.Assignor)
		}
		if ch.Revoked {
			s.cancelDeadline(TimerKey{TimerJoin, id, step.member})
		}
		s.renew(id, step.member)
		step.done()
	}
	st.refused = func(code int16) {
		s.renew(id, step.member)
		step.failed(&consumer.Error{Code: code})
	}
	switch {
	case len(changes) == 0:
		st.applied()
	case created && old != nil:
		s.proposeUpgrade(old, st)
	case classic != nil:
		s.proposeDowngrade(old, classic, st)
	default:
		s.propose(st)
	}
}

func (s *Shard) emitAssigned(id, assignor string) {
	if cg := s.consumerGroup(id); cg != nil {
		s.emit(Rebalanced{id, cg.Epoch(), cg.Size(), assignor})
	}
}

func consumerRecords(id string, changes []consumer.Record) (records []Record) {
	for _, r := range changes {
		records = append(records, Record{r.Key.Encode(id), r.Value})
	}
	return records
}

func (s *Shard) replayConsumer(key, value []byte) error {
	id, k, err := consumer.ParseKey(key)
	if err != nil {
		return fmt.Errorf("%w: consumer group key: %w", ErrRecord, err)
	}
	g := s.group(id)
	if g.consumer == nil {
		g.consumer = consumer.New(id)
	}
	err = g.consumer.Replay(k, value)
	if !g.consumer.Exists() {
		g.consumer = nil
	}
	s.dropUnused(g)
	if err != nil {
		return fmt.Errorf("%w: consumer group record of type %d: %w", ErrRecord, k.Type, err)
	}
	return nil
}

// consumerMember returns a member of a consumer group, or nil.
func (s *Shard) consumerMember(group, id string) *consumer.Subscription {
	if cg := s.consumerGroup(group); cg != nil {
		return cg.Member(id)
	}
	return nil
}

// renew starts a new session for a member, if it exists, and times its revocation.
func (s *Shard) renew(group, id string) {
	m := s.consumerMember(group, id)
	if m == nil {
		return
	}
	if m.IsClassic() {
		s.setDeadline(TimerKey{TimerSession, group, id}, m.ClassicMemberMetadata.SessionTimeoutMs)
		return
	}
	s.setDeadline(TimerKey{TimerSession, group, id}, s.consumerEnv(group).Settings.SessionTimeoutMs)
	if k := (TimerKey{TimerJoin, group, id}); s.consumerGroup(group).Revoking(id) {
		s.await(k)
	} else {
		s.cancelDeadline(k)
	}
}

// await gives a member its rebalance timeout for its next step, unless that is running already.
func (s *Shard) await(k TimerKey) {
	_, running := s.deadlines[k]
	if m := s.consumerMember(k.Group, k.Member); m != nil && !running {
		s.setDeadline(k, m.RebalanceTimeoutMs)
	}
}

func (s *Shard) setDeadline(k TimerKey, ms int32) {
	s.deadlines[k] = s.after(int64(max(ms, 0)))
	s.setTimer(k, s.deadlines[k])
}

func (s *Shard) cancelDeadline(k TimerKey) {
	if _, ok := s.deadlines[k]; ok {
		delete(s.deadlines, k)
		s.setTimer(k, clock.Never)
	}
}

func (s *Shard) cancelDeadlines(group, id string) {
	for _, kind := range []TimerKind{TimerSession, TimerJoin, TimerSync} {
		s.cancelDeadline(TimerKey{kind, group, id})
	}
}

// expireConsumer removes a member that missed a deadline.
func (s *Shard) expireConsumer(k TimerKey) {
	if at, ok := s.deadlines[k]; !ok || at > s.now.Mono {
		return
	}
	reason := "rebalance timed out"
	if k.Kind == TimerSession {
		reason = "session timed out"
	}
	s.changeConsumerGroup(k.Group, consumerStep{
		reason: reason,
		decide: func(ch *consumer.Change) *consumer.Error {
			ch.Remove(k.Member)
			return nil
		},
		done:   func() {},
		failed: func(*consumer.Error) { s.setDeadline(k, removalRetryMs) },
	})
}

func (s *Shard) consumerDescribe(c ConsumerDescribe) {
	if cg := s.consumerGroup(c.Group); cg != nil {
		s.reply(c.Ticket, cg.Describe(s.consumerEnv(c.Group)))
		return
	}
	d, err := kmsg.NewConsumerGroupDescribeResponseGroup(), s.noConsumerGroup(c.Group)
	d.Group, d.ErrorCode, d.ErrorMessage = c.Group, err.Code, &err.Message
	s.reply(c.Ticket, d)
}
