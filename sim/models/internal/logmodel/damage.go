package logmodel

// This file damages a stored batch, and repairs it from another replica.

import (
	"bytes"
	"slices"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/index"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// crcStart is the position in a batch of the first byte that its CRC covers.
const crcStart = 21

// flipBit damages the stored copy of a batch.
func (m *machine) flipBit(folder string, batch []byte) {
	for _, in := range m.d.List(folder) {
		content, _ := m.d.ReadFile(folder + "/" + in.Name)
		if at := bytes.Index(content, batch); at >= 0 && logtest.IsLog(in.Name) {
			at += model.Range(m.t, "damaged byte", crcStart, len(batch)-1)
			m.d.AddFlaw(folder+"/"+in.Name, int64(at), []byte{content[at] ^ 1})
			return
		}
	}
	failf("no segment has the batch")
}

// damage flips a bit of a durable batch. The log is then repaired, or truncated at the damage. It may first be
// reloaded, so that its recovery meets the damage.
func (p *process) damage() {
	live := p.live()
	if len(live) < 3 {
		return
	}
	p.mc.spare(func() {
		p.sync(p.end)
		p.checkpoint()
	})
	b := &live[model.Range(p.mc.t, "batch", 1, len(live)-2)]
	if p.mc.storedRecoveryPoint(p.dirs[p.home]) < b.NextOffset() { // recovery would take the damage for a torn write
		return
	}
	p.doubt.damaged = true
	p.mc.flipBit(p.folder(), b.Bytes)
	diverged := p.mc.t.OneIn(4, "diverged")
	if !diverged && !b.HasProducerID() && b.Count > 0 && !p.mc.t.OneIn(3, "the peer's copy is equal") {
		b.Bytes = logtest.Batch(int(b.Count), 0, b.BaseTimestamp, nil)
		record.Stamp(b.Bytes, b.BaseOffset, b.LeaderEpoch)
	}
	if p.mc.t.OneIn(2, "found by recovery") {
		p.mc.spare(p.reopen)
	}
	if diverged {
		p.dropDamaged()
	}
	p.repair(model.Pick(p.mc.t, "expired below", []int64{0, p.end}))
	p.adopt(true)
}

// reopen loads the log again, and leaves the model as it is.
func (p *process) reopen() {
	for len(p.open) > 0 {
		d := p.open[0]
		p.open = p.open[1:]
		check(d.Close(p.t))
	}
	p.findLog()
}

// survey looks for damage in the whole log.
func (p *process) survey() {
	if p.l.Integrity().Unloaded() {
		p.mc.t.Reach("unloaded")
	} else if p.doubt.damaged {
		for at, buf := p.l.LocalStartOffset(), new([]byte); at < p.l.LogEndOffset(); {
			at, _ = p.l.Integrity().Scrub(p.t, at, 1<<20, buf)
		}
	}
	check(p.l.Integrity().Survey(p.t))
	// Bytes that stay unreadable count as damage, and damage above the recovery point as a torn write. The replica
	// fetches those records from its leader again. One or two read errors must lose nothing.
	point := p.l.SyncedEnd()
	reachesPoint := slices.ContainsFunc(p.l.Integrity().Damage(), func(d storage.Damage) bool { return d.To == point })
	if p.mc.failures > 2 && p.l.Integrity().Unloaded() && reachesPoint {
		p.doubt.minEnd = min(p.doubt.minEnd, point)
	}
}

// dropDamaged truncates the log where its damage begins.
func (p *process) dropDamaged() {
	p.survey()
	if damage := p.l.Integrity().Damage(); len(damage) > 0 {
		p.mayTruncateTo(p.endBelow(damage[0].From))
		check(p.l.Integrity().DropDamaged(p.t, damage[0].From))
		check(p.l.Integrity().Reload(p.t))
	}
}

// repair repairs the log from a replica that has the model's batches, as the broker's repairer does.
func (p *process) repair(expiredBelow int64) {
	for round := 0; p.l.Integrity().NeedsRepair() || (round == 0 && p.doubt.damaged); round++ {
		ensure(round < 10, "the log still needs a repair: %v", p.l.Integrity().Damage())
		p.survey()
		check(p.l.Integrity().Repair(p.t, []storage.Peer{p.peer}, expiredBelow))
		check(p.l.Integrity().Reload(p.t))
		p.mc.t.Reach("repaired")
	}
}

// peer is a [storage.Peer] that has the model's batches and one more.
func (p *process) peer(_ *task.T, offset int64) storage.PeerData {
	later := logtest.Batch(1, 0, p.ts, nil) // shows that a gap at the log's end has no records
	record.Stamp(later, p.end, p.epoch)
	data := storage.PeerData{Batches: append(p.bytesFrom(offset, p.end), later...)}
	_, aborted := logtest.Stable(p.batches, p.start, p.hw)
	for _, a := range aborted {
		if a.LastOffset >= offset {
			data.Aborted = append(data.Aborted, storage.AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
		}
	}
	return data
}

// padded reports whether a repair has put empty batches into offset gaps, or in place of aborted records.
func (p *process) padded() bool {
	all := readAll(p.t, p.l, storage.ToLogEnd)
	return len(without(all, isEmpty)) < len(all)
}

// checkPaddedAndEmpty compares the other batches of a padded log. It then empties the log, because the model has no
// empty batches.
func (p *process) checkPaddedAndEmpty() {
	all := readAll(p.t, p.l, storage.ToLogEnd)
	got, want := p.withoutAborted(all), p.withoutAborted(p.bytesFrom(p.start, p.l.LogEndOffset()))
	ensure(bytes.Equal(got, want), "the repaired log has %d bytes, want %d, %v", len(got), len(want), p.spec)
	p.checkAbortedAreListed(all)
	p.empty(p.start)
}

// checkAbortedAreListed checks that a read_committed consumer is told to skip each of the batches that is aborted.
func (p *process) checkAbortedAreListed(batches []byte) {
	for it := record.NewBatches(batches); it.Next(); {
		h := it.Header()
		visible := p.l.LogStartOffset() <= h.BaseOffset && h.BaseOffset < p.l.LastStableOffset()
		if !visible || isEmpty(h) || len(p.withoutAborted(it.Bytes())) > 0 {
			continue
		}
		var f storage.Fetched
		check(p.l.Read(p.t, h.BaseOffset, 1, storage.ToLastStable, true, &f))
		listed := slices.ContainsFunc(f.Aborted, func(a storage.AbortedTxn) bool { return a.ProducerID == h.ProducerID && a.FirstOffset <= h.BaseOffset })
		f.Release()
		ensure(listed, "the aborted batch at %d is not listed as aborted; %v", h.BaseOffset, p.spec)
	}
}

// withoutAborted returns the batches that have records, except the data of aborted transactions.
func (m *spec) withoutAborted(batches []byte) []byte {
	_, aborted := logtest.Stable(m.batches, m.start, m.hw)
	return without(batches, func(h *record.Header) bool {
		return isEmpty(h) || slices.ContainsFunc(aborted, func(a index.Txn) bool {
			return a.ProducerID == h.ProducerID && a.FirstOffset <= h.BaseOffset && h.BaseOffset < a.LastOffset
		})
	})
}

func isEmpty(h *record.Header) bool { return h.Count == 0 }

// without returns the batches for which drop returns false.
func without(batches []byte, drop func(*record.Header) bool) (rest []byte) {
	for it := record.NewBatches(batches); it.Next(); {
		if !drop(it.Header()) {
			rest = append(rest, it.Bytes()...)
		}
	}
	return rest
}
