package operator

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/config"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// CordonDirectory returns a procedure that permanently cordons one of a broker's log directories, and then
// creates a few topics on that broker. Their replicas must be placed in another directory, and moves into the
// cordoned one must be refused (R14).
func CordonDirectory(s *harness.Server, dir string) Procedure {
	topics := 0
	return Procedure{Name: "directory-cordon", Follow: func(o *Operator) bool {
		topics++
		if topics > 3 {
			return false
		}
		topic := fmt.Sprint("beside-cordon-", topics)
		boots := s.Boots
		cordoned := o.retry(func() bool {
			dirs := o.describeDirs(s, topic)
			if slices.ContainsFunc(dirs, func(d kmsg.DescribeLogDirsResponseDir) bool { return d.IsCordoned }) {
				return true
			}
			o.setBrokerConfig(s, strconv.Itoa(int(s.ID)), config.CordonedLogDirs, &dir)
			return false
		})
		return cordoned && o.retry(func() bool {
			o.call(wire.CreateAssigned(7, time.Second, topic, [][]int32{{s.ID}}))
			return o.checkCordon(s, dir, topic, boots)
		})
	}}
}

func (o *Operator) describeDirs(s *harness.Server, topic string) []kmsg.DescribeLogDirsResponseDir {
	req := &kmsg.DescribeLogDirsRequest{Version: 5, Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	if resp, ok := o.askAt(s, req); ok {
		return resp.Dirs
	}
	return nil
}

// checkCordon checks that a new replica is not in the cordoned directory. It returns false if it cannot tell
// yet. The check applies only if another directory was available when the replica was placed. That is certain
// if all directories are online now and the broker has not restarted, because an offline directory stays
// offline until a restart.
func (o *Operator) checkCordon(s *harness.Server, cordoned, topic string, boots int) bool {
	dirs := o.describeDirs(s, topic)
	at := slices.IndexFunc(dirs, func(d kmsg.DescribeLogDirsResponseDir) bool { return len(d.Topics) > 0 })
	if at < 0 || slices.ContainsFunc(dirs, func(d kmsg.DescribeLogDirsResponseDir) bool { return d.ErrorCode != 0 }) {
		return false
	}
	moved := accepted(o.callAt(s, wire.MoveReplica(2, topic, 0, cordoned)))
	o.Run.Count(checker.Placements, 1)
	switch {
	case s.Boots != boots:
		o.Run.Excuse(checker.Placements, checker.RestartDuringCordon)
	case dirs[at].Dir == cordoned:
		o.Rec.Failf(checker.CordonsObeyed, s.Where(cordoned), "is cordoned, but got the new replica %s-0", topic)
	case moved:
		o.Rec.Failf(checker.CordonsObeyed, s.Where(cordoned), "is cordoned, but a move of %s-0 to it was accepted", topic)
	}
	return true
}
