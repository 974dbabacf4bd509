package quorum

import (
	"slices"
	"time"

	"seedlog/clock/task"
	"seedlog/node/raft"
)

// view is this node's knowledge of the other members: the leader, the voters, and which addresses respond. The
// Raft loop copies the leader and the voters from raft.Core. The tasks that send requests record which
// addresses respond. Any task may read the view without waiting for the loop.
type view struct {
	self         *localNode
	bootstrap    []string // the addresses in controller.quorum.bootstrap.servers
	fetchTimeout time.Duration
	leaderMoved  func() // called, if set, when the known leader has changed

	logStatus   task.Int64 // a logStatus: the reason, if any, why this node's log keeps it from taking full part in elections
	downloading task.Bool  // true while a leader's snapshot is being downloaded

	mu          *task.Mutex // shared with inbox, termState and publisher; guards the fields below
	leader      raft.Follow
	leading     bool // the leader is this node, not another node with the same ID
	voterSet    []raft.Voter
	contact     contact
	rotation    int    // selects the server that anyAddress returns next
	lastFetched string // the address of the last Fetch request
}

func (w *view) setLeader(f raft.Follow, leading bool) {
	w.mu.Lock()
	w.leader = f
	w.leading = leading
	w.mu.Unlock()
	w.notify()
}

// stepDownLocked clears the leader if it has this node's ID. The caller must call notify afterwards.
func (w *view) stepDownLocked() {
	w.leading = false
	if w.leader.LeaderID == w.self.key.ID {
		w.leader.LeaderID = raft.None
		w.leader.Endpoints = nil
	}
}

func (w *view) notify() {
	if w.leaderMoved != nil {
		w.leaderMoved()
	}
}

func (w *view) currentLeader() raft.Follow {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leader
}

func (w *view) leads() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leading
}

func (w *view) setVoters(voters []raft.Voter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.voterSet = voters
}

// voters returns the latest voter set in the log. The slice is immutable.
func (w *view) voters() []raft.Voter {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.voterSet
}

func (w *view) otherVoters() (ids []int32) {
	for _, v := range w.voters() {
		if v.Key.ID != w.self.key.ID {
			ids = append(ids, v.Key.ID)
		}
	}
	return ids
}

func (w *view) isVoter() bool {
	return slices.ContainsFunc(w.voters(), func(v raft.Voter) bool { return v.Key.Matches(w.self.key) })
}

func (w *view) hasVoterWithOtherDirectory() bool {
	self := w.self.key
	return slices.ContainsFunc(w.voters(), func(v raft.Voter) bool { return v.Key.ID == self.ID && !v.Key.Matches(self) })
}

// destination returns the address to send a message to, or "" if there is none.
func (w *view) destination(s *raft.Send) string {
	addr := w.self.address(s.Endpoints)
	if s.To.ID == raft.None {
		addr = w.anyAddress()
	}
	if _, fetch := s.Body.(raft.Fetch); fetch {
		w.mu.Lock()
		w.lastFetched = addr
		w.mu.Unlock()
	}
	return addr
}

// anyAddress returns the next server to ask who the leader is, or "" if there is only this node. It rotates
// through the bootstrap servers and also the voters in the log, since the bootstrap list may be out of date.
// It skips the target of the last Fetch, which may be a hung leader that would cost another fetch timeout.
func (w *view) anyAddress() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	servers := slices.Clone(w.bootstrap)
	for _, v := range w.voterSet {
		if addr := w.self.address(v.Endpoints); !slices.Contains(servers, addr) {
			servers = append(servers, addr)
		}
	}
	servers = slices.DeleteFunc(servers, func(addr string) bool {
		own := func(e raft.Endpoint) bool { return hostPort(e) == addr }
		return addr == "" || slices.ContainsFunc(w.self.endpoints, own)
	})
	if len(servers) == 0 {
		return ""
	}
	w.rotation++
	if servers[w.rotation%len(servers)] == w.lastFetched {
		w.rotation++
	}
	return servers[w.rotation%len(servers)]
}
