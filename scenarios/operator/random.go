package operator

import (
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// This file has the operators who send random requests under load. Those may be rejected, but must never lose or change
// a record.

// repeat calls step the given number of times, with pauses of about pace, unless the faults end first.
func (o *Operator) repeat(times int, pace time.Duration, step func()) {
	for ; times > 0 && !o.Enough() && !o.T.Stopping(); times-- {
		o.sleep(time.Duration(o.Rand.Int64N(2 * int64(pace))))
		step()
	}
}

// repeatConnected is like repeat, but keeps a connection to one broker for as long as it works.
func (o *Operator) repeatConnected(times int, pace time.Duration, step func()) {
	defer o.hangUp()
	o.repeat(times, pace, func() {
		if o.conn == nil {
			o.conn = client.Open(o.T, &o.Env)
		}
		step()
	})
}

// count counts a request that got a response as a fault, and reports whether the broker accepted it.
func (o *Operator) count(what string, resp kmsg.Response) bool {
	if resp != nil {
		o.Run.CountFault(what, accepted(resp))
	}
	return accepted(resp)
}

// Meddle starts and cancels reassignments of the topics, elects preferred leaders, and changes settings, voters and feature
// levels. It leaves the last reassignments in progress, for the cluster to complete.
func (o *Operator) Meddle(topics []*client.Topic, times int, pace time.Duration) {
	c := o.Run.Cluster
	operations := []string{"reassign", "reassign", "cancel-reassignment", "elect", "alter-topic"}
	if len(c.Features) > 0 {
		operations = append(operations, "change-feature")
	}
	if c.Dynamic && c.Voting != harness.FixedVoters {
		operations = append(operations, slices.Repeat([]string{"change-voters"}, 4)...)
	}

	o.repeatConnected(times, pace, func() {
		topic := o.Pick(topics...)
		index := o.Rand.Int32N(topic.Partitions)
		switch o.Operation(operations...) {
		case "reassign":
			o.reassignAtRandom(topic, index)
		case "cancel-reassignment":
			o.cancelReassignment(topic, index)
		case "elect":
			o.electAtRandom(topic, index)
		case "change-feature":
			o.changeFeature(c.Features)
		case "alter-topic": // a setting that no check depends on
			value := strconv.Itoa(10 + o.Rand.IntN(100_000))
			o.count("config-change", o.call(wire.ChangeConfig(0, kmsg.ConfigResourceTypeTopic, topic.Name, "segment.ms", &value)))
		case "change-voters":
			o.changeVoters()
		}
	})
}

// reassignAtRandom moves a partition to random brokers, with the same replication factor, and sometimes cancels the
// move. It marks the partition as replicated in the history, which tells the checker that records acknowledged
// by the leader alone may be lost. A move makes that possible even with one replica: the old leader may
// acknowledge records before it learns that it was replaced.
func (o *Operator) reassignAtRandom(topic *client.Topic, index int32) {
	o.Rec.Replicate(o.Rec.Log(topic.Name, topic.ID, index), true)
	var target []int32
	for _, i := range o.Rand.Perm(len(o.Run.BrokerNodes))[:max(topic.Replication, 1)] {
		target = append(target, o.Run.BrokerNodes[i].ID)
	}
	if o.count("reassignment", o.call(wire.Reassign(o.RequestTimeout, topic.Name, target, index))) && !o.OneIn(2) {
		o.sleep(time.Millisecond << o.Rand.IntN(13)) // cancel at once, or while a new replica is still behind
		o.cancelReassignment(topic, index)
	}
}

func (o *Operator) cancelReassignment(topic *client.Topic, index int32) {
	o.count("reassignment-cancel", o.call(wire.Reassign(o.RequestTimeout, topic.Name, nil, index)))
}

func (o *Operator) electAtRandom(topic *client.Topic, index int32) {
	req := wire.Elect(o.Version(0, 2), o.RequestTimeout, 0, topic.Name, index)
	if o.OneIn(4) {
		req.Topics = nil // all topics
	}
	if resp, ok := o.ask(req); ok {
		o.Run.CountFault("preferred-election", resp.ErrorCode == 0)
	}
}

// changeVoters adds or removes one voter. If a voter's metadata directory was replaced, it removes that voter.
// Otherwise it adds a non-voter or, with [harness.ChangingVoters], may remove a healthy voter.
func (o *Operator) changeVoters() {
	q := o.describeQuorum()
	if q == nil {
		return
	}
	changing := o.Run.Cluster.Voting == harness.ChangingVoters
	var gone, come []quorumMember
	for _, m := range q.Observers {
		i := slices.IndexFunc(o.Run.Servers, func(s *harness.Server) bool { return s.ID == m.ReplicaID && (s.Voter || changing) })
		if i < 0 {
			continue
		}
		if id, ok := metadataDir(o.Run.Servers[i]); !ok || id != m.ReplicaDirectoryID {
			continue // the leader still lists this directory, but it has been replaced
		}
		if i := slices.IndexFunc(q.CurrentVoters, func(v quorumMember) bool { return v.ReplicaID == m.ReplicaID }); i >= 0 {
			gone = append(gone, q.CurrentVoters[i])
		} else {
			come = append(come, m)
		}
	}

	remove := func(m quorumMember) {
		o.count("voter-removal", o.requestVoterChange(&kmsg.RemoveRaftVoterRequest{VoterID: m.ReplicaID, VoterDirectoryID: m.ReplicaDirectoryID}))
	}
	switch {
	case len(gone) > 0:
		remove(o.Pick(gone...))
	case changing && len(q.CurrentVoters) > 1 && (len(come) == 0 || o.OneIn(2)):
		remove(o.Pick(q.CurrentVoters...))
	case len(come) > 0:
		m := o.Pick(come...)
		req := wire.AddVoter(o.RequestTimeout, m.ReplicaID, m.ReplicaDirectoryID, o.Run.Servers[m.ReplicaID-1].Name, 9093)
		req.Version = o.Version(0, 1)
		req.AckWhenCommitted = o.OneIn(2)
		o.count("voter-addition", o.requestVoterChange(req))
	}
}

// The upgrade types of UpdateFeatures.
const (
	featureUp   = 1
	featureDown = 2
)

// unregistrationLevel is metadata.version 4.4-IV2, which UnregisterController requires. No other feature has a
// level this high.
const unregistrationLevel = 33

// ChangeFeatures is like Meddle, but only changes the levels of the given features.
func (o *Operator) ChangeFeatures(times int, pace time.Duration, features ...client.Feature) {
	o.repeatConnected(times, pace, func() { o.changeFeature(features) })
}

// changeFeature sets a random feature to a random level. It does not know the current level, so it requests
// the change first as an upgrade and then as a downgrade.
func (o *Operator) changeFeature(features []client.Feature) {
	f := o.Pick(features...)
	level := f.Min + int16(o.Rand.IntN(int(f.Max-f.Min)+1))
	if f.Max >= unregistrationLevel && o.OneIn(3) {
		level = f.Max
	}
	version := o.Version(1, 2)
	for _, kind := range []int8{featureUp, int8(featureDown + o.Rand.IntN(2))} {
		resp := o.call(wire.UpdateFeature(version, o.RequestTimeout, f.Name, level, kind))
		changed := o.count("feature-change", resp)
		if changed && level >= unregistrationLevel { // a running controller registers again
			o.count("controller-unregistration", o.call(&kmsg.UnregisterControllerRequest{ControllerID: 1 + o.Rand.Int32N(3)}))
		}
		if changed || resp == nil {
			return
		}
	}
}

// MoveBetweenDirs moves replicas of the topics between the log directories of random brokers, and cancels moves by starting
// new ones. cordoned reports whether any directory of a broker may be cordoned.
func (o *Operator) MoveBetweenDirs(topics []*client.Topic, times int, pace time.Duration, cordoned func(*harness.Server) bool) {
	o.repeat(times, pace, func() {
		s := o.AnyBroker()
		// The broker may not have the replica yet, or a directory may have failed.
		expected := []*kerr.Error{kerr.ReplicaNotAvailable, kerr.UnknownTopicOrPartition, kerr.KafkaStorageError}
		if cordoned(s) {
			expected = append(expected, kerr.InvalidReplicaAssignment)
		}
		version := o.Version(1, 2)
		topic := o.Pick(topics...)
		resp, ok := o.askAt(s, wire.MoveReplica(version, topic.Name, o.Rand.Int32N(topic.Partitions), o.Pick(o.Run.Servers[0].Recovery.LogDirs...)))
		if !ok {
			return
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 || !accepted(resp, expected...) {
			o.Rec.Failf(checker.KafkaErrorCodes, o.Name, "AlterReplicaLogDirs for one partition returned %+v", resp)
		}
		o.count("directory-move", resp)
	})
}
