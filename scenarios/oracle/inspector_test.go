package oracle

import (
	"encoding/binary"
	"slices"
	"testing"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
	"seedlog/sim"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simnet"
)

const metadataSegment = "/data/" + MetadataDir + "/00000000000000000000.log"

// inspectedVoter returns the Inspector of a single voter that has committed one metadata record, and that voter's disk.
func inspectedVoter(t *testing.T) (*Inspector, *simdisk.Disk) {
	w := sim.New(1, sched.Calm(), simnet.Calm(), nil)
	t.Cleanup(w.Close)
	run := New(w, client.NewRecorder(), nil)
	s := run.AddNode(w.AddMachine("b1", simdisk.Config{}, sched.ClockParams{}))
	x := NewInspector(run, []*Node{s}, []cluster.Voter{{ID: 1}}, nil)
	x.own.nodes[0].Recovery.LogDirs = []string{"/data"}

	noOpRecord := []byte{1, 20, 0, 0}
	batch := client.Encode(client.BatchSpec{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}, []client.Record{{Value: noOpRecord}})
	binary.BigEndian.PutUint32(batch[12:], 1) // the leader epoch
	s.Disk.WriteFile(metadataSegment, batch)
	x.own.Monitor.Check()
	if committed := x.own.Monitor.Quorum.Committed(); committed != 1 || !x.own.Verdict.OK() {
		t.Fatalf("%d records are committed, with the violations %v", committed, x.own.Verdict.Violations)
	}
	return x, s.Disk
}

// No periodic scan runs here, so the last scan must find each loss.
func TestTheInspectorOverlooksLostMetadataOnlyAfterItsStop(t *testing.T) {
	type step func(*Inspector, *simdisk.Disk)
	stop := func(x *Inspector, _ *simdisk.Disk) { x.Stop() }
	empty := func(_ *Inspector, d *simdisk.Disk) { d.WriteFile(metadataSegment, nil) }
	for _, c := range []struct {
		name     string
		steps    []step
		reported bool
		stops    int64
	}{
		{"an operator replaces the disk", []step{stop, empty, stop}, false, 1},
		{"the node loses its log", []step{empty}, true, 0},
		{"the node loses its log just before the stop", []step{empty, stop}, true, 1},
	} {
		x, d := inspectedVoter(t)
		for _, step := range c.steps {
			step(x, d)
		}
		x.Finish()

		v := x.run.Verdict
		reported := slices.ContainsFunc(v.Violations, func(v checker.Violation) bool { return v.Invariant == checker.MetadataOnMajority })
		if stops := x.run.World.Probes()["monitor-stopped-early"]; reported != c.reported || stops != c.stops {
			t.Errorf("%s: got the violations %v, and %d stops", c.name, v.Violations, stops)
		}
	}
}

func TestTheInspectorFillsNoGapBeforeAMisplacedBatch(t *testing.T) {
	batches, _, _ := logfile.Scan(append(ledBytes(0, 2), ledBytes(2, 3)...))
	last := batches[len(batches)-1:]
	for misplaced, want := range map[bool]int{false: len(batches), true: 1} {
		x, _ := inspectedVoter(t)
		if misplaced {
			x.own.Archive("t-0").Misplace(&last[0], last[0].Base)
		}
		archive := x.own.Archive("t-0")
		for _, b := range batches[:len(batches)-1] {
			archive.Drop(b)
		}
		if got := archive.Restore(0, -1, last); len(got) != want {
			t.Errorf("misplaced=%t: %d batches, want %d", misplaced, len(got), want)
		}
	}
}
