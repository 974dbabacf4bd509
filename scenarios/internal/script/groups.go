package script

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// CallCoordinator sends a request to the group coordinator, and retries while it is unavailable or loading.
func (s *Script) CallCoordinator(t *task.T, p *client.Plain, req kmsg.Request, code func(kmsg.Response) int16) kmsg.Response {
	for range 100 {
		resp, err := p.Call(t, req)
		if !s.NoError(err, kmsg.NameForKey(req.Key())) {
			return nil
		}
		switch kerr.ErrorForCode(code(resp)) {
		case kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator:
			t.Sleep(t.Now().Add(100 * time.Millisecond))
		default:
			return resp
		}
	}
	s.Must(false, checker.Liveness, "no group coordinator")
	return nil
}

// FindCoordinator looks up the coordinator of group "g". As a side effect, the broker creates
// __consumer_offsets.
func (s *Script) FindCoordinator(t *task.T, p *client.Plain) bool {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorKey = 3, "g"
	return s.CallCoordinator(t, p, find, func(r kmsg.Response) int16 { return r.(*kmsg.FindCoordinatorResponse).ErrorCode }) != nil
}

// CommitOffset commits an offset for partition 0 of topic "t" as the given member of group "g", and returns
// the error code.
func (s *Script) CommitOffset(t *task.T, p *client.Plain, member string, generation int32, offset int64) int16 {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.MemberID, req.Generation = 7, "g", member, generation
	part := kmsg.NewOffsetCommitRequestTopicPartition()
	part.Offset, part.LeaderEpoch = offset, -1
	rt := kmsg.NewOffsetCommitRequestTopic()
	rt.Topic = "t"
	rt.Partitions = append(rt.Partitions, part)
	req.Topics = append(req.Topics, rt)
	resp, err := p.Call(t, req)
	if !s.NoError(err, "commit") {
		return -1
	}
	return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}
