package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestGroupRequestsAreMeasuredBeforeTheyAreDecoded(t *testing.T) {
	join := func() kmsg.Request {
		q := kmsg.NewPtrJoinGroupRequest()
		q.Group = "g"
		q.MemberID = "m"
		q.InstanceID = new("i")
		q.Reason = new("r")
		for range 3 {
			p := kmsg.NewJoinGroupRequestProtocol()
			p.Name, p.Metadata = "range", []byte("metadata")
			q.Protocols = append(q.Protocols, p)
		}
		return q
	}
	sync := func() kmsg.Request {
		q := kmsg.NewPtrSyncGroupRequest()
		q.Group = "g"
		q.MemberID = "m"
		q.InstanceID = new("i")
		q.ProtocolType = new("consumer")
		for range 3 {
			a := kmsg.NewSyncGroupRequestGroupAssignment()
			a.MemberID, a.MemberAssignment = "m", []byte("assignment")
			q.GroupAssignment = append(q.GroupAssignment, a)
		}
		return q
	}
	commit := func() kmsg.Request {
		q := kmsg.NewPtrOffsetCommitRequest()
		q.Group = "g"
		q.MemberID = "m"
		q.InstanceID = new("i")
		topic := kmsg.NewOffsetCommitRequestTopic()
		topic.Topic, topic.TopicID = "orders", [16]byte{1}
		for range 2 {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Metadata = new("metadata")
			topic.Partitions = append(topic.Partitions, p)
		}
		q.Topics = append(q.Topics, topic)
		return q
	}
	for _, e := range []struct {
		sample  func() kmsg.Request
		measure func([]byte, int16) (int64, error)
		oldest  int16
	}{{commit, MeasureOffsetCommit, 2}, {join, MeasureJoinGroup, 0}, {sync, MeasureSyncGroup, 0}} {
		for version := e.oldest; version <= e.sample().MaxVersion(); version++ {
			req := e.sample()
			req.SetVersion(version)
			body := req.AppendTo(nil)
			want := 2*int64(len(body)) + 3*costElement
			if got, err := e.measure(body, version); got != want || err != nil {
				t.Errorf("%s %d: %d, %v, want %d", kmsg.NameForKey(req.Key()), version, got, err, want)
			}
			refusesPrefixes(t, body, func(b []byte) error { _, err := e.measure(b, version); return err })
			if !req.IsFlexible() {
				continue
			}
			// Replace the request's final, empty list of tagged fields with a list of one unknown tag (99) without a
			// value.
			tagged := append(body[:len(body)-1:len(body)-1], 1, 99, 0)
			if got, err := e.measure(tagged, version); got != want+4+costTag || err != nil {
				t.Errorf("%s %d with a tag: %d, %v, want %d", kmsg.NameForKey(req.Key()), version, got, err, want+4+costTag)
			}
		}
	}
}
