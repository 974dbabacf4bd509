package maintenance

import (
	"testing"
	"time"

	"seedlog/node/meta"
)

func TestAChangeIsOverOnlyWhenEveryApplicationHasWorkedSince(t *testing.T) {
	const changedAt = 10 * time.Second
	for quietBegan, want := range map[time.Duration]bool{changedAt + time.Millisecond: true, changedAt - time.Millisecond: false} {
		var c changeWindow
		c.await("busy")
		c.await("quiet")
		c.open(changedAt)
		c.finished("busy", 11*time.Second, 12*time.Second)
		c.finished("quiet", quietBegan, 13*time.Second)

		if got := c.closedBefore(time.Minute); got != want {
			t.Errorf("the quiet application began at %v: closed=%t, want %t", quietBegan, got, want)
		}
		if c.closedBefore(12 * time.Second) {
			t.Error("an operation that began within the window counts as steady")
		}
	}
}

// Broker 3 reads a notice at 31 s, and the controller stops before the election.
func TestAHoldWithoutAnElectionLastsTenSeconds(t *testing.T) {
	h := holdWindows{{HandOverNotice: meta.HandOverNotice{Leader: 3}, offset: 75}}
	h.published(2, 75, 30*time.Second)
	h.published(3, 74, 30*time.Second)
	if h.mayHold(30 * time.Second) {
		t.Error("a write may be held before the leader has read the notice")
	}

	h.published(3, 75, 31*time.Second)
	h.published(3, 76, 35*time.Second)
	if !h.mayHold(38*time.Second) || h.mayHold(42*time.Second) {
		t.Error("the hold does not end between 38 s and 42 s")
	}
}

func imageWith(t *testing.T, p *meta.Partition) *meta.Image {
	t.Helper()
	id := meta.UUID{1}
	image, _, err := meta.Empty().Apply([]meta.Record{{Body: &meta.TopicRecord{Name: "events", TopicID: id}}, {Body: p.Record(id, 0)}}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func TestOnlyTheStopOfALeaderMayHoldWrites(t *testing.T) {
	image := imageWith(t, &meta.Partition{Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1})
	for node, want := range map[int32]bool{1: true, 2: false} {
		if got := (stoppingNodes{node: true}).lead(image); got != want {
			t.Errorf("while node %d stops, leader 1 may hold writes: %t, want %t", node, got, want)
		}
	}
}

func TestOnlyAReassignmentThatRemovesTheLeaderMayHoldWrites(t *testing.T) {
	for removed, want := range map[int32]bool{1: true, 2: false} {
		p := &meta.Partition{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, Leader: 1, AddingReplicas: []int32{3}, RemovingReplicas: []int32{removed}}
		if got := replacesLeader(imageWith(t, p)); got != want {
			t.Errorf("while replica %d is being removed, leader 1 may hold writes: %t, want %t", removed, got, want)
		}
	}
}

func TestOnlyTheFirstFailureAfterARestartIsAStaleConnection(t *testing.T) {
	s := newStaleConnections()
	restarted, running := connection{"client", "b2"}, connection{"client", "b3"}
	s.used(restarted, true, 2*time.Second)
	s.used(running, true, 2*time.Second)
	s.stageAt["b2"] = 11 * time.Second

	if s.used(running, false, 14*time.Second) {
		t.Error("a node that kept running may drop a connection")
	}
	if !s.used(restarted, false, 14*time.Second) || s.used(restarted, false, 15*time.Second) {
		t.Error("the restart does not explain exactly one failure")
	}
}
