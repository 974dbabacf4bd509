package model

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// manyWaiters sends long-polling fetches for the log end offset on many connections. The node's own assertions
// report any fetch that an append fails to wake.
func (v *logView) manyWaiters() {
	req := v.fetchRequest(max(v.listOffset(-1, v.epoch).Offset, 0))
	req.MinBytes = 1
	req.MaxWaitMillis = 1000
	waiters := make([]*conn, 2+v.Rand.IntN(24))
	for i := range waiters {
		waiters[i] = v.dial(v.link.Addr)
		if !waiters[i].link.Connected() {
			break
		}
	}
	waiters = slices.DeleteFunc(waiters, func(c *conn) bool { return c == nil })
	for _, c := range waiters {
		c.send(req)
	}
	waiters[0].receive()
	for _, c := range waiters {
		c.close()
	}
}

// pipelined sends several Fetch requests on one connection before it reads any response. Each response must
// contain the batch that its request asked for.
func (v *logView) pipelined() {
	wanted := make([]logfile.Batch, 2+v.Rand.IntN(4))
	for i := range wanted {
		wanted[i] = v.Pick(v.batches...)
		v.send(v.fetchRequest(wanted[i].Last))
	}
	var wrong []int64
	for _, want := range wanted {
		if resp, ok := v.receive().(*kmsg.FetchResponse); ok && resp.ErrorCode == 0 {
			if got := resp.Topics[0].Partitions[0]; got.ErrorCode == 0 && !v.downloading(want.Last, &got) && !bytes.HasPrefix(got.RecordBatches, want.Raw) {
				wrong = append(wrong, want.Last)
			}
		}
	}
	if len(wrong) > 0 {
		v.failf(checker.FetchesComplete, "pipelined fetches at %v do not start with their batches", wrong)
	}
}

// allPartitions fetches all partitions of the topic in one request with a small max_bytes. It checks that only
// the first batch of the response exceeds that limit (KIP-74).
func (v *logView) allPartitions() {
	req := v.fetchRequest(v.start)
	req.MaxBytes = 1 + v.Rand.Int32N(2000)
	for i := range v.topic.Partitions {
		if p := req.Topics[0].Partitions[0]; i != v.index {
			p.Partition = i
			p.CurrentLeaderEpoch = -1
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
		}
	}
	resp, ok := v.ask(req)
	if !ok || resp.ErrorCode != 0 {
		return
	}
	total := 0
	limit := int(req.MaxBytes)
	for _, p := range resp.Topics[0].Partitions {
		batches, _, _ := logfile.Scan(p.RecordBatches)
		if req.Version < 12 && len(batches) == 1 && batches[0].Count == 0 {
			continue // older clients may get this batch with every response, so it does not count as the first
		}
		if total == 0 && len(batches) > 0 {
			limit = max(limit, len(batches[0].Raw))
		}
		total += len(p.RecordBatches)
	}
	if total > limit {
		v.failf(checker.FetchesComplete, "a fetch of at most %d bytes from all partitions returns %d bytes", req.MaxBytes, total)
	}
}
