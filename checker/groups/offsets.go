package groups

import "seedlog/checker"

// Kind is a kind of operation on a committed offset.
type Kind string

// The kinds of operations.
const (
	Commit         Kind = "commit"
	CommitExpiring Kind = "commit-expiring" // a commit with such a short retention that the offset may expire at any moment
	Stage          Kind = "stage"           // a TxnOffsetCommit; its offset stays pending until CommitTxn or AbortTxn
	CommitTxn      Kind = "commit-txn"
	AbortTxn       Kind = "abort-txn"
	Delete         Kind = "delete"      // deletes the offset or its whole group
	Subscribe      Kind = "subscribe"   // the group has a member that reads the topic
	Unsubscribe    Kind = "unsubscribe" // the subscribed member may have left
	Read           Kind = "read"
	ReadStable     Kind = "read-stable" // a successful OffsetFetch with require_stable
)

// Op is one successful operation. Offset is the offset that it wrote or read, or -1 if there was none.
type Op struct {
	Kind   Kind
	Offset int64
}

// Offsets is the history of one committed offset. The operations ran one after another, never concurrently.
type Offsets struct {
	Group string
	Ops   []Op
}

// offsetModel is the expected state of a committed offset after the operations so far.
type offsetModel struct {
	value      int64
	expiring   bool // the current offset was committed with CommitExpiring
	mayBeGone  bool // the offset may have expired since it was last read
	subscribed bool
	staged     int64 // the pending offset of the open transaction, or -1 if there is none
	readEarly  bool  // a ReadStable succeeded despite a pending offset; this is a violation if the transaction commits
}

// Check reports the first operation whose result is inconsistent with the earlier operations.
func (h *Offsets) Check() (v checker.Verdict) {
	m := offsetModel{value: -1, staged: -1}
	for i, op := range h.Ops {
		if problem := m.apply(op); problem != "" {
			v.Failf(checker.OffsetsLinearizable, h.Group, "%s: %v", problem, h.Ops[:i+1])
			break
		}
		m.mayBeGone = m.expiring && (m.mayBeGone || !m.subscribed)
	}
	return v
}

func (m *offsetModel) apply(op Op) (problem string) {
	switch op.Kind {
	case Commit, CommitExpiring: // a plain commit overrides an earlier offset whose transaction is still open
		m.value = op.Offset
		m.expiring = op.Kind == CommitExpiring
		m.mayBeGone = false
		m.staged = -1
	case Delete:
		m.value = -1
		m.staged = -1
	case Stage:
		m.staged = op.Offset
	case CommitTxn:
		if m.readEarly {
			return "a stable read ignored a pending offset"
		}
		if m.staged >= 0 {
			m.value = m.staged
			m.expiring = false
			m.staged = -1
		}
	case AbortTxn: // an earlier ReadStable is no violation, since a timeout may have aborted the transaction before that read
		m.staged = -1
		m.readEarly = false
	case Subscribe, Unsubscribe:
		m.subscribed = op.Kind == Subscribe
	case Read, ReadStable:
		if op.Offset != m.value && (op.Offset != -1 || !m.mayBeGone) {
			return "the last read returned a wrong offset"
		}
		m.value = op.Offset
		m.mayBeGone = false
		m.readEarly = m.readEarly || (op.Kind == ReadStable && m.staged >= 0)
	}
	return ""
}
