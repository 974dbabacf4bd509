package libclient

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// ClockSkew is how much the brokers' clocks may differ. A transaction can time out that much sooner.
const ClockSkew = 100 * time.Millisecond

// transaction is a producer's open transaction.
type transaction struct {
	name  string
	added []Partition
	// started is set if the coordinator may know of the transaction. failed is set if the transaction must be
	// aborted.
	started, failed bool
}

// Begin starts a transaction with the given name. It only changes the producer's local state, and sends no
// request.
func (p *Producer) Begin(name string) {
	p.txn = transaction{name: name}
	p.fencing.Call = p.History.Now()
	p.fencing.Timeout = p.TxnTimeout - ClockSkew
}

// note records r, the client's reaction to a response: the transaction may have failed, and the producer may
// need to bump its epoch. Protocol version 2 needs no explicit epoch bump, because each EndTxn bumps the
// epoch.
func (p *Producer) note(r reaction) {
	p.txn.failed = p.txn.failed || r != succeed
	p.bumping = p.bumping || (r == bump && p.Library.protocol1)
}

// extend sends a request that adds to the transaction. It returns false if the transaction has failed and must
// be aborted.
func (p *Producer) extend(t *task.T, to client.Destination, req kmsg.Request) bool {
	if !p.txn.failed {
		p.txn.started = true
		_, r := p.call(t, to, req)
		p.note(r)
	}
	return !p.txn.failed
}

func (p *Producer) addPartition(t *task.T, to Partition) bool {
	p.txn.started = true
	if !p.Library.protocol1 || slices.Contains(p.txn.added, to) {
		return !p.txn.failed
	}
	p.txn.added = append(p.txn.added, to)
	return p.extend(t, client.TxnCoordinator(p.TransactionalID), p.identity.AddPartitions(0, to.Topic.Name, to.Index))
}

// SendOffset adds the offset of a consumer that assigns its partitions itself. See SendMemberOffset.
func (p *Producer) SendOffset(t *task.T, group string, of Partition, offset int64) bool {
	return p.SendMemberOffset(t, &Member{Group: group, Generation: -1}, of, offset)
}

// SendMemberOffset adds an offset to the transaction, with the member's ID and generation (KIP-447). It returns false
// if the transaction must be aborted.
func (p *Producer) SendMemberOffset(t *task.T, m *Member, of Partition, offset int64) bool {
	group := m.Group
	op := p.begin(contract.Op{Kind: contract.Commit, Group: group, Partition: of.String(), Offset: offset, Txn: p.txn.name, Generation: max(0, m.Generation)})
	if p.Library.protocol1 {
		p.extend(t, client.TxnCoordinator(p.TransactionalID), p.identity.AddOffsets(0, group))
	}
	return p.endCommit(op, p.extend(t, client.GroupCoordinator(group), p.identity.Commit(0, m.Member, of.Topic.Name, [16]byte{}, offset, of.Index)))
}

// Commit flushes and commits the transaction. If that fails, the application must call Abort.
func (p *Producer) Commit(t *task.T) bool {
	op := p.begin(contract.Op{Kind: contract.CommitTxn, Txn: p.txn.name, TransactionalID: p.TransactionalID})
	p.Flush(t, 0)
	return p.end(op, !p.txn.failed && p.endTxn(t, true))
}

// Abort aborts the transaction, and discards the batches that have not been sent. If the abort fails and no
// epoch bump can recover from that, the producer enters a fatal error state.
func (p *Producer) Abort(t *task.T) {
	op := p.begin(contract.Op{Kind: contract.AbortTxn, Txn: p.txn.name})
	p.txn.failed = true
	p.purge()
	p.Flush(t, 0)
	if !p.end(op, p.endTxn(t, false)) && !p.bumping {
		p.die(kmsg.EndTxn, p.code)
	}
	if p.bumping {
		p.init(t)
	}
}

func (p *Producer) endTxn(t *task.T, commit bool) bool {
	if !p.txn.started {
		return p.Alive()
	}
	resp, r := p.call(t, client.TxnCoordinator(p.TransactionalID), p.identity.End(0, commit))
	p.note(r)
	if r == succeed && !p.Library.protocol1 {
		p.identity.Adopt(resp)
	}
	return r == succeed
}
