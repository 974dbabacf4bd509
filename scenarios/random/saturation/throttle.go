package saturation

// This file has the step of the scenario "degraded" in which a broker gets new replicas under a throttle.

import (
	"slices"
	"strconv"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/harness"
)

const (
	// copyRate is the throttle, in bytes a second.
	copyRate = recordBytes
	// copyRecords is how many records each partition has before the copy. Together they are far more than the throttle admits.
	copyRecords = 32
	// throttlePeriod is the time over which Kafka's throttles measure their rate. A broker may copy all of its bytes at once.
	throttlePeriod = 10 * time.Second
)

// copyThrottled adds the same broker to all partitions, which have one leader. Whatever its number of cores, that broker may
// exceed the throttle by one response in each period, as a Kafka broker with the default of one fetcher does.
func (o *operator) copyThrottled() bool {
	for _, f := range o.load.flows {
		for p := o.load.partitions[f.String()]; p.highWatermark < copyRecords; {
			if !o.Pause(sampleInterval, sampleInterval) {
				return false
			}
		}
		f.quiet = true
	}

	replicas := o.anyPartition().Replicas
	spare := slices.IndexFunc(o.Run.BrokerNodes, func(s *harness.Server) bool { return !slices.Contains(replicas, s.ID) })
	target := o.Run.BrokerNodes[spare]
	throttle := o.DrawThrottle()
	if !throttle(new(strconv.Itoa(copyRate))) || !o.Pause(hearsay, hearsay) {
		return false
	}

	o.load.throttled = true
	defer func() { o.load.throttled = false }()
	began := o.load.now()
	for _, p := range o.Run.Cluster.Partitions() {
		if !o.StartReassignment(p, append(slices.Clone(replicas), target.ID)) {
			return false
		}
	}
	obeyed := o.sampleFor(2*throttlePeriod+reaction, func() bool { return o.checkCopied(target, o.load.now()-began) })
	return throttle(nil) && obeyed
}

// checkCopied requires that the broker has neither exceeded the throttle, nor left most of it unused.
func (o *operator) checkCopied(target *harness.Server, elapsed time.Duration) bool {
	// A replica that has caught up is no longer throttled, so only the records from before the copy count.
	copied := int64(0)
	for _, f := range o.load.flows {
		records := o.load.partitions[f.String()].ago(0).ends[target.ID]
		copied += min(records, copyRecords) * int64(len(padding))
	}

	periods := int64(elapsed / throttlePeriod)
	perPeriod := copyRate * int64(throttlePeriod/time.Second)
	least := periods * perPeriod / 2
	firstBatches := int64(len(o.load.flows)) * recordBytes // a follower's throttle begins with a replica's first response
	most := (periods+1)*(perPeriod+o.load.window()) + firstBatches
	if copied < least || copied > most {
		o.Rec.Failf(checker.ReassignmentsWork, target.Name, "has copied %d bytes in %v, and its throttle allows %d to %d", copied, elapsed, least, most)
		return false
	}
	return true
}
