package replica

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchSession is a follower's side of an incremental fetch session (KIP-227): requests name
// only what changed since the one before. It is one task's own.
//
//	epoch 0   a full request, which asks for a session (and ends the one of id)
//	epoch n   the next request of session id
type fetchSession struct {
	id, epoch int32
	told      map[Key]toldPart // what the leader knows of
}

// toldPart is what the leader was told of a partition last.
type toldPart struct {
	position
	leaderEpoch int32
	maxBytes    int32
}

// reset begins anew: the next request is full.
func (s *fetchSession) reset() {
	s.epoch = 0
	clear(s.told)
}

// answered takes over the id that a request was answered with; 0 is no session.
func (s *fetchSession) answered(id int32) {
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

// begin starts a request that names no partition.
func (s *fetchSession) begin(req *kmsg.FetchRequest) {
	if s.told == nil {
		s.told = map[Key]toldPart{}
	}
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	req.Topics, req.ForgottenTopics = req.Topics[:0], req.ForgottenTopics[:0]
}

// include adds a partition to the request, unless the leader's session already has these values.
func (s *fetchSession) include(req *kmsg.FetchRequest, k Key, part toldPart) {
	if before, known := s.told[k]; known && part == before {
		return
	}
	s.told[k] = part
	if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != k.Topic {
		topic := kmsg.NewFetchRequestTopic()
		topic.TopicID = k.Topic
		req.Topics = append(req.Topics, topic)
	}
	topic := &req.Topics[len(req.Topics)-1]
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch = k.Partition, part.leaderEpoch
	p.FetchOffset, p.LastFetchedEpoch, p.LogStartOffset = part.offset, part.lastEpoch, part.logStart
	p.PartitionMaxBytes = part.maxBytes
	topic.Partitions = append(topic.Partitions, p)
}

// exclude has the request remove a partition from the leader's session, if it is there.
func (s *fetchSession) exclude(req *kmsg.FetchRequest, k Key) {
	if _, known := s.told[k]; !known {
		return
	}
	delete(s.told, k)
	if n := len(req.ForgottenTopics); n == 0 || req.ForgottenTopics[n-1].TopicID != k.Topic {
		topic := kmsg.NewFetchRequestForgottenTopic()
		topic.TopicID = k.Topic
		req.ForgottenTopics = append(req.ForgottenTopics, topic)
	}
	topic := &req.ForgottenTopics[len(req.ForgottenTopics)-1]
	topic.Partitions = append(topic.Partitions, k.Partition)
}
