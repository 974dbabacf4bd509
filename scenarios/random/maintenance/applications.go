package maintenance

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/node/coord"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/workload"
	"seedlog/sim/timeline"
)

const (
	// quietPause is the longest pause of an application. It is about the default interval of a consumer's heartbeats.
	quietPause = 2500 * time.Millisecond
	// requestTimeout is the default of request.timeout.ms.
	requestTimeout = 30 * time.Second
)

// applications are the clients of a day. Unlike those of package apps, they never crash or stall, so that every wait is
// the cluster's doing.
type applications struct {
	workload.Clients
	*stopwatch
	history libclient.History
	// partitions has all partitions that have been written to.
	partitions []libclient.Partition
	// sentAt has the time at which each record for a consumer was first sent, until it is delivered.
	sentAt map[string]time.Duration
	groups []string
	named  int
}

// application is one client machine.
type application struct {
	*applications
	env     client.Env
	library *libclient.Library
	// pause is the longest time between two rounds of work.
	pause time.Duration
}

func newApplications(w *stopwatch, rng *rand.Rand) *applications {
	d := w.day
	a := &applications{stopwatch: w, sentAt: map[string]time.Duration{}}
	redirects := &redirects{stopwatch: a.stopwatch, servedAt: map[use]time.Duration{}}
	a.history = libclient.History{Now: d.now, OnOutcome: redirects.note, OnReturn: func(op *contract.Op) {
		d.r.NoteOperation(func() timeline.Entry {
			return timeline.Entry{Actor: op.Client, Partition: op.Partition, Group: op.Group, Text: op.String()}
		})
	}}
	if !d.r.Require("every node is ready", time.Minute, d.r.BringUp) {
		return a
	}

	events := a.createTopic("events", 1+rng.Int32N(4), int16(2+min(rng.IntN(4), 1)))
	a.partitions = events
	for _, p := range events {
		a.add(rng, "leader-writer", func(t *task.T, app *application) { app.writeToLeader(t, p) })
		if rng.IntN(2) == 0 {
			a.add(rng, "consumer", func(t *task.T, app *application) { app.consume(t, p) })
		}
	}
	a.add(rng, "producer", func(t *task.T, app *application) { app.produce(t, events) })

	a.createTopic(coord.Topic, 2, 3)
	a.add(rng, "member", func(t *task.T, app *application) { app.commitOffsets(t, events[0]) })
	if rng.IntN(3) > 0 {
		a.createTopic(coord.TxnTopic, 2, 3)
		orders := a.createTopic("orders", 1, 3)
		a.partitions = append(a.partitions, orders...)
		producers := 1
		if d.detours {
			producers = 6
		}
		for range producers {
			a.add(rng, "transactions", func(t *task.T, app *application) { app.transact(t, orders[0], events[0]) })
		}
	}
	if d.zones != nil && d.pipelined && rng.IntN(2) == 0 { // a plain follower cannot tell its leader of a new reader at once
		quiet := a.createTopic("quiet", 1, 3)
		a.partitions = append(a.partitions, quiet...)
		a.add(rng, "late-reader", func(t *task.T, app *application) { app.writeAndReadOnce(t, quiet[0]) })
	}
	if rng.IntN(5) == 0 {
		done := a.createTopic("done", 1, 3)
		a.partitions = append(a.partitions, done...)
		a.add(rng, "deleter", func(t *task.T, app *application) { app.writeAndDelete(t, done[0]) })
	}
	return a
}

func newTopic(name string, partitions int32, factor int16) (*client.Topic, [][2]string) {
	topic := &client.Topic{Name: name, Partitions: partitions, Replication: factor}
	configs := [][2]string{{"min.insync.replicas", strconv.Itoa(int(factor - 1))}} // one broker at a time may stop
	if name == coord.Topic || name == coord.TxnTopic {
		configs = append(configs, [2]string{"cleanup.policy", "compact"})
	}
	return topic, configs
}

func partitionsOf(topic *client.Topic) (list []libclient.Partition) {
	for i := range topic.Partitions {
		list = append(list, libclient.Partition{Topic: topic, Index: i})
	}
	return list
}

func (a *applications) createTopic(name string, partitions int32, factor int16) []libclient.Partition {
	topic, configs := newTopic(name, partitions, factor)
	a.r.TopicText = append(a.r.TopicText, fmt.Sprintf("%s*%d*%d", name, partitions, factor))
	a.r.CreateTopic(topic, configs)
	return partitionsOf(topic)
}

func (a *applications) add(rng *rand.Rand, role string, run func(*task.T, *application)) {
	env, group := a.r.Env(requestTimeout)
	app := &application{applications: a, env: env, library: libclient.Java, pause: quietPause}
	if rng.IntN(2) == 0 {
		app.library = libclient.Librdkafka
	}
	if a.busy && rng.IntN(3) > 0 {
		app.pause = 200 * time.Millisecond
	}
	a.Add(group, fmt.Sprintf("%s %s (%s)", role, env.Name, app.library.Name), func(t *task.T) { run(t, app) })
}

func (a *applications) name(prefix string) string {
	a.named++
	return prefix + strconv.Itoa(a.named)
}

// finish records the end of the operator's work. Each application then does one more round.
func (a *applications) finish() { a.history.Begin(contract.Op{Kind: contract.Healed}) }

// readAll writes a last record to each partition, reads each from all its replicas, and fetches the groups' offsets.
func (a *applications) readAll(t *task.T, env *client.Env) {
	app := &application{applications: a, env: *env, library: libclient.Java}
	producer := app.newProducer(t, "")
	for _, p := range a.partitions {
		producer.Send(t, p, t.UnixMilli(), contract.Record{ID: a.name("last")})
	}
	producer.Flush(t, 0)
	producer.Close()

	c := app.newClient()
	defer c.Close()
	c.FaultsOver = true
	for _, p := range a.partitions {
		for _, id := range a.r.Cluster.Partition(p.String()).Replicas {
			c.ReadAll(t, p, a.r.Servers[id-1].Addr())
		}
	}
	for _, group := range a.groups {
		c.Committed(t, group, a.partitions[0])
	}
}

func (a *applications) judge() checker.Verdict { return contract.Check(a.history.Ops()) }

func (a *application) newClient() *libclient.Client {
	env := a.env
	env.Routes = &client.Routes{Bootstrap: env.Routes.Bootstrap}
	return &libclient.Client{Env: env, Library: a.library, History: &a.history, Name: a.name(env.Name + "/")}
}

func (a *application) newProducer(t *task.T, transactionalID string) *libclient.Producer {
	p := &libclient.Producer{Client: a.newClient(), TransactionalID: transactionalID, TxnTimeout: time.Minute}
	p.Start(t)
	return p
}

// rounds calls work after each pause, until it has been called once after the operator's work. The first round is not
// timed, because the client then connects and looks everything up.
func (a *application) rounds(t *task.T, op operation, work func()) {
	a.changes.await(a.env.Name)
	for round, last := 0, false; !last && sleep(t, a.env.Rand, a.pause/16, a.pause); round++ {
		last = a.env.Enough()
		for last && !a.r.Stopping && sleep(t, a.env.Rand, quietPause/2, quietPause) { // a reduced run ends a client early
			round = 0
		}

		began := a.now()
		work()
		if round > 0 {
			a.check(a.env.Name, op, began)
		}
	}
}

// record returns a new record, whose delivery is timed from the given moment.
func (a *application) record(since time.Duration) contract.Record {
	id := a.name("r")
	a.sentAt[id] = since
	return contract.Record{ID: id}
}

// writeToLeader is a producer with acks=1 and without idempotence, the defaults of Sarama and aiokafka.
func (a *application) writeToLeader(t *task.T, to libclient.Partition) {
	c := a.newClient()
	defer c.Close()
	if a.pause < quietPause {
		a.pause /= 4 // a write is at risk only within about a round trip of a leader change
	}
	a.rounds(t, leaderWrite, func() {
		began := a.now()
		for c.Alive() && !t.Stopping() && !c.WriteToLeader(t, to, a.record(began)) {
		}
	})
}

func (a *application) produce(t *task.T, partitions []libclient.Partition) {
	p := a.newProducer(t, "")
	defer p.Close()
	a.rounds(t, write, func() {
		for _, to := range partitions {
			p.Send(t, to, t.UnixMilli(), a.record(a.now()))
		}
		p.Flush(t, 0)
	})
}

func (a *application) consume(t *task.T, from libclient.Partition) {
	c := a.newClient()
	at := &libclient.Cursor{Partition: from}
	defer c.Close()
	c.Sessions = a.library == libclient.Java
	c.FetchWait = 500 * time.Millisecond
	if a.stretched {
		c.FetchWait = longPoll
	}
	op := delivery
	if a.zones != nil {
		c.Rack = a.zones[a.env.Rand.IntN(len(a.zones))]
		op = followerDelivery
	}

	a.changes.await(a.env.Name)
	for !a.env.Enough() && c.Alive() && !t.Stopping() {
		for _, r := range c.Receive(t, at) {
			if sent, timed := a.sentAt[r.ID]; timed {
				a.check(a.env.Name, op, sent)
			}
		}
	}
}

// writeAndReadOnce writes a partition's only record, and then starts a consumer of the closest replica. No later record
// brings that replica the high watermark.
func (a *application) writeAndReadOnce(t *task.T, p libclient.Partition) {
	producer := a.newProducer(t, "")
	defer producer.Close()
	sleep(t, a.env.Rand, quietPause, 2*quietPause)
	producer.Send(t, p, t.UnixMilli(), contract.Record{ID: a.name("r")})
	producer.Flush(t, 0)

	c := a.newClient()
	at := &libclient.Cursor{Partition: p}
	defer c.Close()
	c.Rack = a.zones[a.env.Rand.IntN(len(a.zones))]
	c.FetchWait = longPoll
	began := a.now()
	for at.Offset == 0 && c.Alive() && !t.Stopping() {
		c.Poll(t, at)
	}
	if at.Offset > 0 {
		a.check(a.env.Name, firstRead, began)
	}
}

// writeAndDelete deletes each record as soon as it is written, as Kafka Streams does in its repartition topics.
func (a *application) writeAndDelete(t *task.T, p libclient.Partition) {
	producer := a.newProducer(t, "")
	defer producer.Close()
	deleter := &libclient.Deleter{Client: a.newClient(), Partition: p}
	deleter.Library = libclient.Java
	defer deleter.Close()

	a.pause = quietPause
	written := int64(0)
	a.rounds(t, deletion, func() {
		producer.Send(t, p, t.UnixMilli(), contract.Record{ID: a.name("r")})
		producer.Flush(t, 0)
		written++
		deleter.Delete(t, written)
	})
}

// commitOffsets is the only member of a group. Planned work must never cost it its membership.
func (a *application) commitOffsets(t *task.T, of libclient.Partition) {
	m := &libclient.Member{Client: a.newClient(), Group: a.name("group"), Session: 45 * time.Second, Partitions: []libclient.Partition{of}}
	defer m.Close()
	a.groups = append(a.groups, m.Group)
	for joined := false; !joined && m.Alive() && !t.Stopping(); {
		_, joined = m.Join(t)
	}

	at := &libclient.Cursor{Partition: of}
	a.rounds(t, commit, func() {
		at.Offset++
		if !m.Commit(t, at) && !t.Stopping() {
			a.r.Rec.Failf(checker.ClientsSurvive, a.env.Name, "cannot commit an offset during planned work")
		}
	})
}

// transact commits transactions of a record and an offset. Planned work must never make one fail.
func (a *application) transact(t *task.T, output, input libclient.Partition) {
	p := a.newProducer(t, a.name("txn"))
	group := a.name("group")
	defer p.Close()
	a.groups = append(a.groups, group)

	a.rounds(t, transaction, func() {
		p.Begin(a.name("t"))
		p.Send(t, output, t.UnixMilli(), contract.Record{ID: a.name("r")})
		committed := p.SendOffset(t, group, input, int64(a.named)) && p.Commit(t)
		if !committed && !t.Stopping() {
			a.r.Rec.Failf(checker.ClientsSurvive, a.env.Name, "cannot commit a transaction during planned work")
		}
	})
}
