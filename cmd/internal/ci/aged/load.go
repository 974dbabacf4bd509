package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/ci/loadgen"
)

// groups has the options of each consumer group: one for each protocol.
var groups = map[string][]kgo.Opt{"classic-group": nil, "consumer-group": {kgo.ServerSideBalancer()}}

// load is the clients that run during all steps. They use the hot and the quiet topic.
type load struct {
	*site
	history          *history
	start            kadm.Offsets // of the first records
	fail             context.CancelCauseFunc
	writing          context.Context // once it ends, the writers finish their turn
	stopWriting      context.CancelFunc
	writers, readers sync.WaitGroup
}

// startLoad passes a client's fatal error to fail, which must end ctx.
func startLoad(ctx context.Context, s *site, fail context.CancelCauseFunc) (*load, error) {
	l := &load{site: s, history: newHistory("classic-group", "consumer-group"), fail: fail}
	err := await(ctx, "the groups' first offsets", time.Second, func() error {
		ends, err := s.admin.ListEndOffsets(ctx, hotTopic, quietTopic)
		l.start = ends.Offsets()
		err = cmp.Or(err, ends.Error())
		for group := range groups {
			err = cmp.Or(err, s.admin.CommitAllOffsets(ctx, group, l.start))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	l.writing, l.stopWriting = context.WithCancel(ctx)
	for group := range groups {
		l.readers.Go(func() { l.consume(ctx, group) })
	}
	l.writers.Go(func() { l.produce(ctx, "steady") })
	l.writers.Go(func() {
		for i := 0; backoff.Sleep(l.writing, time.Second); i++ {
			l.report("a short-lived producer", l.produceOnce(ctx, fmt.Sprint("brief-", i), layout(0)[i%width], false))
		}
	})
	for _, id := range []string{"job-a", "job-b"} {
		l.writers.Go(func() { l.transact(ctx, id) })
	}
	return l, nil
}

func (l *load) report(client string, fatal error) {
	if fatal != nil {
		l.fail(fmt.Errorf("fatal error of %s: %w", client, fatal))
	}
}

// produce writes to every partition ten times a second, without waiting for the results.
func (l *load) produce(ctx context.Context, writer string) {
	cl := l.client(ctx, kgo.StopProducerOnDataLossDetected(), kgo.ProducerBatchMaxBytes(recordBytesMax/2))
	defer cl.Close()
	for backoff.Sleep(l.writing, 100*time.Millisecond) {
		for _, p := range layout(0) {
			s := l.history.next(writer, p)
			began := time.Now()
			cl.Produce(ctx, s.record(), func(_ *kgo.Record, err error) {
				l.report("the idempotent producer", err)
				if err == nil {
					l.history.setOutcome(acknowledged, s)
					l.history.waited("produce", began)
				}
			})
		}
	}
	l.report("the idempotent producer", cl.Flush(ctx))
}

// produceOnce writes one record with a new producer, optionally after one that is too large.
func (l *load) produceOnce(ctx context.Context, writer string, p partition, afterRejection bool) error {
	defer l.history.waited("new producer", time.Now())
	cl := l.client(ctx, kgo.StopProducerOnDataLossDetected())
	defer cl.Close()
	if afterRejection {
		large := l.history.next(writer, p).record()
		large.Value = append(large.Value, make([]byte, recordBytesMax)...)
		l.history.setOutcome(failed, sight(large).stamp)
		if err := loadgen.Produce(ctx, cl, large); !errors.Is(err, kerr.MessageTooLarge) {
			return fmt.Errorf("a record that is too large got: %v", err)
		}
	}
	s := l.history.next(writer, p)
	err := loadgen.Produce(ctx, cl, s.record())
	if err == nil {
		l.history.setOutcome(acknowledged, s)
	}
	return err
}

// transact writes to every partition in each transaction, and aborts every fourth.
func (l *load) transact(ctx context.Context, id string) {
	cl := l.client(ctx, kgo.TransactionalID(id), kgo.TransactionTimeout(operationTimeout))
	defer cl.Close()
	for i := 0; backoff.Sleep(l.writing, 250*time.Millisecond); i++ {
		l.report("the transactional producer "+id, l.transaction(ctx, cl, id, i%4 != 3))
	}
}

func (l *load) transaction(ctx context.Context, cl *kgo.Client, id string, commit bool) error {
	defer l.history.waited("transaction", time.Now())
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	var stamps []stamp
	var records []*kgo.Record
	for _, p := range layout(0) {
		s := l.history.next(id, p)
		stamps = append(stamps, s)
		records = append(records, s.record())
	}
	result := failed
	err := loadgen.Produce(ctx, cl, records...)
	if err == nil && commit {
		if err = cl.EndTransaction(ctx, kgo.TryCommit); err == nil {
			l.history.setOutcome(acknowledged, stamps...)
			return nil
		} else if ofNetwork(err) {
			result = unknown
		}
	}
	if err != nil && !errors.Is(err, kerr.TransactionAbortable) && !ofNetwork(err) {
		return err
	}
	l.history.setOutcome(result, stamps...)
	for {
		err = cl.EndTransaction(ctx, kgo.TryAbort)
		if !ofNetwork(err) || !backoff.Sleep(ctx, retryPause) {
			return err
		}
	}
}

// ofNetwork reports whether a connection has failed. After such an error, franz-go tells an application to abort and go on.
func ofNetwork(err error) bool {
	_, is := errors.AsType[*net.OpError](err)
	return is
}

// consume is the only member of a group. It commits its offsets beside its polls.
func (l *load) consume(ctx context.Context, group string) {
	cl := l.client(ctx, slices.Concat(groups[group], []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(hotTopic, quietTopic), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500 * time.Millisecond), kgo.ConsumeResetOffset(kgo.NoResetOffset())})...)
	defer cl.Close()
	l.readers.Go(func() {
		for backoff.Sleep(ctx, 250*time.Millisecond) {
			began := time.Now()
			l.report(group, fatalForConsumer(cl.CommitUncommittedOffsets(ctx)))
			l.history.waited("offset commit", began)
		}
	})
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { l.report(group, fatalForConsumer(err)) })
		for r := range fetches.RecordsAll() {
			l.history.saw(group, sight(r))
		}
	}
}

// fatalForConsumer returns nil for a broken connection, a retriable error and one that makes a member join again.
func fatalForConsumer(err error) error {
	_, lost := errors.AsType[*kgo.ErrDataLoss](err)
	code, fromBroker := errors.AsType[*kerr.Error](err)
	rejoins := []*kerr.Error{kerr.RebalanceInProgress, kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.StaleMemberEpoch, kerr.FencedMemberEpoch}
	if lost || (fromBroker && (code == kerr.CorruptMessage || (!code.Retriable && !slices.Contains(rejoins, code)))) {
		return err
	}
	return nil
}

// finish stops the writers, reads all records again, and judges the ledger.
func (l *load) finish(ctx context.Context) error {
	l.stopWriting()
	l.writers.Wait()
	drained := l.history.drain(ctx)
	again, err := l.readAgain(ctx)
	if err != nil {
		return errors.Join(drained, fmt.Errorf("reading all records again: %w", err))
	}
	log.Printf("%d records were sent, and %d are visible", l.history.count, len(again))
	return errors.Join(drained, l.history.check(again))
}

func (l *load) readAgain(ctx context.Context) (read []sighting, err error) {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	cl := l.client(ctx, kgo.ConsumePartitions(l.start.KOffsets()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer cl.Close()
	err = loadgen.ReadToEnd(ctx, l.admin, cl, []string{hotTopic, quietTopic}, func(r *kgo.Record) error {
		if !r.Attrs.IsControl() {
			read = append(read, sight(r))
		}
		return nil
	})
	return read, err
}
