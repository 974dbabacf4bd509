package replica

// catchUpTurns makes the replicas of one fetcher take turns while they catch up. A response is applied before the next
// request is sent, and each old segment in it costs a roll. So thousands of them would delay the in-sync replicas of
// the same fetcher, and their acks=all writes, for seconds. Only the fetcher's task may use it.
type catchUpTurns struct {
	groups, turn int // the request has every replica whose position is turn, modulo groups
	asked        int // how many replicas have asked for a turn in this request
}

// catchUpGroupsMax bounds the work of building requests, each of which visits all waiting replicas.
const catchUpGroupsMax = 64

// begin starts a request for about this many replicas that are behind.
func (c *catchUpTurns) begin(replicas int) {
	c.groups = min(max((c.asked+replicas-1)/replicas, 1), catchUpGroupsMax)
	c.turn, c.asked = (c.turn+1)%c.groups, 0
}

// take reports whether the next replica that is behind may be fetched in this request.
func (c *catchUpTurns) take() bool {
	c.asked++
	return c.asked%c.groups == c.turn
}
