package txn

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"seedlog/clock"
)

// Shard holds the transactional ids of one partition of __transaction_state. One task uses it.
type Shard struct {
	cfg     Config
	now     Now
	ids     map[string]*entry
	idBytes int64 // the total length of the keys of ids
	staged  *stage
	ready   []waiter // commands whose wait for markers is over
	// committing holds the entries in the state PrepareCommit, which a [Pause] lists.
	committing map[string]*entry
	pause      pause
	takeover   takeover
	fx         Effects
	// Unserved counts the records that Replay skipped because their version is unknown.
	Unserved int64
}

// entry is a transactional id with its stored metadata and its in-memory state.
type entry struct {
	metadata
	id string
	// resumer is the ID and epoch of a producer that may not have learned of the last epoch bump. That producer
	// may repeat InitProducerId and get the current epoch instead of being fenced.
	resumer Producer
	// deadline is when the id's timer is due, for example to abort a timed-out transaction; see Expired.
	deadline clock.Instant
	waiters  []waiter
}

// stage holds a record that was returned in Effects.Record, until the caller reports Appended or Refused.
type stage struct {
	id      string
	record  Record
	applied func(e *entry)   // called once the record is appended; may be nil
	refused func(code int16) // called if the log rejects the record; never nil
}

// NewShard returns an empty shard.
func NewShard(cfg Config) *Shard {
	return &Shard{cfg: cfg, ids: map[string]*entry{}, committing: map[string]*entry{}}
}

// SetConfig changes the settings. Running timers keep their deadlines.
func (s *Shard) SetConfig(cfg Config) { s.cfg = cfg }

// entryBytes is the approximate memory of an idle transactional id with its timer, apart from its name.
const entryBytes = 400

// Size returns the number of transactional ids, and an estimate of their memory in bytes.
func (s *Shard) Size() (ids, bytes int64) {
	ids = int64(len(s.ids))
	return ids, ids*entryBytes + s.idBytes
}

// Replay applies one record. It is the only way in which stored state changes.
func (s *Shard) Replay(key, value []byte) error {
	id, m, err := decode(key, value)
	switch {
	case errors.Is(err, errUnknownVersion):
		s.Unserved++
	case err != nil:
		return err
	case m == nil && string(key) == checkedKey:
		s.takeover.decisions = nil
	case m == nil:
		s.takeover.replayed(id, nil, nil)
		if s.ids[id] != nil {
			s.idBytes -= int64(len(id))
		}
		delete(s.ids, id)
		delete(s.committing, id)
	default:
		e := s.ids[id]
		s.takeover.replayed(id, e, m)
		if e == nil {
			e = &entry{id: id}
			s.ids[id] = e
			s.idBytes += int64(len(id))
		}
		// Compaction may have removed the records in between, so m may complete a later transaction than e's.
		sameTxn := m.producer == e.producer && m.startMs == e.startMs
		if !e.prepared() || !m.completed() || !sameTxn {
			e.resumer = Producer{ID: NoProducerID}
		}
		e.metadata = *m
		if e.state == prepareCommit {
			s.committing[id] = e
		} else {
			delete(s.committing, id)
		}
		if m.bumpedBy != nil {
			e.resumer = *m.bumpedBy
		}
		if m.completed() && m.version >= Version2 {
			e.resumer = m.bumpedFrom()
		}
	}
	return nil
}

// Loaded starts a shard whose log was replayed. It finishes the transactions that an earlier
// coordinator had decided.
func (s *Shard) Loaded(now Now) Effects {
	s.begin(now)

	// This includes the prepared transactions. The log does not say which of their markers were written, and they have no
	// timeout, so they would stay open for ever unless all markers were sent again.
	for _, id := range slices.Sorted(maps.Keys(s.ids)) {
		s.enter(s.ids[id], s.ids[id].startMs)
	}

	s.takeover.begin(s)
	return s.end()
}

// Handle runs one command and returns what the caller must do as a result. k identifies the request that
// awaits the reply, and is ignored if the command has no reply.
func (s *Shard) Handle(k Ticket, c Command, now Now) Effects {
	s.begin(now)
	c.apply(s, k)
	return s.end()
}

// Appended tells the shard that the log has accepted Effects.Record. The returned effects may hold another
// record.
func (s *Shard) Appended(now Now) Effects {
	st := s.unstage(now)
	old := s.ids[st.id]
	wasOngoing := old != nil && old.state == ongoing
	if err := s.Replay(st.record.Key, st.record.Value); err != nil {
		panic(fmt.Sprintf("txn: own record does not replay: %v", err))
	}

	e := s.ids[st.id]
	if e != nil && !(wasOngoing && e.state == ongoing) {
		s.fx.Events = append(s.fx.Events, StateChanged{ID: e.id, Producer: e.producer, State: e.state})
		s.enter(e, now.UnixMs) // time the transaction from now, so that the append's duration does not count against its timeout
	}

	if st.applied != nil {
		st.applied(e)
	}
	return s.end()
}

// Refused tells the shard that appending Effects.Record failed with the given error code. The returned effects
// may hold another record.
func (s *Shard) Refused(code int16, now Now) Effects {
	s.unstage(now).refused(code)
	return s.end()
}

// enter acts on the new state of e. It requests the markers of a prepared transaction, and sets e's timer. The
// timeout of an ongoing transaction counts from startMs. See doc.go for the overview.
func (s *Shard) enter(e *entry, startMs int64) {
	switch {
	case e.prepared():
		s.fx.Markers = append(s.fx.Markers, e.markers())
		// A decision is final, so the transaction's timeout no longer applies. Expired would take it for a retry of the
		// completion, and complete the transaction without its markers.
		e.deadline = clock.Never
	case e.state == ongoing:
		e.deadline = s.endOf(startMs, int64(e.timeoutMs))
	default:
		s.ready = append(s.ready, e.waiters...)
		e.waiters = nil
		e.deadline = s.endOf(e.updateMs, s.cfg.IDExpirationMs)
	}
	s.setTimer(e)
}

// markers describes the markers of e's prepared transaction.
func (e *entry) markers() Markers {
	return Markers{ID: e.id, Producer: e.producer, Commit: e.state == prepareCommit, Version: e.version, Partitions: e.partitions}
}

// transition returns a copy of e's metadata with the current update time, which the caller edits into the next
// state.
func (s *Shard) transition(e *entry) metadata {
	m := e.metadata
	if !e.prepared() {
		m.bumpedBy = nil
	}
	m.previousID = e.producer.ID
	m.updateMs = s.now.UnixMs
	return m
}

// propose stages the record of m, or a tombstone if m is nil.
func (s *Shard) propose(id string, m *metadata, applied func(*entry), refused func(int16)) {
	s.staged = &stage{id: id, record: Record{Key: encodeKey(id)}, applied: applied, refused: refused}
	if m != nil {
		s.staged.record.Value = m.encode(s.cfg.Version)
	}
}

// proposeFor stages the record for a client's command. If the append fails, the client gets its error code.
func (s *Shard) proposeFor(k Ticket, id string, m metadata, applied func(*entry)) {
	s.propose(id, &m, applied, func(code int16) { s.reply(k, Failed(code)) })
}

func (s *Shard) reply(k Ticket, msg any) { s.fx.Replies = append(s.fx.Replies, Reply{k, msg}) }

func (s *Shard) begin(now Now) {
	if s.staged != nil {
		panic("txn: a step begins before the last record was appended or refused")
	}
	s.now = now
}

func (s *Shard) unstage(now Now) *stage {
	st := s.staged
	s.staged = nil
	s.now = now
	return st
}

// end runs the commands in s.ready until one needs an append, and returns the accumulated effects.
func (s *Shard) end() Effects {
	for s.staged == nil && len(s.ready) > 0 {
		w := s.ready[0]
		s.ready = slices.Delete(s.ready, 0, 1)
		w.command.apply(s, w.ticket)
	}
	fx := s.fx
	s.fx = Effects{}
	if s.staged != nil {
		fx.Record = &s.staged.record
	}
	return fx
}
