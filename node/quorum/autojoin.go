package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/health/stuck"
	"seedlog/node/meta"
	"seedlog/node/peer"
	"seedlog/node/raft"
)

// If a voter has this node's ID but another directory ID, it is probably this node with its former disk. This
// node requests that voter's removal once silentChecks consecutive checks show no recent fetch from the voter.
// One check is not enough, because a new leader has not heard from anyone.
const silentChecks = 2

var errVoterRuns = errors.New("another running node is a voter with this node.id")

// joiner asks the quorum leader to add this node to the voters, if controller.quorum.auto.join.enable is set
// (KIP-853). Only the task that calls run uses it.
type joiner struct {
	self           *localNode
	view           *view
	dialer         dialer
	events         event.Sink
	changed        *task.Signal // raised when the voters change or more records are committed
	leaderAddr     func() (id, epoch int32, addr string)
	kraftVersion   func() int16
	fetchTimeout   time.Duration
	requestTimeout time.Duration

	client    *peer.Client
	silent    int    // consecutive checks that showed no recent fetch from the voter with this node's ID
	lastError string // the last error that was reported
}

// run implements Host.AutoJoin.
func (j *joiner) run(t *task.T) {
	j.client = j.dialer.newClient("quorum joiner")
	t.Go("quorum joiner stop", func(t *task.T) {
		t.Sleep(clock.Never)
		j.client.Close()
	})
	for !t.Stopping() {
		seen := j.changed.Generation()
		if !j.mayJoin() {
			j.silent = 0
			j.lastError = ""
			stuck.Resolve(j.events, joinFailed{})
			j.changed.Wait(t, seen, clock.Never)
		} else if t.Sleep(t.Now().Add(j.fetchTimeout)) && j.mayJoin() {
			j.report(j.try(t))
		}
	}
}

func (j *joiner) report(err error) {
	stuck.Set(j.events, joinFailed{err}, err != nil)
	if err != nil && err.Error() != j.lastError {
		j.lastError = err.Error()
		emit(j.events, joinFailed{err})
	}
}

// try requests this node's addition. If a voter has this node's ID and an old directory ID, it first requests that
// voter's removal. It does not pause between the two, because the smaller quorum looks healthy but tolerates less.
func (j *joiner) try(t *task.T) error {
	id, _, addr := j.leaderAddr()
	if addr == "" {
		return nil
	}
	j.client.Expect(id) // stale DNS may have led the connection to another node
	q, err := j.describe(t, addr)
	if err != nil {
		return err
	}
	var sameID, leader *kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	for i := range q.CurrentVoters {
		v := &q.CurrentVoters[i]
		if v.ReplicaID == j.self.key.ID {
			sameID = v
		}
		if leader == nil || v.LastFetchTimestamp > leader.LastFetchTimestamp {
			leader = v // the leader has the latest timestamp, because it reports the current time for itself
		}
	}
	switch {
	case sameID == nil:
		return j.add(t, addr)
	case sameID.ReplicaDirectoryID == j.self.key.Directory:
		return nil
	case sameID.LastFetchTimestamp >= 0 && leader.LastFetchTimestamp-sameID.LastFetchTimestamp <= j.fetchTimeout.Milliseconds():
		j.silent = 0
		return errVoterRuns
	}
	j.silent++
	if j.silent < silentChecks {
		return nil
	}
	if err := j.remove(t, addr, sameID.ReplicaDirectoryID); err != nil {
		return err
	}
	return j.add(t, addr)
}

func (j *joiner) call(t *task.T, addr string, req kmsg.Request) (kmsg.Response, error) {
	return j.dialer.do(t, j.client, addr, req, t.Now().Add(2*j.requestTimeout))
}

func (j *joiner) describe(t *task.T, addr string) (*kmsg.DescribeQuorumResponseTopicPartition, error) {
	resp, err := j.call(t, addr, &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: ClusterMetadata, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}})
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.DescribeQuorumResponse)
	if r.ErrorCode != 0 || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil, responseError(r.ErrorCode)
	}
	q := &r.Topics[0].Partitions[0]
	return q, kerr.ErrorForCode(q.ErrorCode)
}

func (j *joiner) add(t *task.T, addr string) error {
	resp, err := j.call(t, addr, &kmsg.AddRaftVoterRequest{
		Version: 1, ClusterID: j.self.wireClusterID(), TimeoutMillis: int32(j.requestTimeout.Milliseconds()),
		VoterID: j.self.key.ID, VoterDirectoryID: j.self.key.Directory, Listeners: listenersOf[kmsg.AddRaftVoterRequestListener](j.self.endpoints),
	})
	if err != nil {
		return err
	}
	r := resp.(*kmsg.AddRaftVoterResponse)
	return changeError(r.ErrorCode, r.ErrorMessage)
}

func (j *joiner) remove(t *task.T, addr string, directory meta.UUID) error {
	resp, err := j.call(t, addr, &kmsg.RemoveRaftVoterRequest{ClusterID: j.self.wireClusterID(), VoterID: j.self.key.ID, VoterDirectoryID: directory})
	if err != nil {
		return err
	}
	r := resp.(*kmsg.RemoveRaftVoterResponse)
	return changeError(r.ErrorCode, r.ErrorMessage)
}

func changeError(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	e := kerr.TypedErrorForCode(code)
	return fmt.Errorf("%s: %s", e.Message, *cmp.Or(message, &e.Description))
}

// mayJoin reports whether the quorum is dynamic and this node is not a voter.
func (j *joiner) mayJoin() bool {
	dynamic := j.kraftVersion() >= 1
	voters := j.view.voters()
	return dynamic && !slices.ContainsFunc(voters, func(v raft.Voter) bool { return v.Key == j.self.key })
}

// joinFailed reports why this node has not become a voter yet. The node keeps trying.
type joinFailed struct{ err error }

func (joinFailed) Name() string { return "quorum-join-failed" }

func (joinFailed) Level() event.Level { return event.Warn }

func (e joinFailed) Fields(f *event.Fields) { f.Err(e.err) }
