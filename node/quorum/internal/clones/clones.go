// Package clones distinguishes a restarted node from a clone: a second process with the identity of a node
// that still runs.
//
// Delayed requests of a dead process may arrive at any time, so interleaved requests do not prove that two
// processes are alive. The receiver therefore puts an increasing number, a ticket, in each response, and each
// request echoes the last ticket that its sender received. Two processes ran at the same time if each echoes a
// ticket that was issued after the other's first request. The one that started later is the clone.
package clones

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/node/raft"
)

// These limits bound the memory of a Registry.
const (
	maxReplicas  = 4096
	maxProcesses = 4 // per replica
)

// Process describes the sender of a request, as reported by that sender.
type Process struct {
	ID      uint64
	Started clock.Instant // when the process started, on the receiver's clock
	Address string        // the address of its controller listener, if it has one
	// Ticket is the last ticket that the process received from this Registry, or 0.
	Ticket uint64
}

// Verdict is the decision about a request.
type Verdict uint8

const (
	// Admit serves the request.
	Admit Verdict = iota
	// Hold rejects the request for now, because an older process at another address may still run.
	Hold
	// Clone rejects the request permanently, because an older process is running.
	Clone
)

type sighting struct {
	Process
	first uint64 // the ticket issued for the process's first request
	last  clock.Instant
}

// Registry remembers, for each replica, the processes that have sent requests with that replica's identity.
type Registry struct {
	// Silence is how long a process counts as running after its last request.
	Silence time.Duration

	tickets uint64
	seen    map[raft.ReplicaKey][]sighting
}

// Check decides whether to serve a request that process p sent with the identity of replica. It also returns
// the ticket to put in the response.
func (r *Registry) Check(replica raft.ReplicaKey, p Process, now clock.Instant) (v Verdict, ticket uint64) {
	own := r.note(replica, p, now)
	for _, other := range r.seen[replica] {
		switch {
		case other.Started >= own.Started:
		case other.Ticket > own.first && own.Ticket > other.first:
			return Clone, r.tickets
		case other.Address != own.Address:
			v = Hold
		}
	}
	return v, r.tickets
}

func (r *Registry) note(replica raft.ReplicaKey, p Process, now clock.Instant) sighting {
	r.tickets++
	if r.seen == nil || len(r.seen) > maxReplicas {
		r.seen = map[raft.ReplicaKey][]sighting{}
	}
	list := slices.DeleteFunc(r.seen[replica], func(s sighting) bool { return now.Sub(s.last) >= r.Silence })
	i := slices.IndexFunc(list, func(s sighting) bool { return s.ID == p.ID })
	if i < 0 {
		i = min(len(list), maxProcesses-1)
		list = append(list[:i], sighting{Process: p, first: r.tickets})
	}
	s := &list[i]
	// Keep the earliest Started, because a delayed request makes the start seem later.
	s.Started = min(s.Started, p.Started)
	s.Ticket = max(s.Ticket, p.Ticket)
	s.last = now
	r.seen[replica] = list
	return *s
}
