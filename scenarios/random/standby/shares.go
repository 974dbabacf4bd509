package standby

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/meta"
	"seedlog/scenarios/client/wire"
)

// shareGroup is a share group of the source.
const shareGroup = "workers"

// shareMove is a request to set the share group's start offset in the first partition of a source topic.
type shareMove struct {
	topic  string
	offset int64
	// confirmed is set if the request has succeeded. Any other request may take effect after later ones.
	confirmed bool
}

type shareMoves []shareMove

// movedBack reports whether the source's share group may have moved back, from at least the offset "from" to at most the
// offset "to". Only then can the standby be ahead, because the group has no members there.
func (moves shareMoves) movedBack(topic string, from, to int64) bool {
	ahead := slices.IndexFunc(moves, func(m shareMove) bool { return m.topic == topic && m.offset >= from })
	if ahead < 0 {
		return false
	}

	for i, m := range moves {
		mayFollow := i > ahead || !m.confirmed
		if mayFollow && m.topic == topic && m.offset <= to {
			return true
		}
	}
	return false
}

// explainSkip reports whether a promotion's text names offsets over which the share group has moved back.
func (moves shareMoves) explainSkip(topic, text string) bool {
	var first, last int64
	_, err := fmt.Sscanf(text, `group "`+shareGroup+`" may have skipped offsets %d to %d of partition 0:`, &first, &last)
	return err == nil && moves.movedBack(topic, last+1, first)
}

// coordinate sends a request to the share group's coordinator, and returns nil unless it succeeds.
func (c *session) coordinate(req kmsg.Request) kmsg.Response {
	addr := wire.Coordinator(c.call(c.anyServer(), wire.FindCoordinator(3, 0, shareGroup)))
	if resp := c.Once(c.t, addr, req); succeeded(resp) {
		return resp
	}
	return nil
}

// moveShareGroup moves the share group's start offsets in both directions, until the source's clients must stop.
func (s *Scenario) moveShareGroup(c *session) {
	for c.sleep(200*time.Millisecond, 2*time.Second) && !c.Enough() && !s.leaving {
		topic := c.topic(c.Pick(s.topics...))
		if start, end := c.bounds(topic, 0); 0 <= start && start <= end && !s.leaving {
			before := s.shareInDoubt
			s.shareInDoubt = true

			// The move is recorded first, because a request that seems to fail may still take effect.
			offset := start + c.Rand.Int64N(end-start+1)
			s.shareMoves = append(s.shareMoves, shareMove{topic: topic.Name, offset: offset})
			if c.coordinate(&kmsg.AlterShareGroupOffsetsRequest{GroupID: shareGroup, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
				Topic: topic.Name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}},
			}}}) != nil && !s.leaving {
				s.shareInDoubt = before
				s.shareMoves[len(s.shareMoves)-1].confirmed = true
			}
		}
	}
}

func (c *session) shareStart(topic string) (offset int64, ok bool) {
	resp := c.coordinate(&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: shareGroup, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: []int32{0}}},
	}}})
	if resp == nil {
		return 0, false
	}
	return resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics[0].Partitions[0].StartOffset, true
}

// shareDifference compares the share group's start offset in both clusters. Only a broker that knows an offset to be a copy
// moves it back, so the standby's may be higher, provided that a promotion says so.
func (s *Scenario) shareDifference(c *session, topic *meta.Topic, promoted bool) string {
	if !s.queue || (promoted && s.shareInDoubt && c.excuseOffset(checker.AbandonedRequest)) {
		return ""
	}
	want, inSource := c.at(s.source).shareStart(topic.Name)
	got, inStandby := c.shareStart(topic.Name)
	named := slices.ContainsFunc(s.operator.notes, func(text string) bool { return strings.Contains(text, shareGroup+`" is further`) })
	mayBeAhead := !promoted || named
	if inSource && inStandby && (got == want || (got > want && mayBeAhead && c.excuseOffset(checker.StandbyGroupAhead))) {
		return ""
	}
	return fmt.Sprintf("share group %s starts at offset %d of %s, but at %d in the source", shareGroup, got, topic.Name, want)
}

// excuseOffset counts a group offset that an exemption excuses. It always returns true.
func (c *session) excuseOffset(e checker.Exemption) bool {
	c.site.Count(checker.MirroredOffsets, 1)
	return c.site.Excuse(checker.MirroredOffsets, e)
}
