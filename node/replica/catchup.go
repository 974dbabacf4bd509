package replica

// catchUpTurns makes the replicas of one fetcher take turns while they catch up. A response is applied before the next
// request is sent, and each old segment in it costs a roll. So thousands of them would delay the in-sync replicas of
// the same fetcher, and their acks=all writes, for seconds.
//
// The replicas queue up, and each request admits some of them. An admitted replica stays in the fetch session until it
// has received records, so the leader's rotation serves it even if the responses are full. Only the fetcher's task
// may use a catchUpTurns.
type catchUpTurns struct {
	request, last catchUpTurn // the current request, and the latest that is promised to a replica
	promised      int         // to how many replicas "last" is promised
	size          int         // how many replicas a request admits
	asked         int         // how many replicas have asked for their turn in this request
}

// catchUpTurn is the number of the first request that may have a replica. It is 0 for a replica that is not in the queue.
type catchUpTurn int64

// catchUpRequests is about the most requests that a replica waits for. It bounds the work of building requests, each
// of which visits all waiting replicas.
const catchUpRequests = 64

// begin starts a request that admits about this many replicas.
func (c *catchUpTurns) begin(replicas int) {
	c.size, c.asked = max(replicas, c.asked/catchUpRequests), 0
	c.request++
	if c.last < c.request {
		c.last, c.promised = c.request, 0
	}
}

// take reports whether a replica that is behind may be fetched in this request, and queues it if necessary. The caller
// resets its turn once it has received records.
func (c *catchUpTurns) take(own *catchUpTurn) bool {
	c.asked++
	if *own == 0 {
		if c.promised >= max(c.size, c.asked/catchUpRequests) {
			c.last, c.promised = c.last+1, 0
		}
		*own, c.promised = c.last, c.promised+1
	}
	return *own <= c.request
}
