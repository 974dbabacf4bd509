package script

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
)

// Script drives a scripted scenario on one node or many.
// Methods that take no node id act on the first node. Those that read the committed metadata
// (Partition, LogEnds, AwaitLeader, AwaitISR and the like) need a cluster.
type Script struct {
	*harness.Run
	// Failed is set by the first violation. The next step then ends the script.
	Failed bool
}

// ending is the panic that ends a script, or one of its clients, after a violation.
type ending struct{}

// Recover must be deferred by the function that runs a script, and by each task that calls [Script.Must].
// [Single], [Cluster] and the script's own clients do that.
func (s *Script) Recover() {
	switch r := recover().(type) {
	case nil:
	case ending:
	default:
		panic(r)
	}
}

// need ends the script if it has failed, or if a step of the harness has. The harness has then reported the violation.
func (s *Script) need(succeeded bool) {
	s.Failed = s.Failed || !succeeded
	if s.Failed {
		panic(ending{})
	}
}

func (s *Script) run(steps func()) {
	defer s.Recover()
	steps()
}

// Single starts one broker in a simulation without random faults, and runs fn. The clients' recorded
// operations are not checked afterwards, so fn must make its own assertions.
func Single(r *harness.Run, fn func(s *Script)) {
	s := &Script{Run: r}
	r.AddBroker(simdisk.Config{}, sched.ClockParams{})
	s.run(func() {
		s.StartBroker()
		fn(s)
	})
	if s.Failed || r.Aborted() {
		r.CollectClientFailures()
	}
}

// Must ends the script with a violation unless ok is true.
func (s *Script) Must(ok bool, invariant, format string, args ...any) {
	s.Check(ok, invariant, format, args...)
	s.need(true)
}

// Check is like Must, but lets the script run until its next step. An observer of events needs that, because it runs in
// a node's task.
func (s *Script) Check(ok bool, invariant, format string, args ...any) {
	if !ok && !s.Failed {
		s.Failed = true
		s.Failf(invariant, s.Options.Scenario, format, args...)
	}
}

// NoError ends the script on an error.
func (s *Script) NoError(err error, what string) {
	s.Must(err == nil, checker.StepsSucceed, "%s: %v", what, err)
}

// ExpectCode ends the script unless got == want.Code. A nil error stands for code 0.
func (s *Script) ExpectCode(got int16, want *kerr.Error, what string) {
	code := int16(0)
	if want != nil {
		code = want.Code
	}
	s.Must(got == code, checker.KafkaErrorCodes, "%s: got %s, want %s", what, client.CodeName(got), client.CodeName(code))
}

// Do runs fn as a client's task, which must return within limit.
func (s *Script) Do(what string, limit time.Duration, fn func(t *task.T, e *client.Env)) {
	s.need(true)
	s.need(s.Run.Do(what, limit, func(t *task.T, e *client.Env) { s.run(func() { fn(t, e) }) }))
}

// Topic creates a topic with one replica.
func (s *Script) Topic(name string, partitions int32, configs ...[2]string) *client.Topic {
	return s.Create(&client.Topic{Name: name, Partitions: partitions}, configs...)
}

// Create creates a topic, and returns it with its ID.
func (s *Script) Create(topic *client.Topic, configs ...[2]string) *client.Topic {
	s.need(true)
	s.need(s.CreateTopic(topic, configs))
	return topic
}

// Wait lets simulated time pass.
func (s *Script) Wait(d time.Duration) {
	s.World.Run(nil, d)
	s.need(true)
}

// Batch encodes n records, each with a value of size bytes and the given timestamp. The value of record i
// starts with the number first+i.
func Batch(now int64, spec client.BatchSpec, n, size int, first int) []byte {
	records := make([]client.Record, n)
	for i := range records {
		v := make([]byte, size)
		copy(v, fmt.Sprintf("%08d", first+i))
		records[i] = client.Record{Timestamp: now, Value: v}
	}
	return client.Encode(spec, records)
}

// Cluster starts the cluster that sh describes in a simulation without random faults, and runs fn. Package
// checker/cluster checks its invariants throughout the run.
func Cluster(r *harness.Run, sh harness.Shape, fn func(s *Script)) {
	for name, value := range map[string]string{ //order: into a map
		"broker.heartbeat.interval.ms": "200", "broker.session.timeout.ms": "1500", "controller.quorum.election.timeout.ms": "300",
		"controller.quorum.fetch.timeout.ms": "1000", "auto.leader.rebalance.enable": "false",
		"fast.failover.enable":       "false", // scripts need time to act between killing a broker and the expiry of its session
		"partial.failure.timeout.ms": "0",     // scripts disconnect nodes to make followers lag, which must not move leadership
	} {
		if _, ok := r.Settings[name]; !ok {
			r.Set(name, value)
		}
	}
	s := &Script{Run: r}
	r.Prompt = false
	if !r.StartCluster(sh) {
		return
	}
	s.run(func() {
		s.Until("every node is ready", harness.ReadyWithin, func() bool { return allReady(r) })
		fn(s)
	})
	if s.Failed || r.Aborted() {
		s.Failf(checker.StepsSucceed, "last", "%s", r.Rec.Notes()[0])
		if r.World.Failure() == nil {
			r.ReportNodeStates()
		}
		r.CollectClientFailures()
	}
	r.Monitor.Check()
}

func allReady(r *harness.Run) bool {
	for _, s := range r.Servers {
		if !s.Ready() {
			return false
		}
	}
	return true
}

// SixNodes describes the cluster that most scripts use: six nodes, of which the first three are voters. elr is
// the level of eligible.leader.replicas.version.
func SixNodes(elr int16) harness.Shape { return harness.Shape{Nodes: 6, Voters: 3, ELR: elr, Racks: 6} }

// Until runs the simulation until cond returns true, and ends the script if that takes longer than limit.
func (s *Script) Until(what string, limit time.Duration, cond func() bool) {
	s.Must(s.Within(limit, cond), checker.Liveness, "%s: not within %v", what, limit)
}

// Within runs the simulation until cond returns true, and reports whether it did so within limit.
func (s *Script) Within(limit time.Duration, cond func() bool) bool {
	s.need(true)
	next := s.World.Now()
	ok := s.World.Run(func() bool {
		if s.Aborted() {
			return true
		}
		if s.World.Now() < next {
			return false
		}
		next = s.World.Now().Add(20 * time.Millisecond)
		return cond()
	}, limit)
	return ok && !s.Aborted()
}

// Retry calls step up to the given number of times, with a pause after each failure. It reports whether step succeeded.
func (s *Script) Retry(times int, pause time.Duration, step func() bool) bool {
	for range times {
		if step() {
			return true
		}
		s.Wait(pause)
	}
	return false
}

// On replaces s.OnEvent with a hook that calls fn for each node event with the given name.
func (s *Script) On(name string, fn func(*harness.Server)) {
	s.OnEvent = func(server *harness.Server, e event.Event) {
		if e.Name() == name {
			fn(server)
		}
	}
}
