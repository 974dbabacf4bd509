package client

import (
	"bytes"
	"fmt"

	"seedlog/checker"
)

// This file holds what the Recorder knows of the generations of classic groups, with which it checks each [Member].

// era identifies a period in which a group uses no generation number twice. Numbers can repeat after a power
// loss, which may lose the newest generations, and after the group was empty, since it may then expire and
// begin again at generation 1.
type era struct{ powerLosses, emptied int }

// GroupEmptied notes that a coordinator has removed the last member of a group.
func (r *Recorder) GroupEmptied(group string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.emptied[group]++
}

func (r *Recorder) currentEra(group string) era {
	r.mu.Lock()
	defer r.mu.Unlock()
	return era{r.powerLosses, r.emptied[group]}
}

// generationKey returns a map key for name within m's generation. ok is false if a new era has begun since m
// sent its JoinGroup, so that the generation is ambiguous.
func (r *Recorder) generationKey(m *Member, name string) (key string, ok bool) {
	return fmt.Sprintf("%v/%s/%d/%s", m.era, m.Group, m.self.Generation, name), m.era == era{r.powerLosses, r.emptied[m.Group]}
}

// recordAssignment records the assignment that the group's leader m gives to a member.
func (r *Recorder) recordAssignment(m *Member, memberID string, share []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if key, ok := r.generationKey(m, memberID); ok {
		r.assignments[key] = share
	}
}

// checkAssignment checks that a member receives exactly the assignment that the group's leader sent for it
// (invariant I25).
func (r *Recorder) checkAssignment(m *Member, share []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	key, ok := r.generationKey(m, m.self.ID)
	r.tally.Count(checker.Generations, 1)
	if !ok {
		r.tally.Excuse(checker.Generations, checker.RestartedGroup)
	}
	want, known := r.assignments[key]
	if !ok || !known || bytes.Equal(want, share) {
		return true
	}
	r.verdict.Failf(checker.OneOwnerPerPartition, m.Group, "the group leader assigned member %s %x in generation %d, but it received %x",
		m.Name, want, m.self.Generation, share)
	return false
}

// checkOwner checks that a partition has at most one owner in each generation (invariant I25).
func (r *Recorder) checkOwner(m *Member, p Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key, ok := r.generationKey(m, p.String())
	if !ok {
		return
	}
	// A restarted static member keeps its assignment under a new member id, so compare client names.
	if other, ok := r.owners[key]; ok && other != m.Name {
		r.verdict.Failf(checker.OneOwnerPerPartition, m.Group, "%v is owned by %s and by %s in generation %d",
			p, other, m.Name, m.self.Generation)
	}
	r.owners[key] = m.Name
}

// generation records a generation that a member received.
func (r *Recorder) generation(group string, g joined) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.joined[group] = g // keep the latest, not the largest: an empty group may be removed, which resets its generation
}

// newestGeneration returns the generation most recently received by any member of the group.
func (r *Recorder) newestGeneration(group string) joined {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.joined[group]
}
