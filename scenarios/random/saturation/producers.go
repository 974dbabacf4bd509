package saturation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/workload"
	"seedlog/sim/timeline"
)

const (
	// requestTimeout is the default of request.timeout.ms.
	requestTimeout = 30 * time.Second
	// inFlight is how many batches an idempotent producer sends before it waits.
	inFlight = 5
)

// load is the producers of a run, and the ledger of their records.
//
// Real producers fill a cluster up to their buffers, and so keep a steady backlog. These do the same with few records:
// they look at the true backlog of their partition, and write whenever it is below the size that the seed has drawn.
// While a replica is out of sync they slow down, because no follower can catch up on a link that has nothing to spare.
type load struct {
	workload.Clients
	*truth
	history libclient.History
	flows   []*flow
	named   int
}

// flow is the writes to one partition.
type flow struct {
	libclient.Partition
	// leaderOnly is set if the producers use acks=1.
	leaderOnly bool
	// trickles is set if the producers slow down by writing small records, several in each round trip. The log end has
	// then always moved on when a follower's fetch arrives.
	trickles bool
	// quiet is set if the producers write a few small records, which even a slow follower can copy.
	quiet bool
	// backlog is by how many records the producers keep the slowest follower behind.
	backlog   int64
	writtenAt time.Duration
	exposures []exposure

	// These describe the writes with acks=1. stoppedAt is acknowledgedEnd as of the last stop of the whole cluster.
	longestWrite               time.Duration
	acknowledgedEnd, stoppedAt int64
}

// exposure is an event after which docs/durability.md permits the loss of records with acks=1. It covers the records
// from an offset on that were sent until some time.
type exposure struct {
	from  int64
	until time.Duration
}

func newLoad(truth *truth, rng *rand.Rand) *load {
	l := &load{truth: truth}
	l.history = libclient.History{Now: l.now, OnReturn: func(op *contract.Op) {
		for _, f := range l.flows {
			if f.leaderOnly && op.Kind == contract.Send && op.OK && op.Partition == f.String() {
				f.acknowledgedEnd = max(f.acknowledgedEnd, op.Record.Offset+1)
			}
		}
		l.r.NoteOperation(func() timeline.Entry {
			return timeline.Entry{Actor: op.Client, Partition: op.Partition, Text: op.String()}
		})
	}}

	topics := 1 + rng.IntN(3)
	var assignment []int32 // if this is set, all partitions have the same leader
	switch l.ailment {
	case overloadedFollower, bulkLoad: // only the first partition is busy
		topics = 2 + rng.IntN(2)
		assignment = l.drawReplicas(rng, 3)
		if l.ailment == bulkLoad && rng.IntN(2) == 0 {
			assignment = assignment[:2]
		}
	case stopBesidePaused:
		assignment = l.drawReplicas(rng, 3)
	case throttledCopy:
		topics = 6 + rng.IntN(5)
		assignment = l.drawReplicas(rng, 2)
	}
	for i := range topics {
		topic := &client.Topic{Name: "load" + strconv.Itoa(i), Partitions: 1, Replication: int16(2 + rng.IntN(2))}
		if assignment != nil {
			topic.Assignment = [][]int32{assignment}
			topic.Replication = int16(len(assignment))
		}
		minInSync := 1 + rng.IntN(int(topic.Replication))
		l.r.CreateTopic(topic, [][2]string{{"min.insync.replicas", strconv.Itoa(minInSync)}})

		// Partitions that share a link can together exceed the limit of the lag, so ISRs also shrink for good reasons.
		f := &flow{Partition: libclient.Partition{Topic: topic}, leaderOnly: rng.IntN(3) > 0}
		f.backlog = 4 + rng.Int64N(int64(l.lagMax/recordTime)*2/3)
		f.trickles = f.leaderOnly && i == 0 && l.roundTrip == distant
		f.quiet = l.ailment == distantFollower || (i > 0 && (l.ailment == overloadedFollower || l.ailment == bulkLoad))
		switch l.ailment {
		case slowFollower, overloadedFollower: // the back-pressure usually keeps that follower within the limit of the lag
			f.backlog = 4 + f.backlog/6
		case tricklingLink, bulkLoad, stopBesideSlow:
			f.backlog = 40 + rng.Int64N(20)
		case stopBesidePaused:
			f.leaderOnly = f.leaderOnly || i == 0
		case throttledCopy:
			f.backlog = 4
		}
		l.minInSync[f.String()] = minInSync
		l.flows = append(l.flows, f)
		l.r.TopicText = append(l.r.TopicText,
			fmt.Sprintf("%s*%d min-isr=%d acks-1=%v backlog=%d", topic.Name, topic.Replication, minInSync, f.leaderOnly, f.backlog))
		l.addProducers(f, rng)
	}
	return l
}

func (l *load) drawReplicas(rng *rand.Rand, n int) (ids []int32) {
	for _, i := range rng.Perm(len(l.r.BrokerNodes))[:n] {
		ids = append(ids, l.r.BrokerNodes[i].ID)
	}
	return ids
}

func (l *load) addProducers(f *flow, rng *rand.Rand) {
	producers := min(f.backlog/inFlight+1, 8)
	produce := l.writeToAll
	if f.leaderOnly {
		producers = 2 + int64(4*l.roundTrip/distant)
		produce = l.writeToLeader
	}
	for range producers {
		env, group := l.r.Env(requestTimeout)
		library := []*libclient.Library{libclient.Java, libclient.Librdkafka}[rng.IntN(2)]
		l.Add(group, fmt.Sprintf("producer %s (%s)", env.Name, library.Name), func(t *task.T) { produce(t, l.newClient(env, library), f) })
	}
}

func (l *load) newClient(env client.Env, library *libclient.Library) *libclient.Client {
	return &libclient.Client{Env: env, Library: library, History: &l.history, Name: env.Name}
}

// padding leaves room for the headers of a batch and of its response.
var padding = strings.Repeat(".", recordBytes-256)

func (l *load) record() contract.Record {
	l.named++
	return contract.Record{ID: "r" + strconv.Itoa(l.named)}
}

// awaitTurn waits until the flow needs another record. It returns false when the client must end.
func (l *load) awaitTurn(t *task.T, c *libclient.Client, f *flow) bool {
	for c.Alive() && !c.Env.Enough() {
		pause := recordTime / 4
		c.Padding = padding
		switch {
		case f.quiet && l.ailment == throttledCopy: // as in Kafka, the records for the ISR count toward a leader's throttle too
			pause = 32 * recordTime
			c.Padding = ""
		case f.quiet:
			pause = 4 * recordTime
			c.Padding = ""
		case l.ailment != "":
			pause = recordTime
		case l.allInSync:
		case f.trickles:
			pause = distant / 4
			c.Padding = ""
		default:
			pause = 2 * (recordTime + l.roundTrip) * time.Duration(len(l.flows))
		}
		wait := f.writtenAt + pause - l.now()
		if l.backlogOf(f.String()) >= f.backlog {
			wait = sampleInterval
		}
		if wait <= 0 {
			f.writtenAt = l.now()
			return true
		}
		if !t.Sleep(t.Now().Add(wait)) {
			break
		}
	}
	return false
}

func (l *load) writeToLeader(t *task.T, c *libclient.Client, f *flow) {
	defer c.Close()
	for l.awaitTurn(t, c, f) {
		began := l.now()
		c.WriteToLeader(t, f.Partition, l.record())
		f.longestWrite = max(f.longestWrite, l.now()-began)
	}
}

func (l *load) writeToAll(t *task.T, c *libclient.Client, f *flow) {
	p := &libclient.Producer{Client: c}
	defer p.Close()
	p.Start(t)
	for l.awaitTurn(t, c, f) {
		p.Send(t, f.Partition, t.UnixMilli(), l.record())
		p.Flush(t, inFlight-1)
	}
	p.Flush(t, 0)
}

// expose permits the loss of the uncommitted records with acks=1 in the matching partitions, and of those that are
// sent within the given time.
func (l *load) expose(within time.Duration, matches func(*partition) bool) {
	for _, f := range l.flows {
		if p := l.partitions[f.String()]; f.leaderOnly && matches(p) {
			f.exposures = append(f.exposures, exposure{p.highWatermark, l.now() + within})
		}
	}
}

// readAll writes a last record to each partition, and reads each from all its replicas.
func (l *load) readAll(t *task.T, env *client.Env) {
	l.history.Begin(contract.Op{Kind: contract.Healed})
	c := l.newClient(*env, libclient.Java)
	c.FaultsOver = true
	producer := &libclient.Producer{Client: c}
	producer.Start(t)
	for _, f := range l.flows {
		producer.Send(t, f.Partition, t.UnixMilli(), l.record())
	}
	producer.Flush(t, 0)
	producer.Close()

	env.Routes = &client.Routes{Bootstrap: env.Routes.Bootstrap}
	c = l.newClient(*env, libclient.Java)
	c.FaultsOver = true
	defer c.Close()
	for _, f := range l.flows {
		for _, id := range l.r.Cluster.Partition(f.String()).Replicas {
			c.ReadAll(t, f.Partition, l.r.Servers[id-1].Addr())
		}
	}
}

// judge checks the contract. An exposed record counts as one whose outcome is unknown.
func (l *load) judge() checker.Verdict {
	ops := l.history.Ops()
	for i := 0; ops[i].Kind != contract.Healed; i++ {
		op := &ops[i]
		covers := func(e exposure) bool { return op.Record.Offset >= e.from && op.Call <= e.until }
		exposes := func(f *flow) bool { return slices.ContainsFunc(f.exposures, covers) && f.String() == op.Partition }
		if op.Kind == contract.Send && op.OK && slices.ContainsFunc(l.flows, exposes) {
			l.r.Excuse(checker.Contract, checker.LeaderOnlyAck)
			op.OK = false
			op.Record.Offset = -1
		}
	}
	return contract.Check(ops)
}
