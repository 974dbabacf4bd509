package moment

// An orphan is an open transaction of a dead process. A broker keeps it until its timeout, and an application may rely on
// that: Flink saves a transaction in a checkpoint, and commits it after a restart. An orphan therefore stays open, unless the
// application itself waits for its end. That happens if each start has a new transactional ID, so that nothing fences the old one.

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/testcluster"
)

// orphan says how the running processes wait for the transaction of a dead one.
type orphan struct {
	// blocksOffsets is set if a consumer has asked for offsets that are pending in the transaction. That consumer resumes
	// from its group's offsets, so it repeats the work that an abort undoes.
	blocksOffsets bool
	// reader has fetched one of the transaction's partitions with read_committed since readSince.
	reader    *connection
	readSince time.Time
}

// initProducerID forgets a transaction whose ID a new producer has taken over.
func (x *exchange) initProducerID(req *kmsg.InitProducerIDRequest) {
	onResponse(x, func(resp *kmsg.InitProducerIDResponse) {
		if req.TransactionalID != nil && resp.ErrorCode == 0 {
			delete(x.transactions, *req.TransactionalID)
		}
	})
}

func (x *exchange) offsetFetch(req *kmsg.OffsetFetchRequest) {
	if !req.RequireStable || x.conn.owner == Outsider {
		return
	}
	asked := func(c commit) bool {
		return c.group == req.Group || slices.ContainsFunc(req.Groups, func(g kmsg.OffsetFetchRequestGroup) bool { return g.Group == c.group })
	}
	for _, t := range x.transactions {
		if t.orphan != nil && slices.ContainsFunc(t.commits, asked) {
			t.orphan.blocksOffsets = true
		}
	}
}

// AbortBlockingOrphans aborts the orphans that block a group's offsets, or have blocked a reader for the given time. A reader
// must wait, because another thread of its process may be about to commit the orphan. The result has the transactional IDs.
func (w *Watcher) AbortBlockingOrphans(ctx context.Context, patience time.Duration) []string {
	return w.abortOrphans(ctx, func(t *transaction) bool {
		o := t.orphan
		if o.reader == nil || w.conns[o.reader.id] == nil {
			o.reader = w.readerOf(t)
			o.readSince = time.Now()
		}
		return o.blocksOffsets || (o.reader != nil && time.Since(o.readSince) >= patience)
	})
}

// readerOf returns a connection of the application that cannot read past a transaction, or nil.
func (w *Watcher) readerOf(t *transaction) *connection {
	for _, c := range w.conns {
		for p := range t.partitions {
			if _, reads := c.positions[p]; reads && c.readsCommitted && c.owner != Outsider {
				return c
			}
		}
	}
	return nil
}

// AbortOrphans aborts all orphans. Call it when no process is left that could commit one.
func (w *Watcher) AbortOrphans(ctx context.Context) {
	w.abortOrphans(ctx, func(*transaction) bool { return true })
}

// abortOrphans calls due() with the Watcher locked.
func (w *Watcher) abortOrphans(ctx context.Context, due func(*transaction) bool) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, expireTimeout)
	defer cancel()

	var chosen []testcluster.Transaction
	w.mu.Lock()
	for id, t := range w.transactions {
		if t.orphan != nil && due(t) {
			chosen = append(chosen, t.Transaction)
			put(w.aborted, t.Transaction, true) // before the abort, because a commit may race with it
			delete(w.transactions, id)
		}
	}
	w.mu.Unlock()

	for _, t := range chosen {
		if w.cluster.ExpireTransaction(ctx, t) == nil { // an error usually means that the transaction has ended already
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// AbortedTooEarly returns the transactional ID of an aborted orphan that the application then failed to commit, or "".
func (w *Watcher) AbortedTooEarly() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.abortedTooEarly
}
