package storage

import (
	"seedlog/clock/task"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// StartVerification returns the Verification to pass along with a producer's transactional batch, or nil if
// its transaction is already open on this partition; see [producer.State.StartVerification]. The Verification
// is valid in the current leader epoch only. The second result is the coordinator epoch of the producer's last
// marker, or -1.
func (l *Log) StartVerification(id int64, epoch int16, firstSeq int32, nowMs int64) (v *producer.Verification, coordinatorEpoch int32, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	coordinatorEpoch = -1
	if e, ok := l.producers.Entry(id); ok {
		coordinatorEpoch = e.CoordinatorEpoch
	}
	v, err = l.producers.StartVerification(id, epoch, firstSeq, nowMs)
	return v, coordinatorEpoch, err
}

// AppendTxn appends one transactional batch or marker, if it passes the given [producer.TxnCheck]. It behaves
// like Stage for a client's batch, and like Append for a coordinator's.
func (l *Log) AppendTxn(t *task.T, leaderEpoch int32, batch []byte, origin Origin, check producer.TxnCheck) (info AppendInfo, err error) {
	h, err := record.ParseHeader(batch)
	if err != nil {
		return info, err
	}
	w := l.enterStaged(t)
	if err = w.admitTxn(leaderEpoch, &h, check); err == nil {
		info, err = w.appendLeader(t, leaderEpoch, batch, origin, origin == Client)
	}
	l.gate.Leave(t)
	if err == nil && !info.Duplicate {
		err = l.flushIfDue(t, &info)
	}
	return info, err
}

func (w *writer) admitTxn(leaderEpoch int32, h *record.Header, check producer.TxnCheck) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if leaderEpoch < max(w.epochs.Latest(), w.fence) {
		return nil // appendLeader will refuse the stale leader epoch, with an error that clients retry
	}
	return w.producers.AdmitTxn(h, check)
}
