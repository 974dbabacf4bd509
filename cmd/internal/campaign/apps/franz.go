package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/checker/contract"
)

// Franz implements Library with franz-go.
type Franz struct {
	// Options configure the connection to the cluster.
	Options []kgo.Opt
	// Log receives the clients' logs. It must be safe for concurrent use.
	Log     io.Writer
	clients sync.Map
}

type franzClient struct {
	*kgo.Client
	session *kgo.GroupTransactSession // nil without a transactional ID
	sends   []chan result
	polled  []*kgo.Record

	mu       sync.Mutex
	assigned []event
}

var errAborted = errors.New("the session aborted the transaction")

// Close closes the clients that are still open.
func (f *Franz) Close() {
	for _, c := range f.clients.Range {
		c.(*franzClient).Close()
	}
}

func (f *Franz) do(ctx context.Context, req request) (resp response, err error) {
	c, isOpen := f.clients.Load(req.Client)
	if !isOpen {
		return resp, f.open(ctx, req)
	}
	if req.Method == closeClient {
		f.clients.Delete(req.Client)
	}
	if err := c.(*franzClient).do(ctx, req, &resp); err != nil {
		resp.result = franzFailure(req.Method, err)
	}
	return resp, ctx.Err()
}

func (f *Franz) open(ctx context.Context, req request) (err error) {
	c := new(franzClient)
	log := kgo.BasicLogger(f.Log, kgo.LogLevelInfo, func() string { return time.Now().Format("15:04:05.000 ") + req.Client + " " })
	opts := append(slices.Clone(f.Options), kgo.WithContext(ctx), kgo.WithLogger(log), kgo.ClientID(req.Client), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	// By default, franz-go takes a connection that ends before its first response for a wrong configuration, and gives
	// up. No broker can prevent that, so the contract requires this option.
	opts = append(opts, kgo.AlwaysRetryEOF())
	if req.ReadCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	switch req.Method {
	case openMember:
		opts = append(opts, kgo.ConsumerGroup(req.Group), kgo.ConsumeTopics(req.Topics...), kgo.DisableAutoCommit(),
			kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsAssigned(c.onAssigned))
	case openReader:
		opts = append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{req.Topic: {req.Partition: kgo.NewOffset().AtStart()}}))
	}
	if req.TransactionalID == "" {
		c.Client, err = kgo.NewClient(opts...)
	} else if c.session, err = kgo.NewGroupTransactSession(append(opts, kgo.TransactionalID(req.TransactionalID))...); err == nil {
		c.Client = c.session.Client()
	}
	if err == nil {
		f.clients.Store(req.Client, c)
	}
	return err
}

func franzFailure(m method, err error) result {
	r := result{Failure: fatal, Error: err.Error()}
	code, isKafka := errors.AsType[*kerr.Error](err)
	_, rejoins := errors.AsType[*kgo.ErrGroupSession](err)
	switch {
	case code == kerr.ProducerFenced || code == kerr.InvalidProducerEpoch:
		r.Failure = fenced
	case m == initTxn && (!isKafka || code.Retriable || code == kerr.ConcurrentTransactions):
		r.Failure = retriable
	case rejoins || err == errAborted || slices.Contains([]method{commit, deleteRecords, alterOffset, fetchOffset}, m):
		r.Failure = rejected
	}
	return r
}

func (c *franzClient) do(ctx context.Context, req request, resp *response) (err error) {
	switch req.Method {
	case closeClient:
		c.Close()
	case send:
		c.send(ctx, req)
	case flush:
		if err := c.Flush(ctx); err != nil {
			return err
		}
		for _, done := range c.sends {
			resp.Results = append(resp.Results, <-done)
		}
		c.sends = nil
	case poll:
		resp.Events, err = c.poll(ctx)
	case commit:
		if c.session == nil { // a transactional client commits its offsets later, in GroupTransactSession.End
			err = c.CommitRecords(ctx, c.polled...)
		}
	case initTxn:
		resp.TimeoutMs = c.OptValue(kgo.TransactionTimeout).(time.Duration).Milliseconds()
		_, _, err = c.ProducerID(ctx)
	case beginTxn:
		err = c.session.Begin()
	case commitTxn:
		var committed bool
		committed, err = c.session.End(ctx, kgo.TryCommit)
		if err == nil && !committed {
			err = errAborted
		}
	case abortTxn:
		_, err = c.session.End(ctx, kgo.TryAbort)
	default:
		resp.Offset, err = c.administer(ctx, req)
	}
	return err
}

func (c *franzClient) send(ctx context.Context, req request) {
	r := &kgo.Record{
		Topic: req.Topic, Partition: req.Partition, Timestamp: time.UnixMilli(req.Timestamp),
		Key: []byte(req.Record.Key), Headers: []kgo.RecordHeader{{Key: "id", Value: []byte(req.Record.ID)}},
	}
	if !req.Record.Tombstone {
		r.Value = []byte(req.Record.ID)
	}
	done := make(chan result, 1)
	c.sends = append(c.sends, done)
	c.Produce(ctx, r, func(r *kgo.Record, err error) {
		if err != nil {
			done <- franzFailure(send, err)
		} else {
			done <- result{Offset: r.Offset}
		}
	})
}

func (c *franzClient) onAssigned(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for topic, indexes := range added {
		for _, i := range indexes {
			c.assigned = append(c.assigned, event{partition: partition{topic, i}})
		}
	}
}

func (c *franzClient) poll(ctx context.Context) (events []event, err error) {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	fetches := c.PollFetches(ctx)
	defer c.AllowRebalance()
	c.mu.Lock()
	events, c.assigned = c.assigned, nil
	c.mu.Unlock()
	c.polled = fetches.Records()
	for _, r := range c.polled {
		record := &contract.Record{Offset: r.Offset, Key: string(r.Key), Tombstone: r.Value == nil}
		for _, h := range r.Headers {
			record.ID = string(h.Value)
		}
		events = append(events, event{partition{r.Topic, r.Partition}, record})
	}
	for _, e := range fetches.Errors() {
		if e.Err != context.DeadlineExceeded && (err == nil || franzFailure(poll, e.Err).Failure == fatal) {
			err = e.Err
		}
	}
	return events, err
}

func (c *franzClient) administer(ctx context.Context, req request) (offset int64, err error) {
	admin := kadm.NewClient(c.Client)
	var offsets kadm.Offsets
	offsets.AddOffset(req.Topic, req.Partition, req.Offset, -1)
	switch req.Method {
	case deleteRecords:
		deleted, err := admin.DeleteRecords(ctx, offsets)
		return 0, errors.Join(err, deleted.Error())
	case alterOffset:
		return 0, admin.CommitAllOffsets(ctx, req.Group, offsets)
	case fetchOffset:
		fetched, err := admin.FetchOffsets(kadm.RequireStable(ctx), req.Group)
		if o, ok := fetched.Lookup(req.Topic, req.Partition); ok {
			return o.At, errors.Join(err, o.Err)
		}
		return -1, err
	}
	return 0, fmt.Errorf("unknown method %q", req.Method)
}
