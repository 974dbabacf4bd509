package quorum

import (
	"slices"

	"seedlog/node/meta"
	"seedlog/node/raft"
	"seedlog/storage/record"
)

// raftVoters are the voters of a log or snapshot as the core knows them; nil for nil.
func raftVoters(voters []record.Voter) []raft.Voter {
	if voters == nil {
		return nil
	}
	out := make([]raft.Voter, 0, len(voters))
	for _, v := range voters {
		r := raft.Voter{Key: raft.ReplicaKey{ID: v.ID, Directory: v.DirectoryID}, MinKRaftVersion: v.MinKRaftVersion, MaxKRaftVersion: v.MaxKRaftVersion}
		for _, e := range v.Endpoints {
			r.Endpoints = append(r.Endpoints, raft.Endpoint(e))
		}
		out = append(out, r)
	}
	return out
}

// recordVoters is the inverse of raftVoters.
func recordVoters(voters []raft.Voter) []record.Voter {
	out := make([]record.Voter, 0, len(voters))
	for _, v := range voters {
		r := record.Voter{ID: v.Key.ID, DirectoryID: v.Key.Directory, MinKRaftVersion: v.MinKRaftVersion, MaxKRaftVersion: v.MaxKRaftVersion}
		for _, e := range v.Endpoints {
			r.Endpoints = append(r.Endpoints, record.VoterEndpoint(e))
		}
		out = append(out, r)
	}
	return out
}

// address is where to dial for the endpoints of a member: the one of this quorum's listener,
// or else the first; "" if there is none.
func (h *Host) address(endpoints []raft.Endpoint) string {
	if len(endpoints) == 0 {
		return ""
	}
	at := endpoints[0]
	for _, e := range endpoints {
		if e.Name == h.cfg.Listener {
			at = e
			break
		}
	}
	return hostPort(at)
}

func hostPort(e raft.Endpoint) string { return meta.Endpoint{Host: e.Host, Port: e.Port}.Addr() }

// OtherVoters are the ids of the quorum's other voters, as the end of the log names them.
func (h *Host) OtherVoters() []int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	var ids []int32
	for _, v := range h.known {
		if v.Key.ID != h.self.ID {
			ids = append(ids, v.Key.ID)
		}
	}
	return ids
}

// NamesakeVotes reports whether a voter has this node's ID and another directory.
func (h *Host) NamesakeVotes() bool {
	return slices.ContainsFunc(h.voters(), func(v raft.Voter) bool { return v.Key.ID == h.self.ID && !v.Key.Matches(h.self) })
}

// destination returns the address to send a message to, or "" if there is none.
func (h *Host) destination(s *raft.Send) string {
	addr := h.address(s.Endpoints)
	if s.To.ID == raft.None {
		addr = h.anyAddress()
	}
	if _, fetch := s.Body.(raft.Fetch); fetch {
		h.mu.Lock()
		h.lastFetched = addr
		h.mu.Unlock()
	}
	return addr
}

// anyAddress returns the next server to ask for the leader, or "" if there is only this node. It
// rotates through the bootstrap servers and the voters in the log, since the voters may have
// changed. It skips the target of the last Fetch: a hung leader would cost another fetch timeout.
func (h *Host) anyAddress() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	servers := slices.Clone(h.cfg.Bootstrap)
	for _, v := range h.known {
		if addr := h.address(v.Endpoints); !slices.Contains(servers, addr) {
			servers = append(servers, addr)
		}
	}
	servers = slices.DeleteFunc(servers, func(addr string) bool {
		own := func(e raft.Endpoint) bool { return hostPort(e) == addr }
		return addr == "" || slices.ContainsFunc(h.cfg.Endpoints, own)
	})
	if len(servers) == 0 {
		return ""
	}
	if h.asked++; servers[h.asked%len(servers)] == h.lastFetched {
		h.asked++
	}
	return servers[h.asked%len(servers)]
}
