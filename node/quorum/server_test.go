package quorum

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/raft"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
)

// Every corrupted request that can be decoded gets a response, and the node keeps running.
func TestRandomRequestsDoNoHarm(t *testing.T) {
	onDisk(t, func(tk *task.T, d *simdisk.Mount) {
		id := formatted(t, tk, d)
		dir, log := openLog(t, tk, d)
		cfg := Config{NodeID: 1, Identity: id, Listener: "CONTROLLER", RequestTimeout: 5 * time.Millisecond}
		h, err := Open(tk, Env{RT: tk.Runtime(), Disk: d}, cfg, log, log.Path())
		if err != nil {
			t.Fatal(err)
		}
		g := task.NewGroup(tk.Runtime(), "quorum")
		g.Go("quorum", func(tk *task.T) {
			if err := h.Run(tk); err != nil {
				t.Errorf("ended: %v", err)
			}
		})
		term, err := h.AwaitTerm(tk, -1)
		if err != nil {
			t.Fatal(err)
		}
		r := tk.Runtime().(*sched.Runtime).Rand("bytes")
		answered := map[int16]int{}
		for range 6000 {
			key := []int16{1, 52, 53, 54, 55, 59, 80, 81, 82}[r.IntN(9)]
			req := sample(key, term.Epoch)
			req.SetVersion(int16(r.IntN(int(req.MaxVersion()) + 1)))
			b := req.AppendTo(nil)
			for range r.IntN(4) {
				b[r.IntN(len(b))] = byte(r.Uint32())
			}
			if r.IntN(4) == 0 {
				b = b[:r.IntN(len(b))]
			}
			if req.ReadFrom(b) != nil {
				continue
			}
			if f, ok := req.(*kmsg.FetchRequest); ok {
				f.MaxWaitMillis = min(f.MaxWaitMillis, 5)
			}
			resp := serve(tk, h, req)
			resp.SetVersion(req.GetVersion())
			resp.AppendTo(nil)
			answered[key]++
		}
		for _, key := range []int16{1, 52, 53, 54, 55, 59, 80, 81, 82} {
			if answered[key] < 100 {
				t.Errorf("key %d: %d requests came through", key, answered[key])
			}
		}
		// A corrupted epoch may have deposed the node, which must then be elected again.
		_, epoch := h.Leader()
		if _, err := h.AwaitTerm(tk, max(term.Epoch, epoch-1)-1); err != nil {
			t.Error(err)
		}
		g.Stop()
		g.Wait(tk)
		if err := dir.Close(tk); err != nil {
			t.Error(err)
		}
	})
}

// sample returns a valid request with the given API key, as another node would send it.
func sample(key int16, epoch int32) kmsg.Request {
	c := &codec{self: &localNode{listener: "CONTROLLER", key: raft.ReplicaKey{ID: 2, Directory: [16]byte{9}}}}
	at := []raft.Endpoint{{Name: "CONTROLLER", Host: "h", Port: 1}}
	strip := func(r kmsg.Request, id **string) kmsg.Request {
		*id = nil
		return r
	}
	switch key {
	case 1:
		r := c.fetchRequest(raft.Fetch{Epoch: epoch, Replica: c.self.key, MaxWait: time.Millisecond}, fetchMaxBytes).(*kmsg.FetchRequest)
		return strip(r, &r.ClusterID)
	case 52:
		r := c.voteRequest(raft.Vote{Epoch: epoch, Candidate: c.self.key, Voter: raft.ReplicaKey{ID: 1}}).(*kmsg.VoteRequest)
		return strip(r, &r.ClusterID)
	case 53:
		r := c.beginRequest(raft.BeginQuorumEpoch{Epoch: epoch, LeaderID: 2, Voter: raft.ReplicaKey{ID: 1}, Endpoints: at}).(*kmsg.BeginQuorumEpochRequest)
		return strip(r, &r.ClusterID)
	case 54:
		r := c.endRequest(raft.EndQuorumEpoch{Epoch: epoch, LeaderID: 2, Preferred: []raft.ReplicaKey{{ID: 1}}, Endpoints: at}).(*kmsg.EndQuorumEpochRequest)
		return strip(r, &r.ClusterID)
	case 55:
		r := kmsg.NewPtrDescribeQuorumRequest()
		topic := kmsg.NewDescribeQuorumRequestTopic()
		topic.Topic, topic.Partitions = ClusterMetadata, []kmsg.DescribeQuorumRequestTopicPartition{{}}
		r.Topics = append(r.Topics, topic)
		return r
	case 59:
		r := c.fetchSnapshotRequest(&raft.Install{Epoch: epoch, ID: raft.SnapshotID{EndOffset: 3, Epoch: 1}}, 0, fetchMaxBytes).(*kmsg.FetchSnapshotRequest)
		return strip(r, &r.ClusterID)
	case 80:
		r := kmsg.NewPtrAddRaftVoterRequest()
		r.VoterID = 5
		r.VoterDirectoryID = [16]byte{5}
		r.TimeoutMillis = 1
		l := kmsg.NewAddRaftVoterRequestListener()
		l.Name = "CONTROLLER"
		l.Host = "h"
		l.Port = 1
		r.Listeners = append(r.Listeners, l)
		return r
	case 81:
		r := kmsg.NewPtrRemoveRaftVoterRequest()
		r.VoterID, r.VoterDirectoryID = 5, [16]byte{5}
		return r
	}
	voter := raft.Voter{Key: c.self.key, Endpoints: at, MaxKRaftVersion: 1}
	r := c.updateVoterRequest(raft.UpdateVoter{Epoch: epoch, Voter: voter}).(*kmsg.UpdateRaftVoterRequest)
	return strip(r, &r.ClusterID)
}

func serve(tk *task.T, h *Host, req kmsg.Request) kmsg.Response {
	const listener = "CONTROLLER"
	switch r := req.(type) {
	case *kmsg.FetchRequest:
		return h.Fetch(tk, r, listener)
	case *kmsg.VoteRequest:
		return h.Vote(tk, r, listener)
	case *kmsg.BeginQuorumEpochRequest:
		return h.BeginQuorumEpoch(tk, r, listener)
	case *kmsg.EndQuorumEpochRequest:
		return h.EndQuorumEpoch(tk, r, listener)
	case *kmsg.DescribeQuorumRequest:
		return h.Describe(tk, r)
	case *kmsg.FetchSnapshotRequest:
		return h.FetchSnapshot(tk, r, listener)
	case *kmsg.AddRaftVoterRequest:
		return h.AddVoter(tk, r)
	case *kmsg.RemoveRaftVoterRequest:
		return h.RemoveVoter(tk, r)
	}
	return h.UpdateVoter(tk, req.(*kmsg.UpdateRaftVoterRequest), listener)
}

func TestAStoppedHostRejectsRequests(t *testing.T) {
	onDisk(t, func(tk *task.T, d *simdisk.Mount) {
		id := formatted(t, tk, d)
		dir, log := openLog(t, tk, d)
		h, err := Open(tk, Env{RT: tk.Runtime(), Disk: d}, Config{NodeID: 1, Identity: id}, log, log.Path())
		if err != nil {
			t.Fatal(err)
		}
		g := task.NewGroup(tk.Runtime(), "quorum")
		g.Go("quorum", func(tk *task.T) { _ = h.Run(tk) })
		term, err := h.AwaitTerm(tk, -1)
		if err != nil {
			t.Fatal(err)
		}
		g.Stop()
		g.Wait(tk)
		if id, _ := h.Leader(); id != raft.None {
			t.Errorf("%d leads", id)
		}
		if resp := serve(tk, h, sample(52, 1)).(*kmsg.VoteResponse); resp.ErrorCode == 0 {
			t.Error("it votes")
		}
		if err := h.WaitCommitted(tk, term.Epoch, 0, clock.Never); !errors.Is(err, ErrNotLeader) {
			t.Errorf("%v", err)
		}
		if err := dir.Close(tk); err != nil {
			t.Error(err)
		}
	})
}
