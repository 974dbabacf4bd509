package api

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

// A Produce or Fetch of thousands of partitions takes tens of megabytes, and holds them while it
// waits for others. Such wide requests share memory of their own, each kind for itself: a Produce
// waits for the fetches of followers. What fetch sessions hold is bounded by their number.

const (
	// wideFetchBytes is from which size on a Fetch is wide, and wideFetchGrowth what one byte of it
	// takes in memory, with the answer and what growing slices leave behind.
	wideFetchBytes  = keepParts * fetchPartMin
	wideFetchGrowth = 48
	// wideFetchWaitMs is how long a wide Fetch may wait for news, and a tenth of that while another one
	// waits for memory, with its frame. Clients do not ask for more by default (fetch.max.wait.ms).
	wideFetchWaitMs = 500
	// wideProducePart is what a partition of a wide Produce takes, in bytes, besides its records.
	wideProducePart = 512
)

// decodeHeld decodes a request, with the memory held that a wide one takes.
func (op *fetchOp) decodeHeld(t *task.T, r *conn.Request) error {
	if len(r.Body) > wideFetchBytes {
		b := &op.s.wideFetches
		if fromNode(r) {
			b = &op.s.nodes
		}
		if err := op.held.take(t, b, callerOf(r).owner, int64(len(r.Body))*wideFetchGrowth); err != nil {
			return err
		}
	}
	return op.decode(r.Body, r.Version)
}

// waitMaxMs is the longest that the request may wait for news: its client may be gone meanwhile, which
// nobody sees.
func (op *fetchOp) waitMaxMs() int64 {
	switch {
	case op.held.bytes == 0:
		return op.s.Config().ConnectionsMaxIdleMs
	case op.held.budget.wanted():
		return wideFetchWaitMs / 10
	}
	return wideFetchWaitMs
}

// decodeHeld decodes a request, with the memory held that a wide one takes. How many partitions there
// are does not show in the size of the frame: ten times as many are tried as proved too few.
func (op *produceOp) decodeHeld(t *task.T, body []byte, version int16) error {
	err := op.decode(body, version, keepParts)
	for most := keepParts; errors.Is(err, errTooManyPartitions) && most < partitionsMax; {
		most = min(10*most, partitionsMax)
		if err := op.held.take(t, &op.s.wideProduces, op.owner, int64(most)*wideProducePart); err != nil {
			return err
		}
		err = op.decode(body, version, most)
	}
	op.held.keep(int64(len(op.parts)+len(op.topics)) * wideProducePart)
	return err
}
