package replica

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchSession is a follower's side of an incremental fetch session (KIP-227), in which a request lists only
// the partitions that changed. It is not safe for concurrent use.
//
// With epoch 0, the next request is a full one, which closes the current session and opens a new one. With any
// other epoch, the request continues the session.
type fetchSession struct {
	id, epoch int32
	sent      map[Key]sessionPartition // the partitions in the leader's copy of the session
	pipelines bool                     // the leader has accepted an offer to pipeline
}

// sessionPartition holds the values that were last sent to the leader for a partition.
type sessionPartition struct {
	position
	leaderEpoch int32
	maxBytes    int32
	// highWatermark is sent only if hasReaders is set. It makes the leader respond as soon as its own is higher.
	hasReaders    bool
	highWatermark int64
}

// reset makes the next request a full one.
func (s *fetchSession) reset() {
	s.epoch = 0
	s.pipelines = false
	clear(s.sent)
}

// advance moves to the next epoch, given the session ID in a response. Zero means that the leader keeps no
// session.
func (s *fetchSession) advance(id int32) {
	switch {
	case id == 0:
		s.id = 0
		s.reset()
	case s.epoch == 1<<31-1:
		s.epoch = 1
	default:
		s.epoch++
	}
	s.id = id
}

var errSession = errors.New("the leader does not know the fetch session")

// errorOf returns the top-level error of a response.
func (s *fetchSession) errorOf(r *kmsg.FetchResponse) error {
	switch r.ErrorCode {
	case kerr.FetchSessionIDNotFound.Code:
		s.id = 0
		return errSession
	case kerr.InvalidFetchSessionEpoch.Code, kerr.FetchSessionTopicIDError.Code:
		return errSession
	}
	return kerr.ErrorForCode(r.ErrorCode)
}

// begin sets the session ID and epoch in req, and clears its partition lists.
func (s *fetchSession) begin(req *kmsg.FetchRequest) {
	if s.sent == nil {
		s.sent = map[Key]sessionPartition{}
	}
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	req.Topics = req.Topics[:0]
	req.ForgottenTopics = req.ForgottenTopics[:0]
}

// include adds a partition to the request, unless the leader's session already has these values.
func (s *fetchSession) include(req *kmsg.FetchRequest, k Key, part sessionPartition) {
	if before, known := s.sent[k]; known && part == before {
		return
	}
	s.sent[k] = part
	if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != k.Topic {
		topic := kmsg.NewFetchRequestTopic()
		topic.TopicID = k.Topic
		req.Topics = append(req.Topics, topic)
	}
	topic := &req.Topics[len(req.Topics)-1]
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = k.Partition
	p.CurrentLeaderEpoch = part.leaderEpoch
	p.FetchOffset = part.offset
	p.LastFetchedEpoch = part.lastEpoch
	p.LogStartOffset = part.logStart
	p.PartitionMaxBytes = part.maxBytes
	if part.hasReaders {
		p.HighWatermark = part.highWatermark
	}
	topic.Partitions = append(topic.Partitions, p)
}

// exclude has the request remove a partition from the leader's session, if it is there.
func (s *fetchSession) exclude(req *kmsg.FetchRequest, k Key) {
	if _, known := s.sent[k]; !known {
		return
	}
	delete(s.sent, k)
	if n := len(req.ForgottenTopics); n == 0 || req.ForgottenTopics[n-1].TopicID != k.Topic {
		topic := kmsg.NewFetchRequestForgottenTopic()
		topic.TopicID = k.Topic
		req.ForgottenTopics = append(req.ForgottenTopics, topic)
	}
	topic := &req.ForgottenTopics[len(req.ForgottenTopics)-1]
	topic.Partitions = append(topic.Partitions, k.Partition)
}
