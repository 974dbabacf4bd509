package operator

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

func (o *Operator) replaceController() bool {
	s := o.Run.Servers[o.Rand.IntN(len(o.Run.Servers))]
	return s.Voter && o.RenewController(s)
}

// RenewController removes a voter and adds it back, following "Remove a controller" and "Add a controller"
// in cluster.md. It first converts a static quorum to a dynamic one.
func (o *Operator) RenewController(s *harness.Server) bool {
	if !o.convertQuorum() {
		return false
	}
	dir, ok := metadataDir(s)
	if !ok || !o.retry(func() bool { return o.removeVoter(s, dir) }) {
		return false
	}
	if o.Rand.IntN(3) == 0 {
		o.whileStopped(s, func() bool { return true })
	}
	return o.retry(func() bool { return o.addVoter(s, dir) })
}

// convertQuorum follows "Convert a static quorum to a dynamic quorum" of upgrading.md. Nodes get their
// new settings at their next start.
func (o *Operator) convertQuorum() bool {
	const voters, bootstrap = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
	if o.Run.Servers[0].Settings[voters] == "" {
		return true
	}
	for _, dryRun := range []bool{true, false} {
		req := wire.UpdateFeature(2, time.Second, meta.KRaftVersionFeature, 1, featureUp)
		req.ValidateOnly = dryRun
		if !o.retry(func() bool { return accepted(o.call(req)) }) {
			return false
		}
	}
	servers := ""
	for _, s := range o.Run.Servers {
		if s.Voter {
			servers += "," + s.Name + ":9093"
		}
	}
	for _, s := range o.Run.Servers {
		delete(s.Settings, voters)
		s.Settings[bootstrap] = servers[1:]
	}
	return true
}

// metadataDir returns the ID of a node's metadata directory, as an operator would read it on the machine. After a disk
// replacement, DescribeQuorum lists the node with both its old and its new directory, and does not say which is current.
func metadataDir(s *harness.Server) (id [16]byte, ok bool) {
	return s.DirectoryID(s.Recovery.LogDirs[0])
}

// quorumMember is a replica of the metadata log, as the quorum's leader describes it.
type quorumMember = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// describeQuorum returns the quorum as its leader sees it, or nil.
func (o *Operator) describeQuorum() *kmsg.DescribeQuorumResponseTopicPartition {
	resp, ok := o.ask(wire.DescribeQuorum(2))
	if !ok || !accepted(resp) {
		return nil
	}
	return &resp.Topics[0].Partitions[0]
}

// removeVoter tries to remove s from the voters, and reports whether s is no longer a voter.
func (o *Operator) removeVoter(s *harness.Server, dir [16]byte) bool {
	q := o.describeQuorum()
	switch {
	case q == nil:
		return false
	case !slices.ContainsFunc(q.CurrentVoters, func(v quorumMember) bool { return v.ReplicaID == s.ID }):
		return true
	case len(q.CurrentVoters) < 3:
		return false
	}
	return accepted(o.requestVoterChange(&kmsg.RemoveRaftVoterRequest{ClusterID: new(harness.ClusterID), VoterID: s.ID, VoterDirectoryID: dir}))
}

// addVoter tries to add s to the voters, and reports whether s is now a voter. It does nothing while s's
// metadata log is behind the high watermark.
func (o *Operator) addVoter(s *harness.Server, dir [16]byte) bool {
	q := o.describeQuorum()
	if q != nil && slices.ContainsFunc(q.Observers, func(v quorumMember) bool {
		return v.ReplicaID == s.ID && v.LogEndOffset < q.HighWatermark
	}) {
		return false
	}
	req := wire.AddVoter(2*time.Second, s.ID, dir, s.Name, 9093)
	req.Version = o.Version(0, 1)
	req.ClusterID = new(harness.ClusterID)
	return accepted(o.requestVoterChange(req), kerr.DuplicateVoter)
}

// requestVoterChange sends an AddRaftVoter or a RemoveRaftVoter. It tells the run's monitor if the response says that the
// change is committed.
func (o *Operator) requestVoterChange(req kmsg.Request) kmsg.Response {
	resp := o.call(req)
	if !accepted(resp) || o.Run.Monitor == nil {
		return resp
	}
	switch r := req.(type) {
	case *kmsg.RemoveRaftVoterRequest:
		o.Run.Monitor.VoterChanged(r.VoterID, r.VoterDirectoryID, false)
	case *kmsg.AddRaftVoterRequest:
		if r.Version == 0 || r.AckWhenCommitted { // otherwise the leader has only appended the change
			o.Run.Monitor.VoterChanged(r.VoterID, r.VoterDirectoryID, true)
		}
	}
	return resp
}
