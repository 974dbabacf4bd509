package storage

import (
	"seedlog/clock/task"
)

// Where nothing is acknowledged or read before it is synced (flush.messages=1), a small batch
// gains nothing by reaching the kernel earlier than the sync does. It is staged instead: it has
// its offsets, the producer state knows it, and it waits in memory to share one write with the
// others of its group commit.
//
//	      synced        log end          next offset
//	────────┼──────────────┼─────────────────┤
//	durable    in the file       staged
//
// What is staged lies above the log end, so no reader, index or checkpoint knows of it. Whoever
// does anything else to the log writes it first: see Log.enter.
const (
	stageBatchMax = 32 << 10  // above it a copy costs more than the system call it saves
	stageBytes    = 256 << 10 // of one log
	stagesPerDir  = 32        // logs that stage at a time; the others write each batch
)

// stage holds the staged batches of one log. Under its Gate.
type stage struct {
	batches []byte
	fill    fill // of the active segment's indexes, once the batches are written
}

// Stage is Append of a client's batches for a caller who sees to it that SyncTo follows wherever
// AppendInfo.MustSync says so. Until then they may be in memory only, between LogEndOffset and
// NextOffset, and the error of their write is that of SyncTo.
func (l *Log) Stage(t *task.T, leaderEpoch int32, batches []byte) (AppendInfo, error) {
	return l.append(t, leaderEpoch, batches, Client, true)
}

// NextOffset is the offset that the next record gets: the log end, unless batches are staged.
func (l *Log) NextOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nextOffset()
}

// nextOffset is NextOffset under mu.
func (l *Log) nextOffset() int64 { return max(l.leo.offset, l.stagedEnd) }

// tryStage stages one stamped batch, unless it has to be written at once. Under the Gate.
func (l *Log) tryStage(t *task.T, one []byte, cfg *Config) (staged bool, err error) {
	b, _, err := cutBatch(one)
	if err != nil || !l.mayStage(&b, t.UnixMilli(), cfg) {
		return false, err
	}
	if l.staged == nil {
		if l.staged = l.Dir().takeStage(); l.staged == nil {
			return false, nil
		}
		l.staged.fill = l.active().fill()
	}
	l.staged.batches = append(l.staged.batches, one...)
	l.staged.fill.note(b.size, b.MaxTimestamp, cfg.IndexIntervalBytes)
	l.mu.Lock()
	l.stagedEnd = b.NextOffset()
	l.mu.Unlock()
	return true, l.applyProducer(t, l.active(), &b.Header, one)
}

// mayStage reports that a batch is small and would change no file but the active .log and its
// indexes: it begins neither a segment nor an epoch, and ends no transaction. Under the Gate.
func (l *Log) mayStage(b *batch, nowMs int64, cfg *Config) bool {
	batchMax := task.Knob[int64](l.env.RT, "stage-batch-bytes", 64, stageBatchMax)
	heldMax := task.Knob[int64](l.env.RT, "stage-bytes", 256, stageBytes)
	s := l.active()
	written, held, fill := s.size.Load(), b.size, s.fill()
	if l.staged != nil {
		held, fill = held+int64(len(l.staged.batches)), l.staged.fill
	}
	small := b.size <= batchMax && held <= heldMax
	sameSegment := written > 0 && s.fits(b.LastOffset()) && !l.outgrown(s, written+held, &fill, b.MaxTimestamp, nowMs, cfg)
	return small && sameSegment && b.LeaderEpoch == l.LatestEpoch() && !b.IsControl()
}

// writeStaged writes what is staged, or drops it if the log does not serve. Under the Gate.
func (l *Log) writeStaged(t *task.T) error {
	if l.staged == nil {
		return nil
	}
	err := l.Err()
	if err == nil {
		cfg := l.Config()
		err = l.write(t, l.staged.batches, &cfg)
	}
	l.Dir().giveStage(l.staged)
	l.staged = nil
	l.mu.Lock()
	l.stagedEnd = 0
	l.mu.Unlock()
	return err
}

// enter takes the Gate for anything but a leader's append. Nothing is staged then: it is in the
// file, or Err tells why not.
func (l *Log) enter(t *task.T) {
	l.gate.Enter(t)
	_ = l.writeStaged(t)
}

// takeStage lends an empty stage, or nil if all are in use.
func (d *Dir) takeStage() *stage {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.spareStages); n > 0 {
		s := d.spareStages[n-1]
		d.spareStages = d.spareStages[:n-1]
		return s
	}
	if d.stages == task.Knob(d.env.RT, "stages-per-dir", 1, stagesPerDir) {
		return nil
	}
	d.stages++
	return new(stage)
}

func (d *Dir) giveStage(s *stage) {
	s.batches = s.batches[:0]
	d.mu.Lock()
	d.spareStages = append(d.spareStages, s)
	d.mu.Unlock()
}
