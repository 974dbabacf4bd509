package maintenance

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
)

// activeWithin is the longest pause after which a client can still expect an answer from a broker that has served it.
// A broker stays for five seconds after its hand-over. The margin covers the way of the next request.
const activeWithin = 3500 * time.Millisecond

// redirects checks that planned work shows itself to clients only by errors which say where to go.
type redirects struct {
	*stopwatch
	// servedAt has the time of each use's last request, if that succeeded.
	servedAt map[use]time.Duration
}

// use is a client's use of one broker as a leader or as a coordinator.
type use struct{ client, addr, role string }

func roleOf(key kmsg.Key) string {
	switch key {
	case kmsg.Produce, kmsg.Fetch:
		return "leader"
	case kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.Heartbeat:
		return "group coordinator"
	case kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn:
		return "transaction coordinator"
	}
	return ""
}

// note implements libclient.History.OnOutcome.
func (c *redirects) note(client, addr string, key kmsg.Key, answered bool, code int16) {
	if c.stale.used(connection{client, addr}, answered, c.now()) {
		c.changes.open(c.now())
	}

	u := use{client, addr, roleOf(key)}
	if u.role == "" {
		return
	}
	last, served := c.servedAt[u]
	delete(c.servedAt, u)

	switch {
	case !answered && served && c.now()-last < activeWithin:
		c.r.Rec.Failf(checker.ClientsRedirected, client, "%s gets no answer from %s, which was its %s %v ago and has not redirected it",
			key.Name(), addr, u.role, c.now()-last)
	case !answered:
	case code == kerr.CoordinatorLoadInProgress.Code && key != kmsg.TxnOffsetCommit:
		// TxnOffsetCommit also gets this error in place of the transaction coordinator's NOT_COORDINATOR.
		c.r.Rec.Failf(checker.ClientsRedirected, client, "%s is refused by %s during a short load", key.Name(), addr)
	case code == kerr.ConcurrentTransactions.Code && c.changes.closedBefore(c.now()):
		c.r.Rec.Failf(checker.BudgetsKept, client, "%s is refused by %s in a steady cluster, while the last transaction completes", key.Name(), addr)
	case code == 0:
		c.servedAt[u] = c.now()
	}
}
