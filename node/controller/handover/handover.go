// Package handover has the controller's half of a planned leader change, and the report with which a leader answers it.
//
// A leader acknowledges a write with acks=1 before its followers have the record. If the controller elected one of
// them without warning, the records that the old leader had acknowledged in the meantime would be truncated. So every
// planned change begins with a hold (see partition.Leader.BeginHold): the leader acknowledges only what its followers
// have fetched, and waits until they also have its earlier records. From then on, any in-sync replica can take over.
//
// A leader begins the hold by itself if it knows what is coming: when its broker stops, and before it completes a
// reassignment that removes it. Otherwise the controller announces the change in the metadata log, which is its only
// way to reach a broker at once:
//
//	controller                               leader
//	    |-- meta.HandOverNotice ---------------->| begins the hold
//	    |                                        | waits up to CatchUpMax for its followers
//	    |<------------- heartbeat with a Report -|
//	    | decides again, and elects the successor
//
// The controller waits at most WaitMax, and not at all for a broker that sends no reports, such as Kafka. An election
// after a failure is never announced. See docs/decisions/0127-planned-leader-changes.md.
package handover

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/meta"
	"seedlog/node/tagged"
)

const (
	// CatchUpMax is how long a leader waits for its followers. It is also the longest that a follower which stays
	// behind delays writes. Only a stop may wait longer; see node/replica/hold.go.
	CatchUpMax = 2 * time.Second
	// WaitMax is how long the controller waits for the leaders. It leaves them time to report a slow follower.
	WaitMax = CatchUpMax + time.Second
)

// Report is a broker's answer to the notices that it has read. Each of its heartbeats has one. The encoding is:
//
//	notice (8) | count (varint) | for each broker that is behind: ID (4)
type Report struct {
	// Notice is the ID of the last notice for which the broker has finished waiting, or 0.
	Notice int64
	// Behind lists the followers that should not be elected after the broker's last wait, whatever began that wait.
	Behind []int32
	// Draining is not sent. It means that a stopping broker must not ask for its controlled shutdown in this heartbeat.
	Draining bool
	// Losing is not sent either. It means that the followers in Behind may lack acknowledged records of a stopping broker.
	Losing bool
}

// Attach adds the report to a heartbeat.
func (r Report) Attach(req *kmsg.BrokerHeartbeatRequest) {
	b := kbin.AppendCompactArrayLen(kbin.AppendInt64(nil, r.Notice), len(r.Behind))
	for _, id := range r.Behind {
		b = kbin.AppendInt32(b, id)
	}
	tagged.HandOverReport.Set(&req.UnknownTags, b)
}

// DecodeReport returns a heartbeat's report. ok is false if the report is missing or malformed.
func DecodeReport(req *kmsg.BrokerHeartbeatRequest) (r Report, ok bool) {
	b := kbin.Reader{Src: tagged.HandOverReport.Value(&req.UnknownTags)}
	r.Notice = b.Int64()
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		r.Behind = append(r.Behind, b.Int32())
	}
	if !b.Ok() {
		return Report{}, false
	}
	return r, true
}

// Reports returns a broker's last report. listens is false if the broker would not answer a notice, because it is not
// active or runs Kafka.
type Reports func(broker int32) (r Report, listens bool)

// Wait follows one decision of the controller, from its first attempt until its leaders are ready.
type Wait struct {
	// Limit is how long the decision may be delayed in all.
	Limit time.Duration

	until clock.Instant
	// leaders has the partitions whose leader the decision changes, each with the leader that it had at the last
	// attempt. It is nil until something has been announced.
	leaders map[partitionKey]int32
	// notices has the ID of the last notice for each broker.
	notices map[int32]int64
}

type partitionKey struct {
	topic meta.UUID
	index int32
}

// Announce takes the records of a decision, and returns the notices that must be appended in their place. The caller
// then decides again once the Wait is Over. If the result is empty, the records may be appended now.
func (w *Wait) Announce(image *meta.Image, records []meta.Record, reports Reports, now clock.Instant) (notices []meta.Record) {
	if w.leaders != nil && now >= w.until {
		return nil
	}

	// Each notice is appended before the next is made, so the next offset serves as an ID that only rises.
	id := image.Offset + 1
	leaders := map[partitionKey]int32{}
	asked := map[int32]int64{}
	for _, r := range records {
		change, ok := r.Body.(*meta.PartitionChangeRecord)
		if !ok || change.Leader < 0 {
			continue
		}
		key := partitionKey{change.TopicID, change.PartitionID}
		leader := image.Partition(change.TopicID, change.PartitionID).Leader
		leaders[key] = leader

		_, listens := reports(leader)
		told, announced := w.leaders[key]
		prepared := announced && told == leader
		if listens && !prepared && leader != change.Leader {
			notice := meta.HandOverNotice{ID: id, Leader: leader, TopicID: key.topic, PartitionID: key.index}
			notices = append(notices, meta.Record{Body: &meta.NoOpRecord{HandOver: notice}})
			asked[leader] = id
		}
	}
	if len(notices) == 0 {
		return nil
	}

	if w.leaders == nil {
		w.until = now.Add(w.Limit)
	}
	w.leaders = leaders
	w.notices = asked
	return notices
}

// Over reports whether every leader has answered its notice or can no longer do so, or the time is up.
func (w *Wait) Over(reports Reports, now clock.Instant) bool {
	for broker, id := range w.notices { //order: any that has not answered
		if r, listens := reports(broker); listens && r.Notice < id {
			return now >= w.until
		}
	}
	return true
}

// Deadline returns when the Wait is over at the latest.
func (w *Wait) Deadline() clock.Instant { return w.until }

// Admits reports whether the decision may change a partition's leader. A later attempt keeps to the partitions of the
// first. While a restarted broker catches up, each attempt would otherwise find more partitions to announce. A nil Wait
// admits all.
func (w *Wait) Admits(topic meta.UUID, index int32) bool {
	if w == nil || w.leaders == nil {
		return true
	}
	_, ok := w.leaders[partitionKey{topic, index}]
	return ok
}

// Answered reports whether a broker's report is its answer to this Wait, and not to an earlier one.
func (w *Wait) Answered(broker int32, r Report) bool {
	return w.notices[broker] > 0 && r.Notice >= w.notices[broker]
}

// Missed reports whether the time is up, and a partition's leader, whose last report is r, has answered no notice for it.
func (w *Wait) Missed(topic meta.UUID, index, leader int32, r Report, now clock.Instant) bool {
	unprepared := w.leaders[partitionKey{topic, index}] != leader || r.Notice < w.notices[leader]
	return w.leaders != nil && now >= w.until && unprepared
}
