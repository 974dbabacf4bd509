package promise

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/coordinator"
	"seedlog/checker/logfile"
	"seedlog/node/coord"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
)

// transactionState is what the checks of transactions remember.
type transactionState struct {
	// owners maps each issued producer id to its transactional id, or to "" for an idempotent producer.
	owners map[int64]string
	// opened and prepared hold the batches of __transaction_state that list a partition in an ongoing and in a
	// prepared transaction, respectively.
	opened   map[writeKey][]*ledger.Batch
	prepared map[decision][]*ledger.Batch
	markers  map[decision][]*ledger.Batch
	// newest holds the highest epoch in which each producer has written to each partition. The keys leave
	// writeKey.epoch at 0.
	newest map[writeKey]int16
	// forced holds the markers that an operator has sent.
	forced map[decision]bool
}

// writeKey names what a producer writes to a partition in one epoch.
type writeKey struct {
	producer int64
	epoch    int16
	coordinator.Partition
}

type decision struct {
	writeKey
	commit bool
}

func (w *watcher) watchTransactions(tap *wiretap.Tap) {
	w.transactions = transactionState{
		owners: map[int64]string{}, opened: map[writeKey][]*ledger.Batch{}, prepared: map[decision][]*ledger.Batch{},
		markers: map[decision][]*ledger.Batch{}, newest: map[writeKey]int16{}, forced: map[decision]bool{},
	}
	tap.OnRequest(func(x *wiretap.Exchange) {
		switch req := x.Request.(type) {
		case *kmsg.WriteTxnMarkersRequest:
			if w.r.ServerNamed(x.Client) == nil {
				w.noteForced(req)
			}
		case *kmsg.ProduceRequest:
			w.notePlanted(req)
		}
	})
	w.l.OnWrite(func(s *harness.Server, b, _ *ledger.Batch) {
		switch {
		case b.Writer != s.ID:
		case b.Log.Topic == coord.TxnTopic:
			for _, id := range b.Stored.Touched {
				w.transactionChanged(s, b, id)
			}
		case b.ProducerID >= 0:
			w.producerWrote(s, b)
		}
	})
}

func (w *watcher) noteForced(req *kmsg.WriteTxnMarkersRequest) {
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			for _, index := range t.Partitions {
				key := writeKey{m.ProducerID, m.ProducerEpoch, coordinator.Partition{Topic: t.Topic, Index: index}}
				w.transactions.forced[decision{key, m.Committed}] = true
			}
		}
	}
}

// notePlanted looks for records that a client produces directly to __transaction_state, and remembers which
// transactional id owns each producer id in them.
func (w *watcher) notePlanted(req *kmsg.ProduceRequest) {
	if len(req.Topics) == 0 || req.Topics[0].Topic != coord.TxnTopic || len(req.Topics[0].Partitions) == 0 {
		return
	}
	batches, _, _ := logfile.Scan(req.Topics[0].Partitions[0].Records)
	for i := range batches {
		planted, _, _ := coordinator.Transactions(nil).Apply(&batches[i])
		for id, t := range planted { //order: into a map
			w.transactions.owners[t.ProducerID] = id
		}
	}
}

func (w *watcher) transactionChanged(s *harness.Server, b *ledger.Batch, id string) {
	before, after := b.Before().Transactions[id], b.Stored.Transactions[id]
	w.judge(checker.TransactionSteps, checker.TransactionStateDurable, s, id, cmp.Or(
		w.unlessTruncated(checker.TransactionSteps, b.Log, id, coordinator.CheckTransactionStep(before, after)),
		unless(w.l.TransactionLog(id) == b.Log, "the transactional id does not belong to %v", b.Log),
	))
	if after == nil {
		return
	}
	if before == nil || before.ProducerID != after.ProducerID {
		w.judge(checker.ProducerIDs, checker.EpochsMonotonic, s, id, w.issue(after.ProducerID, id))
	}
	for _, p := range after.Partitions {
		if key := (writeKey{after.ProducerID, after.ProducerEpoch, p}); after.Ongoing() {
			w.transactions.opened[key] = append(w.transactions.opened[key], b)
		} else if d := (decision{key, after.Commits()}); after.Prepared() {
			w.transactions.prepared[d] = append(w.transactions.prepared[d], b)
		}
	}
	if before.Prepared() && after.Completed() {
		w.completed(s, b, id, before)
	}
}

// completed checks that every partition has committed its marker when a transaction completes.
func (w *watcher) completed(s *harness.Server, b *ledger.Batch, id string, t *coordinator.Transaction) {
	prepare := b.Prev
	for !slices.Contains(prepare.Stored.Touched, id) {
		prepare = prepare.Prev
	}
	for _, p := range t.Partitions {
		err := w.marked(writeKey{t.ProducerID, t.ProducerEpoch, p}, t.Commits(), prepare.Event)
		// The partition refuses the marker if it has a higher epoch of the producer. An operator's marker may have brought that
		// epoch in, and has then ended the transaction. Or a permitted loss in __transaction_state has taken the coordinator's record.
		newest := w.transactions.newest[writeKey{producer: t.ProducerID, Partition: p}]
		switch {
		case err == nil:
		case newest > t.ProducerEpoch && w.transactions.endedByOperator(writeKey{t.ProducerID, newest, p}),
			newest >= t.ProducerEpoch && len(w.r.TxnLosses(id)) > 0 && w.r.Excuse(checker.Markers, checker.LossWindow),
			w.everDeleted(p.Topic) && w.r.Excuse(checker.Markers, checker.DeletedTopic):
			err = nil
		default:
			err = fmt.Errorf("it completes after %v: %w", t, err)
		}
		w.judge(checker.Markers, checker.MarkersMatchDecision, s, id, err)
	}
}

// endedByOperator reports whether the partition has appended a marker that an operator has sent for the producer's epoch.
func (t *transactionState) endedByOperator(key writeKey) bool {
	return slices.ContainsFunc([]decision{{key, true}, {key, false}}, func(d decision) bool { return t.forced[d] && len(t.markers[d]) > 0 })
}

// producerWrote checks that a transactional batch or marker, which a leader has just appended, agrees with the
// records in __transaction_state.
func (w *watcher) producerWrote(s *harness.Server, b *ledger.Batch) {
	p := coordinator.Partition{Topic: b.Log.Topic, Index: b.Log.Index}
	key := writeKey{b.ProducerID, b.ProducerEpoch, p}
	anyEpoch := writeKey{producer: b.ProducerID, Partition: p}
	w.transactions.newest[anyEpoch] = max(w.transactions.newest[anyEpoch], b.ProducerEpoch)
	if marker, ok := b.Marker(); ok {
		d := decision{key, marker.Commit}
		w.transactions.markers[d] = append(w.transactions.markers[d], b)
		if !w.transactions.forced[d] {
			err := w.decided(key, marker.Commit)
			restored := w.r.Bucket != nil && !w.replicas.roles[replicaKey{s.ID, b.Log}].leads
			if err != nil && restored && w.decided(writeKey{key.producer, key.epoch + 1, p}, marker.Commit) == nil {
				w.r.Excuse(checker.Markers, checker.RestoredMarker)
				err = nil
			}
			w.judge(checker.Markers, checker.MarkersMatchDecision, s, p, err)
		}
	} else if b.IsTransactional() && s.SettingsIn(w.l.Metadata.Latest().Image).TxnVerification {
		absent := fmt.Errorf("%v is appended for producer %d in epoch %d, which has not added the partition to a transaction", b, key.producer, key.epoch)
		w.judge(checker.TransactionSteps, checker.TransactionsEnd, s, p, anyOf(w.transactions.opened[key], absent, (*ledger.Batch).Committed))
	}
}

// decided checks that the coordinator has committed the decision that a marker carries.
func (w *watcher) decided(key writeKey, commit bool) error {
	absent := fmt.Errorf("no coordinator has decided commit=%v for producer %d in epoch %d", commit, key.producer, key.epoch)
	records := w.transactions.prepared[decision{key, commit}]
	return anyOf(records, absent, (*ledger.Batch).Committed)
}

// marked returns an error unless key's partition has a replicated marker for key's producer and epoch: a
// COMMIT marker if commit is true, and otherwise an ABORT marker. The marker must have been written at or
// after the given trace event number.
func (w *watcher) marked(key writeKey, commit bool, since uint64) error {
	absent := fmt.Errorf("%v has no new marker with commit=%v for producer %d in epoch %d", key.Partition, commit, key.producer, key.epoch)
	return anyOf(w.transactions.markers[decision{key, commit}], absent, func(b *ledger.Batch) error {
		if b.Event < since {
			return absent
		}
		return w.committed(checker.Markers, b)
	})
}
