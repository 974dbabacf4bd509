package logmodel

// This file repairs a compacted log from a replica that lags. That replica has not compacted, so it may have records whose
// transaction it has not seen end, while the damaged log has removed them and forgotten their abort.

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/logtest"
)

// laggingPeer is a replica that has only the first of the leader's batches.
type laggingPeer struct {
	log     *storage.Log
	missing []logtest.Parsed
}

// fetch appends up to n of the missing batches.
func (p *laggingPeer) fetch(t *task.T, n int) {
	for ; n > 0 && len(p.missing) > 0; n-- {
		must(p.log.AppendFollower(t, p.missing[0].Bytes))
		p.missing = p.missing[1:]
	}
}

// read is a [storage.Peer].
func (p *laggingPeer) read(t *task.T, offset int64) storage.PeerData {
	var f storage.Fetched
	defer f.Release()
	check(p.log.Integrity().ReadForRepair(t, offset, 300, &f))
	return storage.PeerData{Batches: fetchedBytes(t, &f), Aborted: slices.Clone(f.Aborted), Lags: true}
}

// repairFromLaggingPeer compacts and damages the log, and repairs it while the peer catches up. No tombstone may expire meanwhile.
func (s *session) repairFromLaggingPeer(writes []keyedWrite) {
	for _, w := range writes {
		s.write(s.t, s.l, w)
	}
	s.finish(s.t, s.l, 2, true)
	s.finish(s.t, s.l, 3, false)
	check(s.l.Roll(s.t))
	s.flush()
	check(s.dir.Checkpoints().WriteRecoveryPoints(s.t))

	t := s.m.t
	peer := &laggingPeer{log: must(s.dir.Create(s.t, "b", checkpoint.UUID{2}, 0, s.cfg)), missing: parseAll(readAll(s.t, s.l, storage.ToLogEnd))}
	peer.fetch(s.t, model.Range(t, "batches of the peer", 1, len(peer.missing)))
	s.compactFully()
	stored := parseAll(readAll(s.t, s.l, storage.ToLogEnd))
	s.m.flipBit(logFolder, stored[model.Range(t, "damaged batch", 0, len(stored)-1)].Bytes)
	for at, buf := int64(0), new([]byte); at < s.end; {
		at, _ = s.l.Integrity().Scrub(s.t, at, 1<<20, buf)
	}

	expiredBelow := model.Pick(t, "may have expired below", []int64{0, peer.log.LogEndOffset(), s.end})
	check(s.l.Integrity().Survey(s.t))
	for attemptsLeft := 3; s.l.Integrity().NeedsRepair(); {
		err := s.l.Integrity().Repair(s.t, []storage.Peer{peer.read}, expiredBelow)
		t.Logf("repair from a peer that ends at %d: %v", peer.log.LogEndOffset(), err)
		if errors.Is(err, storage.ErrNoCopy) {
			t.Reach("repair waits for the peer")
		} else {
			check(err)
		}
		if len(peer.missing) == 0 {
			attemptsLeft--
			ensure(attemptsLeft >= 0, "the peer has caught up, but the log still needs a repair: %v", err)
		}
		peer.fetch(s.t, 1)
		check(s.l.Integrity().Survey(s.t))
	}
	s.compare(s.t, s.l)
}
