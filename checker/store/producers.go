package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// Snapshot is a parsed .snapshot file, which holds the state of a partition's producers at Offset.
//
//	version 2 | crc-32c 4 | count 4 | count × entry
//	entry: producer id 8 | epoch 2 | last sequence 4 | last offset 8 | offset delta 4 |
//	       timestamp 8 | coordinator epoch 4 | current transaction's first offset 8
type Snapshot struct {
	Offset  int64
	Entries []ProducerEntry
}

// ProducerEntry is one producer of a snapshot.
type ProducerEntry struct {
	ID           int64
	Epoch        int16
	LastSequence int32
	LastOffset   int64
	OffsetDelta  int32
	Timestamp    int64
	// TxnFirstOffset is where its open transaction begins, or -1.
	TxnFirstOffset int64
}

const snapshotEntrySize = 46

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func parseSnapshot(offset int64, b []byte) (Snapshot, error) {
	s := Snapshot{Offset: offset}
	be := binary.BigEndian
	if len(b) < 10 {
		return s, fmt.Errorf("%d bytes", len(b))
	}
	if v := be.Uint16(b); v != 1 {
		return s, fmt.Errorf("version %d", v)
	}
	if want, got := be.Uint32(b[2:]), crc32.Checksum(b[6:], castagnoli); want != got {
		return s, fmt.Errorf("CRC %08x, computed %08x", want, got)
	}
	n := int(be.Uint32(b[6:]))
	rest := b[10:]
	if n*snapshotEntrySize != len(rest) {
		return s, fmt.Errorf("%d entries in %d bytes", n, len(rest))
	}
	for ; len(rest) > 0; rest = rest[snapshotEntrySize:] {
		if int64(be.Uint64(rest[38:])) < -1 && int64(be.Uint64(rest[26:])) == -1 {
			continue // not a producer: Seedlog stores extra data in entries that Kafka drops as expired
		}
		s.Entries = append(s.Entries, ProducerEntry{
			ID: int64(be.Uint64(rest)), Epoch: int16(be.Uint16(rest[8:])), LastSequence: int32(be.Uint32(rest[10:])),
			LastOffset: int64(be.Uint64(rest[14:])), OffsetDelta: int32(be.Uint32(rest[22:])), Timestamp: int64(be.Uint64(rest[26:])),
			TxnFirstOffset: int64(be.Uint64(rest[38:])),
		})
	}
	return s, nil
}

// forgot reports whether the leader that appended b may have had no state for the producer's previous batch
// (the parameter "last"), so that b is allowed any sequence number. If so, it records the exemption. lastMs is
// the producer's timestamp before b.
func (p *Partition) forgot(v *checker.Verdict, o *Options, last, b *logfile.Batch, lastMs int64) bool {
	between := func(off int64) bool { return last.Base < off && off <= b.Base }
	emptied := slices.ContainsFunc(o.Forgot, between)

	// A replica that replays a compacted log cannot know whether the removed offsets had batches of the producer. If the
	// producer's timestamps have expired, it accepts any sequence, as Kafka does for such a producer in any log.
	skipped := o.ProducersExpire && p.archive.removedAny(last.Last+1, b.Base)
	compacted := slices.ContainsFunc(o.Lost, between) && (p.archive.mayLack(last) || skipped)
	return (emptied && v.Excuse(checker.Sequences, checker.LostRecords)) ||
		(compacted && v.Excuse(checker.Sequences, checker.CutCompactedLog)) ||
		(o.expired(lastMs, last.Last, b.Base) && v.Excuse(checker.Sequences, checker.ExpiredProducer))
}

func (o *Options) expired(lastMs, after, upTo int64) bool {
	return o.ProducersExpire && (o.Expired == nil || o.Expired(lastMs, after, upTo))
}

// Forgetting describes the occasions on which a replica may have expired an idle producer's state.
type Forgetting struct {
	// RemovedAt is where the log ended when a periodic expiry removed the producer, or math.MaxInt64.
	RemovedAt int64
	// Loaded is set if the replica reloaded its producer state when the producer may already have been due to
	// expire. A reload does not report which producers it drops.
	Loaded bool
}

// forgetting returns how the replica may have expired the producer of the given batch. lastMs is the timestamp
// that expiry uses.
func (o *Options) forgetting(last *logfile.Batch, lastMs int64) Forgetting {
	if o.ProducersExpire && o.Forgotten != nil {
		return o.Forgotten(last.ProducerID, lastMs, last.Last)
	}
	return Forgetting{RemovedAt: math.MaxInt64, Loaded: o.expired(lastMs, last.Last, math.MaxInt64)}
}

// checkSequences checks I18. For each producer and epoch, sequence numbers are contiguous, apart from wrapping
// around, and none repeats. A producer's epoch never decreases. Where producer state may have expired, or a
// permitted loss left none, the next batch is allowed any epoch and sequence number.
func (p *Partition) checkSequences(v *checker.Verdict, o Options) {
	type state struct {
		id     int64
		epoch  int16
		next   int32
		last   logfile.Batch
		lastMs int64 // the lowest timestamp among the batch state.last and the markers after it
	}
	if strings.HasPrefix(p.Name, "__consumer_offsets-") {
		return // the coordinator gives every transactional batch sequence 0
	}
	var states []state
	p.Batches(func(b *logfile.Batch) {
		i := slices.IndexFunc(states, func(s state) bool { return s.id == b.ProducerID })
		if i >= 0 && b.IsControl() {
			states[i].lastMs = min(states[i].lastMs, b.MaxTs)
		}
		if b.ProducerID < 0 || b.IsControl() || b.BaseSequence < 0 {
			return
		}
		v.Count(checker.Sequences, 1)
		if i < 0 {
			states = append(states, state{id: b.ProducerID})
			i = len(states) - 1
		} else if s := states[i]; b.ProducerEpoch < s.epoch && !p.forgot(v, &o, &s.last, b, s.lastMs) {
			v.Failf(checker.EpochsMonotonic, p.Name, "producer %d: epoch %d at offset %d follows the higher epoch %d",
				b.ProducerID, b.ProducerEpoch, b.Base, s.epoch)
		} else if b.ProducerEpoch == s.epoch && b.BaseSequence != s.next && !p.forgot(v, &o, &s.last, b, s.lastMs) {
			v.Failf(checker.SequencesContiguous, p.Name, "producer %d epoch %d: sequence %d at offset %d, want %d (after batch %d-%d)",
				b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Base, s.next, s.last.Base, s.last.Last)
		} else if b.ProducerEpoch > s.epoch && b.BaseSequence != 0 && !p.forgot(v, &o, &s.last, b, s.lastMs) {
			v.Failf(checker.SequencesContiguous, p.Name, "producer %d: epoch %d begins with sequence %d at offset %d, want sequence 0",
				b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Base)
		}
		states[i] = state{b.ProducerID, b.ProducerEpoch, logfile.Add(b.LastSequence(), 1), *b, p.ExpiryMs(b)}
	})
}

// checkSnapshots checks I17: each producer snapshot matches a replay of the log up to its offset. Producers
// whose batches are all below the first segment cannot be replayed, and are skipped.
func (p *Partition) checkSnapshots(v *checker.Verdict, o Options) {
	if end := p.LogEndOffset(); o.Closed && end > 0 && !slices.ContainsFunc(p.Snapshots, func(s Snapshot) bool { return s.Offset == end }) {
		v.Failf(checker.ProducerStateMatchesLog, p.Name, "the log was closed at end offset %d without a producer snapshot there", end)
	}
	for _, s := range p.Snapshots {
		where := fmt.Sprintf("%s/%020d.snapshot", p.Name, s.Offset)
		if len(p.Segments) > 0 && s.Offset < p.Segments[0].Base {
			continue
		}
		if s.Offset > p.LogEndOffset() {
			v.Failf(checker.ProducerStateMatchesLog, where, "the snapshot is beyond the log end offset %d", p.LogEndOffset())
			continue
		}
		var want []logfile.Batch
		p.Batches(func(b *logfile.Batch) {
			if b.Last >= s.Offset || b.ProducerID < 0 || (!b.IsControl() && b.BaseSequence < 0) {
				return
			}
			if i := slices.IndexFunc(want, func(w logfile.Batch) bool { return w.ProducerID == b.ProducerID }); i >= 0 {
				want[i] = *b
			} else {
				want = append(want, *b)
			}
		})
		for _, w := range want {
			v.Count(checker.Snapshots, 1)
			i := slices.IndexFunc(s.Entries, func(e ProducerEntry) bool { return e.ID == w.ProducerID })
			problem := fmt.Sprintf("lacks producer %d, which wrote batch %d-%d", w.ProducerID, w.Base, w.Last)
			if i >= 0 {
				problem = s.Entries[i].differs(&w)
			}
			f := Forgetting{RemovedAt: math.MaxInt64}
			if open := w.IsTransactional() && !w.IsControl(); i < 0 && !open {
				f = o.forgetting(&w, p.ExpiryMs(&w))
			}
			switch {
			case problem == "", f.RemovedAt <= s.Offset:
			case f.Loaded:
				v.Excuse(checker.Snapshots, checker.ExpiredProducer)
			case (i < 0 || s.Entries[i].LastOffset < w.Last) && p.archive.mayLack(&w):
				v.Excuse(checker.Snapshots, checker.CompactedBatch)
			default:
				v.Failf(checker.ProducerStateMatchesLog, where, "%s", problem)
			}
		}
	}
}

// differs describes how the entry disagrees with its producer's last batch, or returns "".
func (e ProducerEntry) differs(w *logfile.Batch) string {
	switch open := w.IsTransactional() && !w.IsControl(); {
	case open != (e.TxnFirstOffset >= 0) || e.TxnFirstOffset > w.Base:
		return fmt.Sprintf("producer %d: the snapshot's open transaction starts at offset %d, which disagrees with the log (open after offset %d: %v)",
			e.ID, e.TxnFirstOffset, w.Last, open)
	case w.IsControl() && e.Epoch == w.ProducerEpoch:
	case e.Epoch != w.ProducerEpoch || e.LastSequence != w.LastSequence() || e.LastOffset != w.Last || int64(e.OffsetDelta) != w.Last-w.Base:
		return fmt.Sprintf("producer %d: the snapshot has epoch %d, sequence %d at offset %d; the log has epoch %d, sequence %d at offset %d",
			e.ID, e.Epoch, e.LastSequence, e.LastOffset, w.ProducerEpoch, w.LastSequence(), w.Last)
	}
	return ""
}
