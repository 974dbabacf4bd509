// Package operator simulates the people who administer a cluster. An [Operator] has the steps that they share, such as a
// reassignment or a restart. It can follow a [Procedure] of the manual in docs/, or send random requests ([Operator.Meddle]).
// Scenarios compose their own planned work from the steps. The run's checks judge the outcome: no step may lose a record.
package operator

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
)

// Operator is a client that can also stop and start nodes and work on their disks.
type Operator struct {
	client.Env
	Run *harness.Run
	T   *task.T
	// StepTimeout replaces stepTimeout unless it is 0.
	StepTimeout time.Duration
	// conn, if set, carries the requests that any broker can serve. Otherwise each has a new connection.
	conn *client.Plain
}

// Take performs one step of planned work, which must complete unless the faults end first.
func (o *Operator) Take(name string, step func() bool) {
	o.Run.NoteFault("", "planned work: %s", name)
	switch {
	case step() && o.AwaitHealth():
		o.Run.CountFault(name, true)
	case !o.Enough():
		o.Rec.Failf(checker.StepsSucceed, o.Name, "cannot complete the step %s: %v", name, o.Run.Cluster.UnderReplicated())
	}
}

// Pause waits for a random time. It returns false if the task is stopping or the faults have ended.
func (o *Operator) Pause(least, most time.Duration) bool {
	return o.sleep(harness.LogUniform(o.Rand, least, most))
}

// sleep waits for d. It returns false if the task is stopping or the faults have ended.
func (o *Operator) sleep(d time.Duration) bool { return o.T.Sleep(o.T.Now().Add(d)) && !o.Enough() }

// stepTimeout is how long the operator retries one step of a procedure before giving up.
const stepTimeout = 15 * time.Second

// retry calls step until it returns true. It gives up and returns false after stepTimeout, or when the faults
// end.
func (o *Operator) retry(step func() bool) bool {
	for until := o.T.Now().Add(cmp.Or(o.StepTimeout, stepTimeout)); !step(); {
		if o.T.Now() > until || !o.sleep(200*time.Millisecond) {
			return false
		}
	}
	return true
}

// AnyBroker returns a random broker.
func (o *Operator) AnyBroker() *harness.Server { return o.Pick(o.Run.BrokerNodes...) }

// Shuffled returns a copy of a list of nodes, in random order.
func (o *Operator) Shuffled(servers []*harness.Server) []*harness.Server {
	servers = slices.Clone(servers)
	o.Rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	return servers
}

// callAt sends req to s on a new connection, and returns the response, or nil after an error.
func (o *Operator) callAt(s *harness.Server, req kmsg.Request) kmsg.Response {
	return o.Once(o.T, s.Addr(), req)
}

// call is like callAt, for any broker.
func (o *Operator) call(req kmsg.Request) kmsg.Response {
	if o.conn == nil {
		return o.callAt(o.AnyBroker(), req)
	}
	resp, err := o.conn.Call(o.T, req)
	if err != nil {
		o.hangUp()
		return nil
	}
	return resp
}

func (o *Operator) hangUp() {
	if o.conn != nil {
		o.conn.Close()
		o.conn = nil
	}
}

// askAt is like callAt, with a response of the request's own type. ok is false if there is none.
func (o *Operator) askAt[R kmsg.Response](s *harness.Server, req wire.Request[R]) (resp R, ok bool) {
	return o.Ask(o.T, s.Addr(), req)
}

// ask is like askAt, for any broker.
func (o *Operator) ask[R kmsg.Response](req wire.Request[R]) (resp R, ok bool) {
	resp, ok = o.call(req).(R)
	return resp, ok
}

// accepted reports whether there is a response, and it has no error other than the harmless ones.
func accepted(resp kmsg.Response, harmless ...*kerr.Error) bool {
	if resp == nil {
		return false
	}
	code := wiretap.FirstError(resp)
	return code == 0 || slices.Contains(harmless, kerr.TypedErrorForCode(code))
}

// metadata returns the committed metadata of a cluster.
func (o *Operator) metadata() *cluster.State {
	o.Run.Monitor.Refresh()
	return o.Run.Monitor.Quorum.State
}

// partitions returns a copy of the list of the cluster's partitions.
func (o *Operator) partitions() []*cluster.Partition {
	if o.Run.Monitor != nil {
		o.Run.Monitor.Refresh()
	}
	return o.Run.Cluster.Partitions()
}

// leader returns the leader of a topic's partition 0, or a random server if no leader is known.
func (o *Operator) leader(topic *client.Topic) *harness.Server {
	if o.Run.Cluster != nil {
		if p := o.Run.Monitor.Quorum.State.Find(topic.ID, 0); p != nil && p.Leader > 0 {
			return o.Run.Servers[p.Leader-1]
		}
	}
	return o.AnyBroker()
}
