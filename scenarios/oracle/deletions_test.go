package oracle

import (
	"encoding/base64"
	"encoding/binary"
	"slices"
	"testing"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/meta"
	"seedlog/scenarios/client"
	"seedlog/sim"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simnet"
	"seedlog/storage"
	"seedlog/storage/record"
)

// replicaOfSix is a cluster's only voter and broker. Its replica of t-0 has six committed records.
type replicaOfSix struct {
	*Node
	g           *Monitor
	metadata    []byte
	metadataEnd uint64
}

func newReplicaOfSix(t *testing.T) *replicaOfSix {
	w := sim.New(1, sched.Calm(), simnet.Calm(), nil)
	t.Cleanup(w.Close)
	r := New(w, client.NewRecorder(), nil)
	s := &replicaOfSix{Node: r.AddNode(w.AddMachine("b1", simdisk.Config{}, sched.ClockParams{}))}
	s.Recovery.LogDirs = []string{"/data"}
	r.Monitor = NewMonitor(r, []cluster.Voter{{ID: 1}})
	s.g = r.Monitor

	s.commit(&meta.RegisterBrokerRecord{BrokerID: 1})
	s.create(meta.UUID{7})
	if !r.Verdict.OK() {
		t.Fatal(r.Verdict.Violations)
	}
	return s
}

// commit appends a record to the metadata log. The monitor does not scan it.
func (s *replicaOfSix) commit(body meta.Body) {
	value := meta.AppendRecord(nil, meta.Record{Body: body})
	batch := client.Encode(client.BatchSpec{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}, []client.Record{{Value: value}})
	binary.BigEndian.PutUint64(batch, s.metadataEnd)
	binary.BigEndian.PutUint32(batch[12:], 1) // the leader epoch
	s.metadata = append(s.metadata, batch...)
	s.metadataEnd++
	s.Disk.WriteFile("/data/"+MetadataDir+"/00000000000000000000.log", s.metadata)
}

func (s *replicaOfSix) create(id meta.UUID) {
	s.commit(&meta.TopicRecord{Name: "t", TopicID: id})
	s.commit(&meta.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	s.Disk.WriteFile(watchedDir+"/partition.metadata", []byte("version: 0\ntopic_id: "+base64.RawURLEncoding.EncodeToString(id[:])))
	s.Disk.WriteFile(segmentPath(0), ledBytes(0, 6))
	s.g.Refresh()
	s.g.Replicas.Told("t-0", 6)
	s.g.Check()
}

func (s *replicaOfSix) recreate() {
	s.commit(&meta.RemoveTopicRecord{TopicID: meta.UUID{7}})
	s.Disk.RemoveFolder(watchedDir)
	s.create(meta.UUID{8})
}

func (s *replicaOfSix) recordDeletion(below int64) {
	s.commit(&meta.NoOpRecord{Change: meta.RemovalsChange{TopicID: meta.UUID{7}, Removals: meta.Removals{DeletedBelow: below}}})
}

// expect scans the disk. It wants one violation of the invariant, or else one use of the exemption.
func (s *replicaOfSix) expect(t *testing.T, name string, excused bool, e checker.Exemption, invariant string) {
	t.Helper()
	s.g.Check()
	v := s.r.Verdict
	uses := v.Counts().Exemptions[e.String()]
	reported := len(v.Violations) > 0 && v.Violations[0].Invariant == invariant
	if (excused && (!v.OK() || uses != 1)) || (!excused && !reported) {
		t.Errorf("%s: got the violations %v, and %d uses of %v", name, v.Violations, uses, e)
	}
}

func TestAReplicaMayEmptyItsLogOnlyIfAllRecordsAreDeleted(t *testing.T) {
	for _, c := range []struct {
		name                             string
		recorded, leaderStart, restartAt int64
		recreated, excused               bool
	}{
		{name: "the leader has deleted all", leaderStart: 6, restartAt: 6, excused: true},
		{name: "the leader has kept one", leaderStart: 5, restartAt: 6},
		{name: "a mirror skips ahead", recorded: 9, restartAt: 9, excused: true},
		{name: "the skip is not recorded", recorded: 5, restartAt: 9},
		{name: "the files vanish without a restart", recorded: 9},
		{name: "an earlier topic had deleted all", recorded: 6, leaderStart: 6, recreated: true, restartAt: 6},
	} {
		s := newReplicaOfSix(t)
		s.recordDeletion(c.recorded)
		s.g.Replicas.Starts(2, "t-0", c.leaderStart)
		if c.recreated {
			s.recreate()
		}
		if c.restartAt > 0 {
			s.HandleFact(storage.ProducersDropped{Path: watchedDir, Offset: c.restartAt})
		}
		s.Disk.RemoveFile(segmentPath(0))
		s.expect(t, c.name, c.excused, checker.DeletedRecords, checker.ElectableReplicasComplete)
	}
}

// withEmptyBatch returns the six records, with an empty batch in place of offset 3.
func withEmptyBatch() []byte {
	empty := record.AppendEmptyBatch(nil, record.Header{ProducerID: record.NoProducerID})
	record.Stamp(empty, 3, 1)
	return slices.Concat(ledBytes(0, 3), empty, ledBytes(4, 2))
}

func (s *replicaOfSix) repair() {
	s.Disk.WriteFile(segmentPath(0)+".swap", withEmptyBatch())
	newCleanup(s.r).swapped(s.Node, segmentPath(0)+".swap")
}

func TestARepairMayEmptyABatchWhoseDeletionIsOnlyRecorded(t *testing.T) {
	for name, below := range map[string]int64{"deleted": 4, "not deleted": 3} {
		s := newReplicaOfSix(t)
		s.recordDeletion(below)
		s.repair()
		s.expect(t, name, below == 4, checker.RepairedGap, checker.OffsetAndEpochUnique)
	}
}

func TestARemovedBatchExcusesNothingInARecreatedTopic(t *testing.T) {
	for name, recreated := range map[string]bool{"same topic": false, "new topic": true} {
		s := newReplicaOfSix(t)
		s.recordDeletion(4)
		s.repair()
		s.Disk.RemoveFile(segmentPath(0) + ".swap")
		if recreated {
			s.recreate()
		}
		s.Disk.WriteFile(segmentPath(0), withEmptyBatch())
		s.expect(t, name, !recreated, checker.RepairedGap, checker.OffsetAndEpochUnique)
	}
}
