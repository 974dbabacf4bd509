package audit

// Positions say how far consumers have come. They differ from the offsets in skipped.go, which judge each commit
// request: a position moves only when the commit's transaction has committed too.

import (
	"seedlog/cmd/internal/testkit/audit/diagnose"
	"seedlog/node/replica"
)

// consumerKey names a partition as one client ID or one group reads it.
type consumerKey struct {
	name      string
	partition replica.Key
}

// cursor follows one client ID through one partition.
type cursor struct {
	requested int64 // the offset of the latest fetch request
	next      int64 // the offset that the client needs next
	skippedTo int64 // the latest end of the partition at which the client has begun
	crashes   int32 // the value of Audit.crashes at the latest fetch request
	fetches   bool
	group     string // whose offset the client has last asked for
	assigned  bool   // it has not fetched since then
	end       int64  // the end of the partition as the client has looked it up, or 0 after a fetch there
}

func (a *Audit) cursor(client string, key replica.Key) *cursor {
	if c := entry(a, a.cursors, consumerKey{client, key}, len(client)); c != nil {
		return c
	}
	return &cursor{} // the memory limit has been reached
}

// moveCursor records the offset of a fetch request, and notices a consumer that skips to the end.
func (a *Audit) moveCursor(client string, key replica.Key, offset int64) {
	c := a.cursor(client, key)
	if offset > 0 && offset == c.end {
		if c.assigned || c.crashes != a.crashes || offset != c.next {
			c.skippedTo = offset
			a.journalSkip(client, key, c)
		}
		c.end = 0
	}
	c.requested = offset
	c.next = offset
	c.crashes = a.crashes
	c.fetches = true
	c.assigned = false
}

func (a *Audit) journalSkip(client string, key replica.Key, c *cursor) {
	e := journalEntry{Event: diagnose.Event{Kind: diagnose.BeganAtEnd, Client: client, Offset: c.end}, partition: key, offsets: span{0, c.end}}
	if committed := a.positions[consumerKey{c.group, key}]; committed != nil {
		e.Kind = diagnose.SoughtToEnd
		e.offsets.from = *committed
		if r := a.readers[key][client]; *committed < 0 || (r != nil && r.outOfRange) {
			e.Kind = diagnose.ResetToEnd
		}
	}
	a.journal.add(e)
}

// resume records the committed offset that a client was told, which is negative if the group has none.
func (a *Audit) resume(client, group string, key replica.Key, offset int64) {
	// The response to a commit may have been lost with its broker. An offset that is lower than the known one
	// may be older than a commit on another connection.
	if known := a.positions[consumerKey{group, key}]; known == nil || offset > *known {
		a.advance(commit{client: client, group: group, transactional: a.groups[group].transactional}, key, offset)
	}
	c := a.cursor(client, key)
	c.group = group
	c.assigned = true
	a.journal.add(journalEntry{Event: diagnose.Event{Kind: diagnose.Reassigned, Client: client, Group: group}, partition: key})
}

// advance records a committed offset that has taken effect.
func (a *Audit) advance(c commit, key replica.Key, offset int64) {
	position := entry(a, a.positions, consumerKey{c.group, key}, len(c.group))
	if position == nil {
		return
	}
	if offset > *position {
		a.journal.add(journalEntry{partition: key, offsets: span{*position, offset}, Event: diagnose.Event{
			Kind: diagnose.Committed, Client: c.client, Group: c.group, Offset: offset, Transactional: c.transactional, Unfenced: c.unfenced,
		}})
	}
	*position = offset
}
