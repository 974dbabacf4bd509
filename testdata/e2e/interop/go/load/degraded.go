package main

// This workload runs four kinds of clients beside a sick node. It is an eighth of a load of 4 MB/s: the sizes of batches,
// fetches and buffers shrink with the rate, so that a slow replica is as many seconds and fetches behind as at the full size.

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog-interop/gen"
)

const (
	allTopic, oneTopic, txnTopic = "all", "one", "transaction"

	// Rates are those of one client, in records a second.
	bulkProducers, bulkRate   = 4, 2
	bulkBytes, bulkPending    = 62_500, 12 // a producer blocks at 750 kB
	leaderAckRate, commitRate = 4, 1
	smallBytes, smallPending  = 200, 1000
	burstRecords, burstBytes  = 80, 100_000

	scaledBatchBytes     = 128 << 10
	offsetCommitInterval = time.Second
	recoveryTimeout      = 2 * time.Minute
)

// application holds what the clients share.
type application struct {
	*options
	paused, ending atomic.Bool
	senders        sync.WaitGroup
}

// degraded writes to three topics of one partition, and consumes the first in a group. It prints a line once each client
// has had a success, and then obeys the lines "pause", "resume" and "burst". When its standard input ends, it reads the topics
// and prints its ledgers.
func degraded(o *options) result {
	log.SetFlags(log.Ltime | log.Lmicroseconds | log.LUTC)
	a := &application{options: o}
	all := &ledger{Rate: bulkProducers * bulkRate}
	one := &ledger{Rate: leaderAckRate}
	transactions := &ledger{Rate: commitRate}
	group := &ledger{Rate: all.Rate}

	for range bulkProducers {
		producer := a.scaledProducer()
		a.senders.Go(func() { a.offer(producer, all, allTopic, bulkRate, bulkBytes, bulkPending) })
	}
	leaderAck := a.scaledProducer(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	a.senders.Go(func() { a.offer(leaderAck, one, oneTopic, leaderAckRate, smallBytes, smallPending) })
	a.senders.Go(func() { a.transact(transactions) })
	var consumer sync.WaitGroup
	consumer.Go(func() { a.consumeInGroup(all, group) })
	go a.logLeaders()

	for !all.begun() || !one.begun() || !transactions.begun() || !group.begun() {
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Println("running")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		log.Print(lines.Text())
		a.obey(lines.Text(), leaderAck, one)
	}

	a.ending.Store(true)
	time.AfterFunc(recoveryTimeout, func() { log.Fatalf("the clients have not finished %v after the end of the fault", recoveryTimeout) })
	a.senders.Wait()
	all.count(a.readBack(allTopic))
	one.count(a.readBack(oneTopic))
	transactions.count(a.readBack(txnTopic))
	consumer.Wait()
	group.addMissed(all)
	gen.Fatal(json.NewEncoder(os.Stdout).Encode(map[string]*ledger{"all": all, "one": one, "transaction": transactions, "group": group}))
	os.Exit(0) // the ledgers are the result
	return result{}
}

func (a *application) obey(command string, leaderAck *kgo.Client, one *ledger) {
	switch command {
	case "pause", "resume":
		a.paused.Store(command == "pause")
	case "burst":
		for range burstRecords {
			a.send(leaderAck, one, oneTopic, burstBytes)
		}
	default:
		log.Fatalf("unknown command %q", command)
	}
}

func (a *application) scaledProducer(opts ...kgo.Opt) *kgo.Client {
	return a.producer(impatient(append(opts, kgo.ProducerBatchMaxBytes(scaledBatchBytes))...)...)
}

// tick calls work at the given rate, unless the clients are paused. It does not make up for calls that a slow one has displaced.
func (a *application) tick(rate int, work func()) {
	ticker := time.NewTicker(time.Second / time.Duration(rate))
	defer ticker.Stop()
	for ; !a.ending.Load(); <-ticker.C {
		if !a.paused.Load() {
			work()
		}
	}
}

// offer sends records at the given rate, except while maxPending of them are unacknowledged.
func (a *application) offer(producer *kgo.Client, l *ledger, topic string, rate, size int, maxPending int64) {
	a.tick(rate, func() {
		if producer.BufferedProduceRecords() < maxPending {
			a.send(producer, l, topic, size)
		}
	})
	gen.Fatal(producer.Flush(a.ctx))
}

func (a *application) send(producer *kgo.Client, l *ledger, topic string, size int) {
	id := l.begin()
	producer.Produce(a.ctx, numbered(topic, id, size), func(_ *kgo.Record, err error) {
		if err != nil {
			log.Printf("%s: record %d: %v", topic, id, err)
			l.end(id, unknown)
			return
		}
		l.end(id, succeeded)
	})
}

// transact commits one record in each transaction. After an error it continues with a new client, which aborts what is open.
func (a *application) transact(l *ledger) {
	connect := func() *kgo.Client { return a.scaledProducer(kgo.TransactionalID("degraded")) }
	producer := connect()
	a.tick(commitRate, func() {
		id := l.begin()
		outcome, err := a.commitOne(producer, id)
		l.end(id, outcome)
		if err != nil {
			log.Printf("transaction %d: %v", id, err)
			producer.Close()
			producer = connect()
		}
	})
	producer.Close()

	// The last transaction may have been left open, and would then hold back the final read.
	producer = connect()
	defer producer.Close()
	retry(func() error {
		_, _, err := producer.ProducerID(a.ctx)
		return err
	})
}

func (a *application) commitOne(producer *kgo.Client, id int) (outcome, error) {
	if err := producer.BeginTransaction(); err != nil {
		return aborted, err
	}
	if err := producer.ProduceSync(a.ctx, numbered(txnTopic, id, smallBytes)).FirstErr(); err != nil {
		return aborted, err
	}
	if err := producer.EndTransaction(a.ctx, kgo.TryCommit); err != nil {
		return unknown, err
	}
	return succeeded, nil
}

// consumeInGroup reads the records of sent up to the end marker. It waits for its offset commits, so a stalled coordinator stalls it.
func (a *application) consumeInGroup(sent, received *ledger) {
	consumer := a.client(impatient(kgo.ConsumerGroup("degraded"), kgo.ConsumeTopics(allTopic), kgo.DisableAutoCommit(),
		kgo.FetchMaxPartitionBytes(scaledBatchBytes), kgo.FetchMaxWait(500*time.Millisecond))...)
	for committed := time.Now(); ; {
		fetches := consumer.PollFetches(a.ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Printf("group: %v", err) })
		for r := range fetches.RecordsAll() {
			if isEndMarker(r) {
				return
			}
			received.deliver(numberOf(r), sent)
		}

		if time.Since(committed) >= offsetCommitInterval {
			if err := consumer.CommitUncommittedOffsets(a.ctx); err != nil {
				log.Printf("offset commit: %v", err)
			}
			committed = time.Now()
		}
	}
}

// logLeaders logs each change of a partition's leader or ISR, as the broker -source knows it.
func (a *application) logLeaders() {
	witness := a.atSource().client(impatient()...).SeedBrokers()[0]
	known := map[string]string{}
	for range time.Tick(time.Second) {
		ctx, cancel := context.WithTimeout(a.ctx, time.Second)
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, witness)
		cancel()
		if err != nil {
			continue
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if state := fmt.Sprintf("leader %d, ISR %v", p.Leader, p.ISR); known[*t.Topic] != state {
					known[*t.Topic] = state
					log.Printf("%s: %s", *t.Topic, state)
				}
			}
		}
	}
}
