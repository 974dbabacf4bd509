package expect

// An ID with fewer outputs than input records has two explanations. The application merges records on purpose, as a batching
// aggregator does, or a fault has lost some. The logs look the same, but the order of fetches, sends and crashes does not.

const (
	// Without a record that is plainly lost, an application must have kept keptMin records that it could have merged, and
	// keptFactor times as many as it lacks.
	keptMin, keptFactor = 8, 4
)

// Ledger follows the input records that share their IDs, and tells a loss from a merge. It takes the events in their order.
// A stretch is the time between two crashes of the application.
type Ledger struct {
	open map[ID]*account // in this stretch
	// replayed counts the records of this stretch that will be fetched again, and whose outputs are therefore spare.
	replayed map[ID]int
	// lost counts the records of earlier stretches that no output has followed.
	lost map[ID]int
	// kept counts the records that were fetched together with another of their ID, and still got an output of their own.
	kept int
	// interrupted counts the records that a crash may have cost their output, but that a later output may also include.
	interrupted int
	// outlived is set if such a record was already waiting when the next one with its ID was fetched.
	outlived bool
}

// account is the state of one ID since it last had an output for each input record.
type account struct {
	owed       int
	unanswered int // fetched since the last output
	together   int // fetched with another record of the ID
	fetches    int
	failed     map[uint64]bool // the contents of the outputs that were sent in vain
}

// NewLedger returns an empty Ledger.
func NewLedger() *Ledger {
	return &Ledger{open: map[ID]*account{}, replayed: map[ID]int{}, lost: map[ID]int{}}
}

// Fetch notes the records of one fetch. Only those that are fetched for the last time must get an output.
func (l *Ledger) Fetch(last, replayed []ID) {
	for _, id := range replayed {
		l.replayed[id]++
	}

	counts := map[ID]int{}
	for _, id := range last {
		counts[id]++
	}

	for id, n := range counts {
		if l.open[id] == nil {
			l.open[id] = &account{failed: map[uint64]bool{}}
		}
		a := l.open[id]
		a.owed += n
		a.unanswered += n
		a.together += n - 1
		a.fetches++
	}
}

// Write notes an output with the hash of its content.
func (l *Ledger) Write(id ID, content uint64) {
	a := l.open[id]
	if a == nil && l.replayed[id] > 0 {
		l.replayed[id]--
		return
	}
	if a == nil {
		delete(l.lost, id) // the records have survived the crash, in an outbox or in another instance
		return
	}

	a.owed--
	a.unanswered = 0
	delete(a.failed, content)
	if a.owed == 0 {
		l.kept += a.together
		delete(l.open, id)
	}
}

// Fail notes an output that was refused or aborted.
func (l *Ledger) Fail(id ID, content uint64) {
	if a := l.open[id]; a != nil {
		a.failed[content] = true
	}
}

// Crash ends a stretch.
func (l *Ledger) Crash() {
	for id, a := range l.open {
		lost := min(a.owed, max(a.unanswered, len(a.failed)))
		if lost > 0 {
			l.lost[id] += lost
		}
		l.interrupted += a.owed - lost
		l.outlived = l.outlived || (a.owed > lost && a.fetches > 1)
	}
	clear(l.open)
	clear(l.replayed)
}

// ShowsLoss reports whether the application has one output for each input record, except where a fault has hit it.
func (l *Ledger) ShowsLoss() bool {
	plain := len(l.lost) > 0
	for _, a := range l.open {
		if a.owed > len(a.failed) {
			return false // no fault explains this one
		}
		plain = true
	}

	if plain {
		return l.interrupted <= l.kept
	}
	return l.interrupted > 0 && !l.outlived && l.kept >= max(keptMin, keptFactor*l.interrupted)
}
