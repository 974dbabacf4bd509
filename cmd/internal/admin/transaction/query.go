package transaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/storage/record"
)

// idsPerRequest keeps a DescribeTransactions request well below the broker's size limit.
const idsPerRequest = 1000

const stateTopic = "__transaction_state"

// listTxns describes the transactional IDs that match producerIDs and states, in sorted order. If some
// coordinators fail, it returns an error together with the results from the others.
func listTxns(ctx context.Context, a *kadm.Client, producerIDs []int64, states []string) (txns []kadm.DescribedTransaction, failed error) {
	limited, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	listed, failed := a.ListTransactions(limited, producerIDs, states)
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(listed)), idsPerRequest) {
		described, err := a.DescribeTransactions(ctx, ids...)
		failed = cmp.Or(failed, err)
		for _, t := range described.Sorted() {
			if t.Err == nil {
				txns = append(txns, t)
			} else if failed == nil && !errors.Is(t.Err, kerr.TransactionalIDNotFound) { // an ID may have expired since it was listed
				failed = fmt.Errorf("transactional id %q: %w", t.TxnID, t.Err)
			}
		}
	}
	return txns, failed
}

func describeTxn(ctx context.Context, a *kadm.Client, id string) (kadm.DescribedTransaction, error) {
	described, err := a.DescribeTransactions(ctx, id)
	if err = cmp.Or(err, described[id].Err); err != nil {
		err = fmt.Errorf("transactional id %q: %w", id, err)
	}
	return described[id], err
}

// OpenTxn is a transaction that is open on one partition.
type OpenTxn struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	StartOffset   int64  `json:"startOffset"`
	ProducerID    int64  `json:"producerId"`
	ProducerEpoch int16  `json:"producerEpoch"`
	ID            string `json:"transactionalId,omitempty"`
	// HoldsLSO is set for the partition's oldest transaction: read_committed consumers stop there.
	HoldsLSO bool `json:"holdsLastStableOffset"`
	// Hanging is set if no coordinator will ever write the transaction's commit or abort marker.
	Hanging bool      `json:"hanging"`
	Since   time.Time `json:"since,omitzero"`

	producer kadm.DescribedProducer
	mirrored bool // its coordinator is in the mirror's source
}

const openHeader = "TOPIC\tPARTITION\tSTART OFFSET\tPRODUCER\tEPOCH\tTRANSACTIONAL ID\tHOLDS LSO\tHANGING\tSINCE"

func (o OpenTxn) line() string {
	return fmt.Sprintf("%s\t%d\t%d\t%d\t%d\t%s\t%v\t%v\t%s", o.Topic, o.Partition, o.StartOffset, o.ProducerID, o.ProducerEpoch,
		printable(o.ID), o.HoldsLSO, o.Hanging, since(o.Since))
}

// findOpen lists the transactions that are open on the given partitions. On an error it also returns the
// partial result. It queries the partition leaders, then the coordinators, and then the leaders again, so that
// a transaction that begins or ends meanwhile is not reported as hanging.
func findOpen(ctx context.Context, cl *kgo.Client, partitions kadm.TopicsSet) (open []OpenTxn, err error) {
	a := kadm.NewClient(cl)
	before, errBefore := describeOpen(ctx, a, partitions)
	if len(before) == 0 {
		return nil, errBefore
	}
	owners, err := findOwners(ctx, a, before)
	if err != nil {
		return nil, err
	}
	after, err := describeOpen(ctx, a, partitions)
	for _, o := range after {
		if _, found := slices.BinarySearchFunc(before, o, comparePositions); !found {
			continue
		}
		owner := owners[o.ProducerID]
		o.ID = owner.TxnID
		o.Hanging = !owner.Topics.Lookup(o.Topic, o.Partition)
		ms := owner.StartTimestamp
		if o.Hanging {
			ms = firstTimestamp(ctx, cl, o.producer)
		}
		if t := time.UnixMilli(ms).UTC(); ms >= 0 && t.Year() <= 9999 {
			o.Since = t
		}
		open = append(open, o)
	}
	return open, cmp.Or(errBefore, err)
}

func comparePositions(a, b OpenTxn) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.StartOffset, b.StartOffset))
}

func describeOpen(ctx context.Context, a *kadm.Client, partitions kadm.TopicsSet) (open []OpenTxn, err error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	described, err := a.DescribeProducers(ctx, partitions)
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		var missing []string
		partitions.Each(func(topic string, index int32) {
			if _, found := described[topic].Partitions[index]; !found {
				missing = append(missing, fmt.Sprintf("%s-%d", topic, index))
			}
		})
		slices.Sort(missing)
		err = fmt.Errorf("%s: %w", cli.SomeNames(missing), shards.Errs[0].Err)
	}
	for _, part := range described.SortedPartitions() {
		if part.Err != nil && err == nil {
			err = fmt.Errorf("%s-%d: %w", part.Topic, part.Partition, part.Err)
		}
		first := len(open)
		for _, p := range part.ActiveProducers {
			if p.CurrentTxnStartOffset >= 0 {
				open = append(open, OpenTxn{Topic: p.Topic, Partition: p.Partition, StartOffset: p.CurrentTxnStartOffset,
					ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, producer: p})
			}
		}
		if len(open) > first {
			slices.SortFunc(open[first:], comparePositions)
			open[first].HoldsLSO = true
		}
	}
	return open, err
}

// findOwners returns the transactional ids by producer id. It fails if a coordinator is offline, because all
// of that coordinator's transactions would be reported as hanging.
func findOwners(ctx context.Context, a *kadm.Client, open []OpenTxn) (map[int64]kadm.DescribedTransaction, error) {
	m, err := a.Metadata(ctx, stateTopic)
	if err != nil {
		return nil, err
	}
	var ids []int64
	for _, o := range open {
		ids = append(ids, o.ProducerID)
	}
	slices.Sort(ids)
	txns, err := listTxns(ctx, a, slices.Compact(ids), nil)
	if err != nil {
		return nil, err
	}
	for _, p := range m.Topics[stateTopic].Partitions.Sorted() {
		if p.Leader < 0 {
			return nil, fmt.Errorf("%s-%d has no leader, so its transactions are unknown", stateTopic, p.Partition)
		}
	}
	owners := map[int64]kadm.DescribedTransaction{}
	for _, t := range txns {
		owners[t.ProducerID] = t
	}
	return owners, nil
}

// firstTimestamp returns the timestamp of the first batch of p's open transaction. If that batch cannot be
// fetched, it returns the producer's last timestamp.
func firstTimestamp(ctx context.Context, cl *kgo.Client, p kadm.DescribedProducer) int64 {
	m, err := kadm.NewClient(cl).Metadata(ctx, p.Topic)
	if err != nil {
		return p.LastTimestamp
	}
	fetched, _, err := cli.Fetch{Topic: m.Topics[p.Topic], Partition: p.Partition, Offset: p.CurrentTxnStartOffset, MaxBytes: 1}.Send(ctx, cl)
	if err == nil {
		if h, err := record.ParseHeader(fetched.RecordBatches); err == nil {
			return h.MaxTimestamp
		}
	}
	return p.LastTimestamp
}
