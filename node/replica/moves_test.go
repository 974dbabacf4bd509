package replica

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/meta/metatest"
	"seedlog/storage"
)

// placedTopic is like topicOf, and also assigns the replica to the log directory with ID dir.
func placedTopic(name string, id byte, dir meta.UUID) []meta.Body {
	bodies := topicOf(name, id, 0)
	bodies[1].(*meta.PartitionRecord).Directories = []meta.UUID{dir}
	return bodies
}

// assign assigns a topic's replica to a directory, as the controller does after a report. The caller must wait for
// that report first, because the broker ignores the response to a report that it has not made.
func (h *host) assign(id byte, dir meta.UUID) {
	h.t.Helper()
	change := meta.NewPartitionChange(meta.UUID{id}, 0)
	change.Directories = []meta.UUID{dir}
	h.apply(change)
	h.m.PlaceTold(Key{Topic: meta.UUID{id}}, dir)
}

func (h *host) fill(p *Partition, n int) {
	h.t.Helper()
	for range n {
		if _, _, err := h.append(p); err != nil {
			h.t.Error(err)
		}
	}
}

func (h *host) in(p *Partition, path string) bool { return p.Log().Dir().Path() == path }

// During a move, the broker reports the target directory to the controller once the future log has caught up.
// The future log replaces the replica's log only after the controller has responded.
func TestAReplicaMovesWhenTheControllerKnows(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	withDirs(t, paths, "", meta.Empty(), func(h *host) {
		h.apply(placedTopic("a", 7, meta.UUID{1})...)
		p := h.partition(7)
		h.fill(p, 20)
		if err := h.m.MoveTo(h.tk, "a", 0, paths[1]+"/"); err != nil {
			t.Error(err)
		}
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		f := h.m.FutureOf(p)
		if f == nil || f.LogEndOffset() != 20 || !h.in(p, paths[0]) {
			t.Errorf("the copy is %v, the replica in %s", f, p.Log().Dir().Path())
		}
		h.fill(p, 5)
		if !h.in(p, paths[0]) {
			t.Error("moved before the controller answered")
		}
		h.assign(7, meta.UUID{2})
		h.until("moved", func() bool { return h.in(p, paths[1]) })
		h.fill(p, 5)
		if o := p.Log().Offsets(); o.LogEnd != 30 || o.HighWatermark != 30 {
			t.Errorf("the log is %+v", o)
		}
		h.until("no copy", func() bool { return h.m.FutureOf(p) == nil })
		if dirNames(t, paths[1]) != "a-0" || !strings.HasSuffix(dirNames(t, paths[0]), "-delete") {
			t.Errorf("directories: %q and %q", dirNames(t, paths[0]), dirNames(t, paths[1]))
		}
		// A move to the current directory must do nothing, and send no report. MoveTo is called twice because the
		// first call waits for the previous move's final report, which must not be counted.
		if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil {
			t.Error(err)
		}
		told := h.reportCount()
		if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil || h.m.FutureOf(p) != nil || h.reportCount() != told {
			t.Errorf("a move to where it is: %v", err)
		}
	})
	image := metatest.Image(placedTopic("a", 7, meta.UUID{2})...)
	withDirs(t, paths, "", image, func(h *host) {
		if p := h.partition(7); !h.in(p, paths[1]) || p.Log().LogEndOffset() != 30 || p.Log().Integrity().WasUnclean() {
			t.Errorf("after a start in %s: %+v", p.Log().Dir().Path(), p.Log().Offsets())
		}
	})
}

// A cancelled move leaves the replica in place. If the broker has already reported the target directory, it
// keeps the future log until the controller has assigned the replica to the original directory again.
func TestAMoveIsTakenBack(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	withDirs(t, paths, "", meta.Empty(), func(h *host) {
		h.apply(placedTopic("a", 7, meta.UUID{1})...)
		p := h.partition(7)
		h.fill(p, 3)
		move := func(to string) {
			t.Helper()
			if err := h.m.MoveTo(h.tk, "a", 0, to); err != nil {
				t.Error(err)
			}
		}
		move(paths[1])
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		move(paths[0])
		h.until("told of the old one", func() bool { return h.lastReported() == meta.UUID{1} })
		if h.m.FutureOf(p) == nil {
			t.Error("the copy went before the controller knew")
		}
		// The controller's response to the earlier report of the target directory does not finish the cancellation.
		h.m.PlaceTold(p.Key(), meta.UUID{2})
		h.tk.Sleep(h.tk.Now().Add(50 * time.Millisecond))
		if h.m.FutureOf(p) == nil {
			t.Error("the copy went when the controller knew that the replica was to be there")
		}
		// The metadata now assigns the replica to the target directory. The move is cancelled, so the broker must keep
		// the future log until the controller has assigned the replica back.
		change := meta.NewPartitionChange(meta.UUID{7}, 0)
		change.Directories = []meta.UUID{{2}}
		h.apply(change)
		if h.m.FutureOf(p) == nil {
			t.Error("the copy went while the metadata had the replica there")
		}
		h.assign(7, meta.UUID{1})
		h.until("no copy", func() bool { return h.m.FutureOf(p) == nil })
		// The mover forgets the future log first, and then deletes its folder.
		h.until("no future folder", func() bool { return !strings.Contains(dirNames(t, paths[1]), "future") })
		if !h.in(p, paths[0]) {
			t.Errorf("in %s, beside %q", p.Log().Dir().Path(), dirNames(t, paths[1]))
		}
		// A move that is requested during a cancellation begins once the controller has confirmed the cancellation.
		move(paths[1])
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		first := h.m.FutureOf(p)
		move(paths[0])
		move(paths[1])
		h.until("told of the old one", func() bool { return h.lastReported() == meta.UUID{1} })
		h.assign(7, meta.UUID{1})
		h.until("another copy", func() bool { f := h.m.FutureOf(p); return f != nil && f != first })
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		h.assign(7, meta.UUID{2})
		h.until("moved", func() bool { return h.in(p, paths[1]) })
		h.fill(p, 1)
	})
}

// Deleting a topic deletes its future log too.
func TestADeletedReplicaHasNoCopy(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	withDirs(t, paths, "", meta.Empty(), func(h *host) {
		h.apply(placedTopic("a", 7, meta.UUID{1})...)
		h.fill(h.partition(7), 3)
		if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil {
			t.Error(err)
		}
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		h.apply(&meta.RemoveTopicRecord{TopicID: meta.UUID{7}})
		for _, path := range paths {
			if names := dirNames(t, path); !strings.HasSuffix(names, "-delete") || strings.Contains(names, " ") {
				t.Errorf("left behind: %q", names)
			}
		}
	})
}

// After a restart a move resumes, and keeps reporting the target directory if the controller already has it. A
// future log without a replica is deleted.
func TestAMoveResumesAfterARestart(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	image := metatest.Image(append(placedTopic("a", 7, meta.UUID{1}), placedTopic("b", 8, meta.UUID{1})...)...)
	withDirs(t, paths, "", image, func(h *host) {
		for _, x := range []byte{7, 8} {
			h.fill(h.partition(x), 3)
			if err := h.m.MoveTo(h.tk, h.partition(x).Topic(), 0, paths[1]); err != nil {
				t.Error(err)
			}
		}
		h.until("copied", func() bool {
			return h.m.FutureOf(h.partition(7)).LogEndOffset() == 3 && h.m.FutureOf(h.partition(8)).LogEndOffset() == 3
		})
	})
	image = metatest.Image(placedTopic("a", 7, meta.UUID{2})...)
	withDirs(t, paths, "", image, func(h *host) {
		p := h.partition(7)
		if !h.in(p, paths[0]) || h.m.FutureOf(p) == nil || h.m.FutureOf(p).LogEndOffset() != 3 {
			t.Errorf("in %s with a copy %v", p.Log().Dir().Path(), h.m.FutureOf(p))
		}
		if names := dirNames(t, paths[1]); strings.Contains(names, "b-0") && !strings.Contains(names, "-delete") {
			t.Errorf("the copy of a topic that is no more stays: %q", names)
		}
		if id, ok := h.m.PlaceOf(p.Key()); !ok || id != (meta.UUID{2}) {
			t.Errorf("the controller is to have it in %v", id)
		}
		h.m.PlaceTold(p.Key(), meta.UUID{2})
		h.until("moved", func() bool { return h.in(p, paths[1]) })
	})
}

// If the source directory is offline, neither the future log nor a new empty log replaces the replica. The
// replica is reported as lost.
func TestAFutureLogAloneIsNotServed(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	image := metatest.Image(placedTopic("a", 7, meta.UUID{1})...)
	withDirs(t, paths, "", image, func(h *host) {
		h.fill(h.partition(7), 3)
		if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil {
			t.Error(err)
		}
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
	})
	image = metatest.Image(placedTopic("a", 7, meta.UUID{2})...)
	k := Key{Topic: meta.UUID{7}}
	withDirs(t, paths, paths[0], image, func(h *host) {
		if _, err := h.m.Partition(k); !errors.Is(err, storage.ErrOffline) {
			t.Errorf("the partition: %v", err)
		}
		if id, ok := h.m.PlaceOf(k); !ok || id != meta.DirLost {
			t.Errorf("the controller is to have it in %v", id)
		}
	})
	withDirs(t, paths, "", image, func(h *host) {
		p := h.partition(7)
		h.m.PlaceTold(k, meta.UUID{2})
		h.until("moved", func() bool { return h.in(p, paths[1]) })
		if p.Log().LogEndOffset() != 3 {
			t.Errorf("ends at %d", p.Log().LogEndOffset())
		}
	})
}

// A move ends by renaming both the future log's folder and the old one. A crash between the two renames leaves
// two logs of the replica. The longer log is used, even if stale metadata names the other directory.
func TestOfTwoLogsOfAReplicaTheLongerIsTaken(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	image := metatest.Image(placedTopic("a", 7, meta.UUID{1})...)
	withDirs(t, paths, "", image, func(h *host) { h.fill(h.partition(7), 3) })
	if err := os.CopyFS(filepath.Join(paths[1], "a-0"), os.DirFS(filepath.Join(paths[0], "a-0"))); err != nil {
		t.Fatal(err)
	}
	later := metatest.Image(placedTopic("a", 7, meta.UUID{2})...)
	if err := os.Rename(filepath.Join(paths[0], "a-0"), filepath.Join(paths[0], "away")); err != nil {
		t.Fatal(err)
	}
	withDirs(t, paths, "", later, func(h *host) { h.fill(h.partition(7), 2) })
	if err := os.Rename(filepath.Join(paths[0], "away"), filepath.Join(paths[0], "a-0")); err != nil {
		t.Fatal(err)
	}
	withDirs(t, paths, "", image, func(h *host) {
		if p := h.partition(7); !h.in(p, paths[1]) || p.Log().LogEndOffset() != 5 {
			t.Errorf("in %s: %+v", p.Log().Dir().Path(), p.Log().Offsets())
		}
		if names := dirNames(t, paths[0]); !strings.HasSuffix(names, "-stray") { // the shorter log is kept as a stray, in case the longer one is damaged
			t.Errorf("left behind: %q", names)
		}
	})
}

// A follower that restarts its log at the leader's log start does not checkpoint that offset. A tiered log
// needs the checkpoint, so enabling tiering must write it.
func TestEnablingTieringStoresTheLogStart(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	image := metatest.Image(placedTopic("a", 7, meta.UUID{1})...)
	withDirs(t, paths, "", image, func(h *host) {
		if err := h.partition(7).Log().TruncateFullyAt(h.tk, 100); err != nil {
			t.Error(err)
		}
		on := "true"
		h.apply(&meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "a", Name: "remote.storage.enable", Value: &on})
		if b, err := os.ReadFile(filepath.Join(paths[0], "log-start-offset-checkpoint")); string(b) != "0\n1\na 0 100\n" {
			t.Errorf("the checkpoint is %q: %v", b, err)
		}
	})
}

// A folder that a finished move left behind lacks the later records, so it does not stand in for the
// replica while the new directory is offline.
func TestALeftoverFolderIsNotServed(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	before := metatest.Image(placedTopic("a", 7, meta.UUID{1})...)
	withDirs(t, paths, "", before, func(h *host) { h.fill(h.partition(7), 3) })
	if err := os.CopyFS(filepath.Join(paths[1], "a-0"), os.DirFS(filepath.Join(paths[0], "a-0"))); err != nil {
		t.Fatal(err)
	}
	moved := metatest.Image(placedTopic("a", 7, meta.UUID{2})...)
	withDirs(t, paths, paths[0], moved, func(h *host) { h.fill(h.partition(7), 2) })
	k := Key{Topic: meta.UUID{7}}
	withDirs(t, paths, paths[1], moved, func(h *host) {
		for range 2 {
			if _, err := h.m.Partition(k); !errors.Is(err, storage.ErrOffline) {
				t.Errorf("the partition: %v", err)
			}
			if id, ok := h.m.PlaceOf(k); ok {
				t.Errorf("the controller is to have it in %v", id)
			}
			h.apply(&meta.PartitionChangeRecord{TopicID: k.Topic, Leader: self})
		}
		if names := dirNames(t, paths[0]); names != "a-0" {
			t.Errorf("the old directory has %q", names)
		}
	})
	withDirs(t, paths, "", moved, func(h *host) {
		if p := h.partition(7); !h.in(p, paths[1]) || p.Log().LogEndOffset() != 5 {
			t.Errorf("in %s: %+v", p.Log().Dir().Path(), p.Log().Offsets())
		}
	})
}

// A partition's only replica was recreated while its log directory was absent. The original folder has records
// that the new one lacks, so it must not be deleted.
func TestAFolderWithRecordsOfItsOwnIsKept(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	image := metatest.Image(placedTopic("a", 7, meta.UUID{1})...)
	withDirs(t, paths, "", image, func(h *host) { h.fill(h.partition(7), 2) })
	bodies := placedTopic("a", 7, meta.UUID{2})
	bodies[1].(*meta.PartitionRecord).LeaderEpoch = 9
	later := metatest.Image(bodies...)
	withDirs(t, [2]string{t.TempDir(), paths[1]}, "", later, func(h *host) {
		h.fill(h.partition(7), 3)
		if _, err := h.partition(7).Log().Cleanup().DeleteRecords(h.tk, -1); err != nil {
			t.Error(err)
		}
	})
	withDirs(t, paths, "", later, func(h *host) {
		if p := h.partition(7); !h.in(p, paths[1]) {
			t.Errorf("in %s", p.Log().Dir().Path())
		}
		if names := dirNames(t, paths[0]); !strings.HasSuffix(names, "-stray") {
			t.Errorf("left behind: %q", names)
		}
	})
}

// MoveTo returns an error that explains why a move is impossible. A replica that does not exist yet is later
// created in the requested directory.
func TestInvalidMovesAreRejected(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	withDirs(t, paths, "", meta.Empty(), func(h *host) {
		elsewhere := topicOf("b", 8, 0)
		elsewhere[1].(*meta.PartitionRecord).Replicas, elsewhere[1].(*meta.PartitionRecord).ISR = []int32{self + 1}, []int32{self + 1}
		elsewhere[1].(*meta.PartitionRecord).Leader = self + 1
		h.apply(append(topicOf("a", 7, 0), elsewhere...)...)
		for _, c := range []struct {
			topic string
			index int32
			path  string
			want  error
		}{
			{"a", 0, "/no/such/dir", ErrUnknownDir},
			{"a", 1, paths[1], ErrUnknownPartition},
			{"a", -1, paths[1], ErrUnknownPartition},
			{"none", 0, paths[1], ErrUnknownPartition},
			{"b", 0, paths[1], ErrNoReplica},
			{strings.Repeat("x", storage.FutureNameMax-1), 0, paths[1], ErrNameTooLong},
		} {
			if err := h.m.MoveTo(h.tk, c.topic, c.index, c.path); !errors.Is(err, c.want) {
				t.Errorf("%s-%d to %s: %v, want %v", c.topic, c.index, c.path, err, c.want)
			}
		}
		h.apply(topicOf("none", 9, 0)...)
		if p := h.partition(9); !h.in(p, paths[1]) {
			t.Errorf("the replica came to %s", p.Log().Dir().Path())
		}
		// A move to an offline directory fails.
		p := h.partition(7)
		other := 1
		if h.in(p, paths[1]) {
			other = 0
		}
		h.m.Dirs()[other].Dir.Fail(errors.New("the disk burns"))
		if err := h.m.MoveTo(h.tk, "a", 0, paths[other]); !errors.Is(err, storage.ErrOffline) {
			t.Errorf("to an offline directory: %v", err)
		}
		h.fill(p, 1)
	})
}

// If a move's target directory fails, the replica stays in the source directory, and the broker reports that
// directory to the controller. If the source fails, the replica is offline and the future log does not replace
// it.
func TestADirectoryThatFailsEndsTheMove(t *testing.T) {
	for failing := range 2 {
		paths := [2]string{t.TempDir(), t.TempDir()}
		image := metatest.Image(placedTopic("a", 7, meta.UUID{1})...)
		withDirs(t, paths, "", image, func(h *host) {
			p := h.partition(7)
			h.fill(p, 3)
			if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil {
				t.Error(err)
			}
			h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
			h.m.Dirs()[failing].Dir.Fail(errors.New("the disk burns"))
			h.until("told of the old one", func() bool { return h.lastReported() == meta.UUID{1} })
			h.assign(7, meta.UUID{2}) // a late assignment to the target must not complete the move
			if !h.in(p, paths[0]) || (p.Log().Err() == nil) != (failing == 1) {
				t.Errorf("in %s: %v", p.Log().Dir().Path(), p.Log().Err())
			}
			if failing == 1 {
				h.fill(p, 1)
			}
		})
		withDirs(t, paths, "", image, func(h *host) {
			p := h.partition(7)
			if want := int64(3 + failing); !h.in(p, paths[0]) || p.Log().LogEndOffset() != want {
				t.Errorf("after a start in %s to %d", p.Log().Dir().Path(), p.Log().LogEndOffset())
			}
			h.until("copied on", func() bool { return h.m.FutureOf(p).LogEndOffset() == p.Log().LogEndOffset() })
		})
	}
}

// Truncating a log also truncates its future log.
func TestACopyFollowsATruncation(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	withDirs(t, paths, "", meta.Empty(), func(h *host) {
		h.apply(placedTopic("a", 7, meta.UUID{1})...)
		p := h.partition(7)
		h.fill(p, 10)
		if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil {
			t.Error(err)
		}
		h.until("copied", func() bool { return h.m.FutureOf(p).LogEndOffset() == 10 })
		if err := p.Log().TruncateTo(h.tk, 4); err != nil {
			t.Error(err)
		}
		h.apply(&meta.PartitionChangeRecord{TopicID: meta.UUID{7}, Leader: self, LeaderRecoveryState: meta.RecoveryUnchanged})
		h.fill(p, 9) // append in the next leader epoch, until the log is longer than the future log was
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		h.assign(7, meta.UUID{2})
		h.until("moved", func() bool { return h.in(p, paths[1]) })
		if epoch, end := p.Log().Epochs().EndOffsetForEpoch(0); epoch != 0 || end != 4 {
			t.Errorf("epoch %d ends at %d", epoch, end)
		}
		for _, at := range []int64{0, 3, 4, 9, 12} {
			b, err := p.Log().ReadInto(h.tk, at, 1, storage.ToLogEnd, true, nil)
			want := int32(1)
			if at < 4 {
				want = 0
			}
			if err != nil || len(b) < 16 || int32(b[15]) != want {
				t.Errorf("offset %d: epoch %v of %d bytes: %v", at, b[12:16], len(b), err)
			}
		}
	})
}

// A follower that has missed a tombstone empties its log, and fetches other records with the same offsets and leader epoch.
func TestACopyBeginsAgainWithTheLog(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	withDirs(t, paths, "", metatest.Image(placedTopic("a", 7, meta.UUID{1})...), func(h *host) {
		p := h.partition(7)
		h.fill(p, 3)
		if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil {
			t.Error(err)
		}
		h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		if err := p.Log().TruncateFullyAt(h.tk, 0); err != nil {
			t.Error(err)
		}
		h.fill(p, 3)
		h.assign(7, meta.UUID{2})
		h.until("moved", func() bool { return h.in(p, paths[1]) })
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.diverged == 0 {
			t.Error("the copy has kept the earlier records")
		}
	})
}

// The log may have lost a tombstone whose value the copy has, so a resumed copy begins again unless it is past all expired ones.
func TestAResumedCopyMissesNoTombstone(t *testing.T) {
	for expiredBelow, restarts := range map[int64]int{3: 0, 4: 1} {
		paths := [2]string{t.TempDir(), t.TempDir()}
		topic := placedTopic("a", 7, meta.UUID{1})
		withDirs(t, paths, "", metatest.Image(topic...), func(h *host) {
			h.fill(h.partition(7), 3)
			if err := h.m.MoveTo(h.tk, "a", 0, paths[1]); err != nil {
				t.Error(err)
			}
			h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
		})
		topic[1].(*meta.PartitionRecord).Removals.ExpiredBelow = expiredBelow
		withDirs(t, paths, "", metatest.Image(topic...), func(h *host) {
			h.until("told", func() bool { return h.lastReported() == meta.UUID{2} })
			h.mu.Lock()
			defer h.mu.Unlock()
			if h.diverged != restarts {
				t.Errorf("with tombstones expired below %d, the copy of 3 records began again %d times", expiredBelow, h.diverged)
			}
		})
	}
}

// The throttle limits a move's rate, except in the last step, which blocks appends.
func TestACopyIsThrottled(t *testing.T) {
	paths := [2]string{t.TempDir(), t.TempDir()}
	withDirs(t, paths, "", meta.Empty(), func(h *host) {
		h.cfg.AlterLogDirsThrottledRate = 1
		h.cfg.ReplicaFetchMaxBytes = 1
		h.apply(topicOf("a", 7, 0)...)
		p := h.partition(7)
		h.fill(p, 50)
		to := paths[1]
		if h.in(p, to) {
			to = paths[0]
		}
		if err := h.m.MoveTo(h.tk, "a", 0, to); err != nil {
			t.Error(err)
		}
		h.until("a first piece", func() bool { return h.m.FutureOf(p).LogEndOffset() > 0 })
		began := h.tk.Now()
		h.until("a second", func() bool { return h.tk.Now().Sub(began) > 3*throttlePause })
		if end := h.m.FutureOf(p).LogEndOffset(); end >= 50 {
			t.Errorf("copied to %d in no time", end)
		}
	})
}

// reportCount returns the number of reports to the controller.
func (h *host) reportCount() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.reported)
}

// A topic can be deleted after a move has exchanged the logs, and before it has reported that. Both directories are
// then empty, so each must get one of the next two replicas.
func TestADeletionAtTheEndOfAMoveKeepsPlacementEven(t *testing.T) {
	withDirs(t, [2]string{t.TempDir(), t.TempDir()}, "", meta.Empty(), func(h *host) {
		h.apply(placedTopic("a", 7, meta.UUID{1})...)
		p := h.partition(7)
		from, to := h.m.env.dirs[0].Dir, h.m.env.dirs[1].Dir
		future, err := to.CreateFuture(h.tk, "a", meta.UUID{7}, 0, p.log.Config())
		if err == nil {
			_, err = p.log.Mover().Exchange(h.tk, future, func(*task.T) (bool, error) { return true, nil })
		}
		if err != nil {
			t.Error(err)
			return
		}
		h.apply(&meta.RemoveTopicRecord{TopicID: meta.UUID{7}})
		movable{p, h.m.catalog}.Swapped(from, to)

		h.apply(topicOf("b", 8, 0)...)
		h.apply(topicOf("c", 9, 0)...)
		if dir := h.partition(8).log.Dir(); dir == h.partition(9).log.Dir() {
			t.Errorf("both new replicas are in %s", dir.Path())
		}
	})
}
