package storage

import (
	"seedlog/clock/task"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// StartVerification is [producer.State.StartVerification]. It also returns the coordinator epoch of
// the producer's last marker, or -1. The guard is valid in the current leader epoch only.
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

// AppendTxn appends one transactional batch or marker that passes the check. It is Stage for a
// client's batch and Append for a coordinator's.
func (l *Log) AppendTxn(t *task.T, leaderEpoch int32, batch []byte, origin Origin, check producer.TxnCheck) (info AppendInfo, err error) {
	h, err := record.ParseHeader(batch)
	if err != nil {
		return info, err
	}
	l.gate.Enter(t)
	if err = l.admitTxn(leaderEpoch, &h, check); err == nil {
		info, err = l.appendLeader(t, leaderEpoch, batch, origin, origin == Client)
	}
	l.gate.Leave(t)
	if err == nil && !info.Duplicate {
		err = l.flushIfDue(t, &info)
	}
	return info, err
}

// admitTxn runs under the Gate.
func (l *Log) admitTxn(leaderEpoch int32, h *record.Header, check producer.TxnCheck) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if leaderEpoch < max(l.epochs.Latest(), l.fence) {
		return nil // appendLeader refuses it, with an error that clients retry
	}
	return l.producers.AdmitTxn(h, check)
}
