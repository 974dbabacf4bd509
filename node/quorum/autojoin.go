package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/internal/failure/stuck"
	"seedlog/node/peer"
	"seedlog/node/raft"
)

// silentChecks is how many times in a row a voter must be found silent before a node with its ID
// removes it. Once is not enough, because a new leader has not heard from anyone.
const silentChecks = 2

var errVoterRuns = errors.New("another running node is a voter with this node.id")

// joiner implements controller.quorum.auto.join.enable (KIP-853).
type joiner struct {
	h      *Host
	client *peer.Client
	silent int    // checks in a row that found the voter with this node's ID silent
	said   string // the last error that was reported
}

// AutoJoin asks the leader to make this controller a voter whenever it is none, once per fetch timeout.
// It returns when t's group stops.
func (h *Host) AutoJoin(t *task.T) {
	j := joiner{h: h, client: peer.NewClient(peer.Env{
		RT: h.env.RT, Net: h.env.Net, ClientID: fmt.Sprintf("raft-client-%d", h.cfg.NodeID), Events: h.env.Events,
		Credentials: h.env.Credentials,
	}, "quorum joiner")}
	t.Go("quorum joiner stop", func(t *task.T) {
		t.Sleep(clock.Never)
		j.client.Close()
	})
	for !t.Stopping() {
		seen := h.committed.Generation()
		if !h.mayJoin() {
			j.silent, j.said = 0, ""
			stuck.Resolve(h.env.Events, joinFailed{})
			h.committed.Wait(t, seen, clock.Never)
		} else if t.Sleep(t.Now().Add(h.cfg.FetchTimeout)) && h.mayJoin() {
			j.report(j.try(t))
		}
	}
}

// mayJoin reports whether the voters can change, and this node is none of them.
func (h *Host) mayJoin() bool {
	dynamic := h.KRaftVersion() >= 1
	h.mu.Lock()
	defer h.mu.Unlock()
	return dynamic && !slices.ContainsFunc(h.known, func(v raft.Voter) bool { return v.Key == h.self })
}

func (j *joiner) report(err error) {
	stuck.Set(j.h.env.Events, joinFailed{err}, err != nil)
	if err != nil && err.Error() != j.said {
		j.said = err.Error()
		j.h.emit(joinFailed{err})
	}
}

// try requests one change: the removal of a voter with this node's ID and an earlier disk, or else the addition.
func (j *joiner) try(t *task.T) error {
	h := j.h
	_, _, addr := h.LeaderAddr()
	if addr == "" {
		return nil
	}
	q, err := j.describe(t, addr)
	if err != nil {
		return err
	}
	var namesake, leader *kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	for i := range q.CurrentVoters {
		v := &q.CurrentVoters[i]
		if v.ReplicaID == h.self.ID {
			namesake = v
		}
		if leader == nil || v.LastFetchTimestamp > leader.LastFetchTimestamp {
			leader = v // its last fetch is the time of the response
		}
	}
	switch {
	case namesake == nil:
		return j.add(t, addr)
	case namesake.ReplicaDirectoryID == h.self.Directory:
		return nil
	case namesake.LastFetchTimestamp >= 0 && leader.LastFetchTimestamp-namesake.LastFetchTimestamp <= h.cfg.FetchTimeout.Milliseconds():
		j.silent = 0
		return errVoterRuns
	}
	if j.silent++; j.silent < silentChecks {
		return nil
	}
	return j.remove(t, addr, namesake.ReplicaDirectoryID)
}

func (j *joiner) call(t *task.T, addr string, req kmsg.Request) (kmsg.Response, error) {
	return j.h.dial(t, j.client, addr, req, t.Now().Add(2*j.h.cfg.RequestTimeout))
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
		return nil, errAnswer(r.ErrorCode)
	}
	q := &r.Topics[0].Partitions[0]
	return q, kerr.ErrorForCode(q.ErrorCode)
}

func (j *joiner) add(t *task.T, addr string) error {
	h := j.h
	resp, err := j.call(t, addr, &kmsg.AddRaftVoterRequest{
		Version: 1, ClusterID: h.wireID(), TimeoutMillis: int32(h.cfg.RequestTimeout.Milliseconds()),
		VoterID: h.self.ID, VoterDirectoryID: h.self.Directory, Listeners: listenersOf[kmsg.AddRaftVoterRequestListener](h.cfg.Endpoints),
	})
	if err != nil {
		return err
	}
	r := resp.(*kmsg.AddRaftVoterResponse)
	return changeError(r.ErrorCode, r.ErrorMessage)
}

func (j *joiner) remove(t *task.T, addr string, directory [16]byte) error {
	resp, err := j.call(t, addr, &kmsg.RemoveRaftVoterRequest{ClusterID: j.h.wireID(), VoterID: j.h.self.ID, VoterDirectoryID: directory})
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

// joinFailed says why this node has not become a voter yet. It keeps trying.
type joinFailed struct{ err error }

func (joinFailed) Name() string             { return "quorum-join-failed" }
func (joinFailed) Level() event.Level       { return event.Warn }
func (e joinFailed) Fields(f *event.Fields) { f.Err(e.err) }
