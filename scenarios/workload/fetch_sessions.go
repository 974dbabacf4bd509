package workload

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// fetchSessions checks that an incremental fetch session reports the same state as a full fetch (I29). During
// the faults, one client per broker keeps a session that fetches from the log end of every partition, so that
// the broker treats those partitions as idle. After the faults have healed, what the session has reported must
// equal the result of a fetch without a session.
type fetchSessions struct {
	sessions []*watchedSession
}

// sessionAgreesWithin is how long the check waits for a fetch session and a full fetch to agree. They can
// differ for a while, because a partition can change between the two requests.
const sessionAgreesWithin = 2 * time.Minute

func (*fetchSessions) Configure(*harness.Run) {}

func (w *fetchSessions) Setup(r *harness.Run, c *Clients) {
	rng := r.Rand("fetch sessions")
	if !r.Profile.Draws(rng, harness.FetchSessions, 3) {
		return
	}
	for _, server := range r.BrokerNodes {
		s := &watchedSession{link: &client.Link{Addr: server.Addr()}, version: int16(7 + rng.IntN(12)), isolation: int8(rng.IntN(2))}
		for _, topic := range r.Topics {
			for index := range topic.Partitions {
				s.parts = append(s.parts, watchedPartition{topic: topic, index: index})
			}
		}
		w.sessions = append(w.sessions, s)
		pace := harness.LogUniform(rng, 100*time.Millisecond, 2*time.Second)
		e, group := r.Env(5 * time.Second)
		c.Add(group, fmt.Sprintf("session-watcher v%d", s.version), func(t *task.T) {
			defer s.link.Close()
			for polls := 0; polls < 100 && !e.Enough() && t.Sleep(t.Now().Add(pace)); polls++ {
				s.poll(t, &e)
			}
		})
	}
}

func (w *fetchSessions) Check(r *harness.Run) {
	for _, s := range w.sessions {
		r.Do("session-check", 2*sessionAgreesWithin, func(t *task.T, e *client.Env) {
			defer s.link.Close()
			for until := t.Now().Add(sessionAgreesWithin); s.poll(t, e); t.Sleep(t.Now().Add(time.Second)) {
				difference := s.compare(t)
				if difference == "" {
					e.Rec.Count(checker.FetchSessions, 1)
					return
				}
				if t.Now() >= until {
					e.Rec.Failf(checker.FetchesComplete, s.link.Addr, "%s", difference)
					return
				}
			}
		})
	}
}

// watchedSession is a client's copy of a fetch session.
type watchedSession struct {
	version   int16
	isolation int8
	link      *client.Link
	id, epoch int32
	parts     []watchedPartition
}

type watchedPartition struct {
	topic        *client.Topic
	index        int32
	offset, sent int64 // the next fetch offset, and the one last sent in the session
	reported     fetchState
}

// fetchState is what a response says about a partition.
type fetchState struct {
	Code                    int16
	HighWatermark, LogStart int64
	Records                 bool
}

func stateOf(p *kmsg.FetchResponseTopicPartition) fetchState {
	return fetchState{p.ErrorCode, p.HighWatermark, p.LogStartOffset, len(p.RecordBatches) > 0}
}

// poll sends the session's next request and reports whether it succeeded.
func (s *watchedSession) poll(t *task.T, e *client.Env) bool {
	s.link.Env = e // the final check continues the session as another client
	req := s.request(s.id, s.epoch)
	for i := range s.parts {
		p := &s.parts[i]
		if s.epoch == 0 || p.offset != p.sent {
			p.sent = p.offset
			p.addTo(req)
		}
		p.reported.Records = false
	}
	id, ok := s.call(t, req, func(p *watchedPartition, got *kmsg.FetchResponseTopicPartition) {
		switch {
		case got.ErrorCode == kerr.OffsetOutOfRange.Code:
			p.offset = s.latest(t, p)
		case got.ErrorCode == 0 && s.isolation == 1:
			p.offset = got.LastStableOffset
		case got.ErrorCode == 0:
			p.offset = got.HighWatermark
		}
		p.reported = stateOf(got)
	})
	s.id, s.epoch = id, s.epoch+1
	if id == 0 {
		s.epoch = 0
	}
	return ok
}

// latest returns the partition's latest offset from ListOffsets, or 0 if the session's broker is not its
// leader.
func (s *watchedSession) latest(t *task.T, p *watchedPartition) int64 {
	if resp, ok := s.link.Ask(t, wire.ListOffsets(1, p.topic.Name, p.index, -1)); ok {
		return max(resp.Topics[0].Partitions[0].Offset, 0)
	}
	return 0
}

// compare sends a Fetch without a session and compares the result with what the session has reported. It
// returns a description of one difference, or "".
func (s *watchedSession) compare(t *task.T) (difference string) {
	req := s.request(0, -1)
	for i := range s.parts {
		s.parts[i].addTo(req)
	}
	s.call(t, req, func(p *watchedPartition, got *kmsg.FetchResponseTopicPartition) {
		if full := stateOf(got); full != p.reported {
			difference = fmt.Sprintf("%s-%d at offset %d: the session reported %+v, a full fetch %+v", p.topic.Name, p.index, p.sent, p.reported, full)
		}
	})
	return difference
}

func (s *watchedSession) request(id, epoch int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = s.version
	req.IsolationLevel = s.isolation
	req.SessionID = id
	req.SessionEpoch = epoch
	return req
}

func (p *watchedPartition) addTo(req *kmsg.FetchRequest) {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition = p.index
	part.FetchOffset = p.sent
	part.PartitionMaxBytes = 100
	req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: p.topic.Name, TopicID: p.topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}})
}

// call sends a Fetch and passes each partition of the response to visit(). It returns the session ID, or ok =
// false if the connection failed or the response has a top-level error.
func (s *watchedSession) call(t *task.T, req *kmsg.FetchRequest, visit func(*watchedPartition, *kmsg.FetchResponseTopicPartition)) (id int32, ok bool) {
	resp, ok := s.link.Ask(t, req)
	if !ok || resp.ErrorCode != 0 {
		return 0, false
	}
	for _, topic := range resp.Topics {
		for _, got := range topic.Partitions {
			for i := range s.parts {
				if p := &s.parts[i]; p.index == got.Partition && (p.topic.Name == topic.Topic || (s.version >= 13 && p.topic.ID == topic.TopicID)) {
					visit(p, &got)
				}
			}
		}
	}
	return resp.SessionID, true
}
