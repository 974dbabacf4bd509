package main

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const transactionsSettings = `transaction.state.log.num.partitions=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=50`

var transactionsAllowed = []allowance{
	{"AddPartitionsToTxn v3: *Partitions:[0 0]*", "*[0#2].ErrorCode: seedlog= kafka=NONE", "A partition that is named twice is answered once."},
	{"InitProducerID v*: init, ongoing, epoch -1", "State: seedlog=Ongoing,* kafka=CompleteAbort,*", abortsSuccessor},
	{"InitProducerID v*: init, ongoing, epoch +1", "ErrorCode: seedlog=*PRODUCER* kafka=NONE", abortsBeforeCheck},
	{"EndTxn v5: commit=true, *, epoch -1", "ErrorCode: seedlog=PRODUCER_FENCED kafka=INVALID_TXN_STATE", fencedAfterAbort},
	{"EndTxn v5: * in version 1, epoch -1", "ErrorCode: seedlog=PRODUCER_FENCED kafka=*", noRetryInVersion1},
	{"EndTxn v*: commit=true, committed in version 2, epoch -1", "ErrorCode: seedlog=NONE kafka=*PRODUCER*", provenCommit},
}

const (
	abortsSuccessor   = "Both fence the stale producer. Kafka first aborts the transaction of its successor."
	abortsBeforeCheck = "Kafka aborts before it checks the epoch, so an epoch that nobody was given passes on the retry."
	fencedAfterAbort  = "Kafka Streams recovers only from PRODUCER_FENCED after a timeout (KAFKA-20785)."
	noRetryInVersion1 = "Version 1 bumped no epoch, so this is no retry. Kafka can give the fenced producer its successor's epoch."
	provenCommit      = "Flink repeats a commit of version 2 in version 1, and reports a loss of data if it is fenced."
)

// A txnStep is one request in a transaction. Its body can use the variables $txn (the transactional ID),
// $producer (the producer ID) and $e (the producer epoch).
type txnStep struct {
	name    string
	key     kmsg.Key
	version int16
	body    string
}

const (
	txnOwner  = `TransactionalID:$txn ProducerID:$producer ProducerEpoch:$e `
	txnTopics = `Topics:[{Topic:~x Partitions:[0]}] `
)

func initStep(version int16, owner string) txnStep {
	return txnStep{"init", kmsg.InitProducerID, version, `TransactionalID:$txn TransactionTimeoutMillis:600000 ` + owner}
}

func addStep(version int16) txnStep {
	return txnStep{"add", kmsg.AddPartitionsToTxn, version, txnOwner + txnTopics + `Transactions:[{` + txnOwner + txnTopics + `}]`}
}

func endStep(version int16, commit bool) txnStep {
	return txnStep{fmt.Sprint("commit=", commit), kmsg.EndTxn, version, fmt.Sprint(txnOwner, "Commit:", commit)}
}

func produceStep(version int16, topic string) txnStep {
	return txnStep{"produce", kmsg.Produce, version,
		fmt.Sprintf(`TransactionID:$txn Acks:-1 TimeoutMillis:30000 Topics:[{Topic:~%s TopicID:$id-%[1]s Partitions:[{Records:$batch}]}]`, topic)}
}

func offsetsStep(version int16) txnStep {
	return txnStep{"offsets", kmsg.TxnOffsetCommit, version, txnOwner + `Group:$txn Topics:[{Topic:~x TopicID:$id-x Partitions:[{Offset:7}]}]`}
}

// step sends the request s with the current producer epoch plus delta. It then waits until the coordinator has
// finished writing any transaction markers.
func (b *broker) step(s txnStep, delta int16) (resp kmsg.Response) {
	epoch := b.vars["$epoch"].(int16) + delta
	b.vars["$e"], b.vars["$batch"] = epoch, batch(attributes(16), producedBy(b.vars["$producer"].(int64), epoch, 0))
	b.await("markers", func() bool {
		resp = b.do(s.key, s.version, s.body)
		return flatten(resp)["ErrorCode"] != kerr.ConcurrentTransactions.Message
	})
	b.awaitTxn(func(state string) bool { return !strings.HasPrefix(state, "Prepare") })
	return resp
}

// awaitTxn polls the transaction $txn until done(state) returns true, and stores its producer epoch in $epoch.
func (b *broker) awaitTxn(done func(state string) bool) {
	b.await("a transaction state", func() bool {
		d := b.describeTxn().TransactionStates[0]
		b.vars["$epoch"] = d.ProducerEpoch
		return done(d.State)
	})
}

func (b *broker) describeTxn() *kmsg.DescribeTransactionsResponse {
	return b.do(kmsg.DescribeTransactions, 0, `TransactionalIDs:[$txn]`).(*kmsg.DescribeTransactionsResponse)
}

// newTxn selects a new transactional id and runs the steps on both brokers. It first raises the producer epoch
// to 2, so that a later step can send an older epoch.
func (p *pair) newTxn(steps ...txnStep) {
	p.set("$txn", fmt.Sprint(prefix, p.total))
	p.each(func(b *broker) {
		for _, s := range append([]txnStep{initStep(4, ""), initStep(4, ""), initStep(4, "")}, steps...) {
			b.step(s, 0)
		}
	})
}

// step sends s to Seedlog and to Kafka, with the current producer epoch plus delta. It compares their
// responses, except for the fields in skip, and the resulting transaction states.
func (p *pair) step(name string, s txnStep, delta int16, skip ...string) {
	p.compare(fmt.Sprintf("%s v%d: %s, %s, epoch %+d", s.key.Name(), s.version, s.name, name, delta), func(b *broker) fields {
		f := flatten(b.step(s, delta), skip...)
		d := b.describeTxn().TransactionStates[0]
		f["State"] = fmt.Sprintf("%s,epoch=%d,topics=%d,started=%v", d.State, d.ProducerEpoch, len(d.Topics), d.StartTimestamp > 0)
		return f
	})
}

func transactions(p *pair) {
	p.create("x", 2, "")
	p.each(func(b *broker) {
		b.retry(kmsg.FindCoordinator, 3, `CoordinatorType:1 CoordinatorKey:t`)
		b.retry(kmsg.InitProducerID, 4, `TransactionalID:~first TransactionTimeoutMillis:1000`)
	})
	p.send("transactional ids", kmsg.FindCoordinator, 6, `CoordinatorType:1 CoordinatorKeys:[a b]`)
	p.compare("settings of __transaction_state", func(b *broker) fields {
		f := fields{}
		for name, c := range b.configs(topicResource, "__transaction_state") {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				f[name] = *c.Value
			}
		}
		return f
	})
	txnVisibility(p)
	txnListings(p)
	txnMarkers(p)
	txnMistakes(p)
	txnStates(p)
}

// txnStates sends each transactional request in each transaction state, with the current producer epoch and
// with the epochs just below and above it.
func txnStates(p *pair) {
	states := []struct {
		name  string
		steps []txnStep
	}{
		{"empty", nil},
		{"resumed", []txnStep{initStep(4, txnOwner)}},
		{"ongoing", []txnStep{addStep(3)}},
		{"committed in version 1", []txnStep{addStep(3), endStep(4, true)}},
		{"aborted in version 1", []txnStep{addStep(3), endStep(4, false)}},
		{"committed in version 2", []txnStep{addStep(5), endStep(5, true)}},
		{"aborted in version 2", []txnStep{addStep(5), endStep(5, false)}},
	}
	steps := []txnStep{
		initStep(2, ""), initStep(3, txnOwner), initStep(5, txnOwner), addStep(1), addStep(3), addStep(5),
		{"verify", kmsg.AddPartitionsToTxn, 5, `Transactions:[{VerifyOnly:true ` + txnOwner + `Topics:[{Topic:~x Partitions:[0 1]}]}]`},
		{"add", kmsg.AddOffsetsToTxn, 1, txnOwner + `Group:g`}, {"add", kmsg.AddOffsetsToTxn, 4, txnOwner + `Group:g`},
		endStep(1, true), endStep(4, true), endStep(4, false), endStep(5, true), endStep(5, false),
		produceStep(9, "x"), produceStep(11, "x"), produceStep(13, "x"), offsetsStep(3), offsetsStep(4), offsetsStep(6),
	}
	for _, state := range states {
		for _, s := range steps {
			for delta := int16(-1); delta <= 1; delta++ {
				p.newTxn(state.steps...)
				p.step(state.name, s, delta, "BaseOffset")
			}
		}
	}
	for _, s := range steps {
		p.newTxn(initStep(4, "TransactionTimeoutMillis:1"), addStep(5))
		p.each(func(b *broker) { b.awaitTxn(func(state string) bool { return state == "CompleteAbort" }) })
		p.step("timed out", s, -1)
	}
}

// txnVisibility compares what consumers and operators see of open, aborted and committed transactions.
func txnVisibility(p *pair) {
	p.create("v", 1, "")
	look := func(when string) {
		for level := range 2 {
			name := fmt.Sprint(when, ", isolation ", level)
			isolation := fmt.Sprint("IsolationLevel:", level)
			p.send(name, kmsg.Fetch, 12, isolation+` Topics:[{Topic:~v Partitions:[{PartitionMaxBytes:100000}]}]`)
			p.send(name, kmsg.ListOffsets, 7, isolation+` Topics:[{Topic:~v Partitions:[{Timestamp:-1}]}]`)
			p.send(name+", by time", kmsg.ListOffsets, 7, isolation+` Topics:[{Topic:~v Partitions:[{Timestamp:1}]}]`)
			p.send(name, kmsg.OffsetFetch, 7, fmt.Sprint(`Group:$txn `, txnTopics, `RequireStable:`, level == 1))
		}
		p.send(when, kmsg.DescribeProducers, 0, `Topics:[{Topic:~v Partitions:[0]}]`, "LastTimestamp")
		p.send(when, kmsg.DescribeTransactions, 0, `TransactionalIDs:[$txn]`, "StartTimestamp")
	}
	p.newTxn()
	for _, commit := range []bool{false, true, false} {
		p.step("visibility", produceStep(12, "v"), 0)
		p.step("visibility", offsetsStep(5), 0)
		look("open")
		p.step("visibility", endStep(5, commit), 0)
		look(fmt.Sprint("commit=", commit))
	}
}

func txnListings(p *pair) {
	p.newTxn(addStep(3))
	for _, filter := range []string{
		``, `StateFilters:[Ongoing Empty]`, `StateFilters:[ongoing]`, `StateFilters:[Dead]`, `ProducerIDFilters:[$producer]`,
		`DurationFilterMillis:3600000`, `TransactionalIDPattern:~fir`, `TransactionalIDPattern:~f|~first`, `TransactionalIDPattern:(`,
	} {
		p.send(filter, kmsg.ListTransactions, 2, `TransactionalIDPattern:~.* `+filter)
	}
	p.send("by producer", kmsg.ListTransactions, 0, `ProducerIDFilters:[$producer]`)
	p.send("unknown and empty", kmsg.DescribeTransactions, 0, `TransactionalIDs:[~none '']`)
	p.send("unknown and invalid", kmsg.DescribeProducers, 0, `Topics:[{Topic:~x Partitions:[1 2 -1]} {Topic:~none Partitions:[0]} {Topic:a/b Partitions:[0]}]`)
}

func txnMarkers(p *pair) {
	p.create("m", 1, "")
	p.newTxn(produceStep(12, "m"))
	marker := func(name string, version, delta int16, more string) {
		body := `Markers:[{ProducerID:$producer ProducerEpoch:$e CoordinatorEpoch:5 Topics:[{Topic:~m Partitions:[0]}] ` + more + `}]`
		p.step(name, txnStep{"abort", kmsg.WriteTxnMarkers, version, body}, delta)
		p.send("after a marker: "+name, kmsg.DescribeProducers, 0, `Topics:[{Topic:~m Partitions:[0]}]`, "LastTimestamp")
	}
	marker("old producer", 1, -1, "")
	marker("late in version 2", 2, 0, "TransactionVersion:2")
	marker("by an operator", 1, 0, "")
	marker("old coordinator", 1, 0, "CoordinatorEpoch:4")
	marker("version 2", 2, 1, "TransactionVersion:2")
	marker("repeated in version 2", 2, 1, "TransactionVersion:2")
	marker("unknown partitions", 2, 1, "Topics:[{Topic:~m Partitions:[7]} {Topic:~none Partitions:[0]}]")
}

func txnMistakes(p *pair) {
	try := func(s txnStep, changes ...string) {
		for _, change := range changes {
			p.newTxn()
			p.step(change, txnStep{s.name, s.key, s.version, s.body + " " + change}, 0, "BaseOffset")
		}
	}
	for _, s := range []txnStep{initStep(4, txnOwner), addStep(3), endStep(4, true), endStep(5, false), offsetsStep(5)} {
		try(s, `TransactionalID:''`, fmt.Sprint(`TransactionalID:~unknown`, s.key.Int16()), `ProducerID:987654321`, `ProducerID:-1`)
	}
	try(initStep(4, txnOwner), `ProducerEpoch:-1`, `TransactionTimeoutMillis:0`, `TransactionTimeoutMillis:900000`, `TransactionTimeoutMillis:900001`)
	try(addStep(3), `Topics:[]`, `Topics:[{Topic:~x Partitions:[0 0]}]`, `Topics:[{Topic:~x Partitions:[0 9]} {Topic:~none Partitions:[0]}]`)
	try(offsetsStep(5), `Group:''`, `Generation:3 MemberID:m`, `Topics:[]`, `Topics:[{Topic:~x Partitions:[{} {Partition:9}]} {Topic:~none Partitions:[{}]}]`)
	try(offsetsStep(6), `Generation:3 MemberID:m`, `Topics:[{TopicID:none Partitions:[{}]}]`)
	try(produceStep(12, "x"), `TransactionID:''`, `TransactionID:~none`, `Acks:1`)
	p.send("no transactional id", kmsg.Produce, 12, `Acks:-1 Topics:[{Topic:~x Partitions:[{Records:$batch}]}]`)
	p.newTxn()
	p.each(func(b *broker) {
		b.vars["$batch"] = batch(attributes(16), producedBy(b.vars["$producer"].(int64), 2, 5))
	})
	p.send("version 2 does not start at sequence 0", kmsg.Produce, 12, produceStep(12, "x").body)
}
