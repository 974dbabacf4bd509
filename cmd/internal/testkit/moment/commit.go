package moment

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/testcluster"
)

type groupPartition struct {
	group string
	testcluster.Partition
}

// commit is an offset that a client wants to commit.
type commit struct {
	groupPartition
	offset int64
}

// emitCommit emits Committing or Committed if the commit advances its group's offset.
func (x *exchange) emitCommit(step Step, c commit) {
	if previous := x.committed[c.groupPartition]; c.offset > previous {
		x.emit(step, Event{Topic: c.Topic, Partition: c.Index, From: previous, To: c.offset})
	}
	if step == Committed {
		put(x.committed, c.groupPartition, c.offset)
	}
}

func (x *exchange) offsetCommit(req *kmsg.OffsetCommitRequest) {
	commits := map[testcluster.Partition]commit{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			where := x.in(t.Topic, t.TopicID, p.Partition).Where()
			commits[where] = commit{groupPartition{req.Group, where}, p.Offset}
			x.emitCommit(Committing, commits[where])
		}
	}
	onResponse(x, func(resp *kmsg.OffsetCommitResponse) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					x.emitCommit(Committed, commits[x.in(t.Topic, t.TopicID, p.Partition).Where()])
				}
			}
		}
	})
}

func (x *exchange) txnOffsetCommit(req *kmsg.TxnOffsetCommitRequest) {
	txn := x.transaction(req.TransactionalID, req.ProducerID, req.ProducerEpoch)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			key := groupPartition{req.Group, x.in(t.Topic, t.TopicID, p.Partition).Where()}
			txn.commits = append(slices.DeleteFunc(txn.commits, func(c commit) bool { return c.groupPartition == key }), commit{key, p.Offset})
		}
	}
}

func (x *exchange) endTxn(req *kmsg.EndTxnRequest) {
	txn := x.transaction(req.TransactionalID, req.ProducerID, req.ProducerEpoch)
	if !req.Commit {
		txn.commits = nil
	}
	for _, c := range txn.commits {
		x.emitCommit(Committing, c)
	}
	onResponse(x, func(resp *kmsg.EndTxnResponse) {
		if resp.ErrorCode != 0 {
			if req.Commit && x.aborted[txn.Transaction] {
				x.abortedTooEarly = txn.ID
			}
			return
		}
		if x.transactions[txn.ID] == txn {
			delete(x.transactions, txn.ID)
		}
		for _, c := range txn.commits {
			x.emitCommit(Committed, c)
		}
	})
}

// acknowledgements holds the last batch that a member of a share group acknowledges in each partition.
type acknowledgements map[testcluster.Partition]Event

func (a acknowledgements) begin(x *exchange, e Event) {
	a[e.Where()] = e
	x.emit(Committing, e)
}

func (a acknowledgements) end(x *exchange, in Event, code int16) {
	if e, ok := a[in.Where()]; ok && code == 0 {
		x.emit(Committed, e)
	}
}

func (x *exchange) shareFetch(req *kmsg.ShareFetchRequest) {
	x.emit(Polling, Event{})
	acks := acknowledgements{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			for _, b := range p.AcknowledgementBatches {
				acks.begin(x, x.in("", t.TopicID, p.Partition).between(b.FirstOffset, b.LastOffset+1))
			}
		}
	}
	onResponse(x, func(resp *kmsg.ShareFetchResponse) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				e := x.in("", t.TopicID, p.Partition)
				acks.end(x, e, p.AcknowledgeErrorCode)
				for _, r := range p.AcquiredRecords {
					x.emit(Fetched, e.between(r.FirstOffset, r.LastOffset+1))
				}
			}
		}
	})
}

func (x *exchange) shareAcknowledge(req *kmsg.ShareAcknowledgeRequest) {
	acks := acknowledgements{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			for _, b := range p.AcknowledgementBatches {
				acks.begin(x, x.in("", t.TopicID, p.Partition).between(b.FirstOffset, b.LastOffset+1))
			}
		}
	}
	onResponse(x, func(resp *kmsg.ShareAcknowledgeResponse) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				acks.end(x, x.in("", t.TopicID, p.Partition), p.ErrorCode)
			}
		}
	})
}
