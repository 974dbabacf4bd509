// Package apps holds the simulated Kafka applications of the scenarios "contract" and "mirror", which check
// what they see against the guarantees of docs/durability.md.
package apps

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/coord"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/workload"
	"seedlog/sim/timeline"
)

// Consumers and processors commit their offsets in groups of their own. Transactional producers use groups whose names start with
// transactionGroup.
const (
	consumerGroup    = "consumers"
	processorGroup   = "processors"
	transactionGroup = "transactions"
)

// Apps is the applications of one run.
type Apps struct {
	workload.Clients
	r          *harness.Run
	spec       Spec
	move       move
	history    libclient.History
	partitions []libclient.Partition
	// recreated is a topic that is deleted and created again, or nil.
	recreated *client.Topic
	// mayWriteLate is set if a request for the deleted topic may still reach the new one.
	mayWriteLate bool
	// retention is the retention time of the topic "events".
	retention time.Duration
	// named counts the unique names that Apps.name has returned.
	named int
}

// Spec says which applications a run has.
type Spec struct {
	// Events enables a topic with retention, and Table a compacted one. A run needs at least one of them.
	Events, Table bool
	// Deleter adds an application that sends DeleteRecords for the topic "events". Recreator adds one that deletes
	// and recreates a separate topic.
	Deleter, Recreator                 bool
	Producers, Transactions, Consumers int
	// Processors is the number of group members that commit their offsets in transactions.
	Processors int
	// Grower adds an application that adds partitions.
	Grower bool
	// Varied draws the topics' retention, segment size and compression, the clients' compression and fetch sessions,
	// and unusual records.
	Varied bool
	// TxnProtocol1 is set if transaction.version is below 2, and ConsumerProtocol if group.version is 1.
	TxnProtocol1, ConsumerProtocol bool
	// Calm is set if the run has no faults. The applications then work faster, and accept only errors that Kafka
	// returns in such a run.
	Calm bool
	// Moves is set if the applications will move to another cluster. They do not finish before [Apps.MoveTo].
	Moves bool
}

// New creates the topics and the applications that spec lists, with random settings.
func New(r *harness.Run, rng *rand.Rand, spec Spec) *Apps {
	a := &Apps{r: r, spec: spec, retention: 7 * 24 * time.Hour}
	a.history = libclient.History{Now: func() time.Duration { return time.Duration(r.World.Now()) }, OnReturn: a.note}
	a.history.Discarded = func(addr string, forwarded bool) bool {
		return r.BlackBox != nil && r.BlackBox.OfSecondQuorum(addr, forwarded)
	}
	a.history.MayHaveForgotten = func(sent time.Duration) bool {
		return a.r.BlackBox != nil && sent < time.Duration(a.r.BlackBox.ForgottenBefore)
	}
	a.watchCompaction()
	if spec.Calm {
		a.history.OnError = a.judgeCalmError
	}
	if spec.Events {
		a.partitions = a.create(rng, "events", "delete")
		if deleted := a.partitions[0]; spec.Deleter {
			a.add(rng, "deleter", libclient.Java, func(t *task.T, p *process) { p.deleteRecords(t, deleted) })
		}
	}
	if spec.Table {
		a.partitions = append(a.partitions, a.create(rng, "table", "compact")...)
	}
	createsInternal := func() bool { return !r.NoSettings && (rng.IntN(4) > 0 || spec.Calm) }
	if spec.Transactions+spec.Processors+spec.Consumers > 0 && createsInternal() {
		a.create(rng, coord.Topic, "compact")
	}
	if spec.Transactions+spec.Processors > 0 && createsInternal() {
		a.create(rng, coord.TxnTopic, "compact")
	}
	for range spec.Producers {
		a.add(rng, "producer", nil, func(t *task.T, p *process) { p.produce(t) })
	}
	for range spec.Transactions {
		id := fmt.Sprint("txn", rng.IntN(4)) // pick from few IDs, so that two applications sometimes share one and fence each other
		a.add(rng, "transactions", nil, func(t *task.T, p *process) { p.transact(t, id) })
	}
	for range spec.Consumers {
		a.add(rng, "consumer", nil, func(t *task.T, p *process) { p.consume(t, consumerGroup, "") })
	}
	for i := range spec.Processors {
		a.add(rng, "processor", nil, func(t *task.T, p *process) { p.consume(t, processorGroup, fmt.Sprint("processor", i)) })
	}
	if spec.Grower {
		a.add(rng, "grower", libclient.Java, func(t *task.T, p *process) { p.grow(t) })
	}
	if spec.Recreator {
		a.recreated = a.create(rng, "recreated", "delete")[0].Topic
		a.add(rng, "recreator", libclient.Java, func(t *task.T, p *process) { p.recreate(t) })
	}
	return a
}

// create creates a topic with the given cleanup.policy. Its limits are low enough that segments roll and
// tombstones expire during a run.
func (a *Apps) create(rng *rand.Rand, name, policy string) (partitions []libclient.Partition) {
	topic := &client.Topic{Name: name, Partitions: 1 + rng.Int32N(2), Replication: a.replication()}
	for i := range topic.Partitions {
		partitions = append(partitions, libclient.Partition{Topic: topic, Index: i})
	}
	draw := func(lo, hi int64) string { return strconv.FormatInt(harness.LogUniform(rng, lo, hi), 10) }
	configs := [][2]string{{"cleanup.policy", policy}, {"internal.segment.bytes", draw(512, 2048)}}
	if a.spec.Varied && !strings.HasPrefix(name, "__") {
		configs = append(configs[:1], a.varyTopic(rng, topic)...)
	} else if name == coord.Topic { // one change of a group must fit in a segment
		configs[1][1] = "2048"
		if a.spec.ConsumerProtocol {
			configs[1][1] = draw(3072, 4096)
		}
	}
	if policy == "compact" {
		topic.Keys = 6
		configs = append(configs, [2]string{"delete.retention.ms", draw(100, 1000)}, [2]string{"min.cleanable.dirty.ratio", "0.01"})
	} else {
		configs = append(configs, a.r.TieredSettings()...)
	}
	if a.r.Settings[config.BackupRecords] == "false" {
		configs = append(configs, [2]string{config.BackupRecords, "true"})
	}
	a.r.TopicText = append(a.r.TopicText, fmt.Sprintf("%s*%d %v", name, topic.Partitions, configs))
	a.r.CreateTopic(topic, configs)
	return partitions
}

// replication returns the replication factor of the applications' topics.
func (a *Apps) replication() int16 {
	if a.r.NoSettings {
		return -1
	}
	return 3
}

// add adds an application on a machine of its own. If library is nil, it picks one at random.
func (a *Apps) add(rng *rand.Rand, role string, library *libclient.Library, run func(*task.T, *process)) {
	env, group := a.r.Env(harness.LogUniform(rng, time.Second, 4*time.Second))
	p := &process{
		Apps: a, env: env, rng: env.Rand, pace: harness.LogUniform(rng, 100*time.Millisecond, 400*time.Millisecond),
		library: cmp.Or(library, []*libclient.Library{libclient.Java, libclient.Librdkafka}[rng.IntN(2)]),
		// Some applications use record timestamps in the past or the future. These ages are small enough that, with
		// default settings, the records neither expire nor are rejected.
		eventAge: []time.Duration{0, 0, 72 * time.Hour, -50 * time.Minute}[rng.IntN(4)],
	}
	if a.spec.TxnProtocol1 && p.library == libclient.Java {
		p.library = libclient.JavaProtocol1
	}
	if a.spec.Calm {
		p.pace /= 2
	}
	a.Add(group, fmt.Sprintf("%s %s (%s)", role, env.Name, p.library.Name), func(t *task.T) { p.live(t, run) })
}

func (a *Apps) name(prefix string) string {
	a.named++
	return prefix + strconv.Itoa(a.named)
}

func (a *Apps) note(op *contract.Op) {
	a.r.NoteOperation(func() timeline.Entry {
		return timeline.Entry{Actor: op.Client, Partition: op.Partition, Group: cmp.Or(op.Group, op.TransactionalID), Text: op.String()}
	})
}

// Healed records in the applications' history that the faults have ended.
func (a *Apps) Healed() { a.history.Begin(contract.Op{Kind: contract.Healed}) }

// ReadAll fetches the groups' committed offsets, and reads every partition from each of its replicas.
func (a *Apps) ReadAll(t *task.T, env *client.Env) {
	p := &process{Apps: a, env: *env, library: libclient.Java}
	for _, s := range a.r.Servers {
		if s.Gone { // each of the many readers would wait for it
			env.Routes.Bootstrap = slices.DeleteFunc(env.Routes.Bootstrap, func(addr string) bool { return addr == s.Addr() })
		}
	}
	partitions := a.partitions
	if a.recreated != nil {
		a.createAgain(t, env)
		partitions = append(slices.Clip(partitions), libclient.Partition{Topic: a.recreated})
		if a.mayWriteLate { // every partition with a send in the history must take one after the faults
			producer := &libclient.Producer{Client: p.newClient()}
			producer.Start(t)
			producer.Send(t, libclient.Partition{Topic: a.recreated}, t.UnixMilli(), contract.Record{ID: "after-the-recreation"})
			producer.Flush(t, 0)
			producer.Close()
		}
	}
	for _, part := range partitions {
		for _, id := range a.r.Cluster.Partition(part.String()).Replicas {
			if a.r.Servers[id-1].Gone {
				continue
			}
			c := p.newClient()
			c.Name = "reader-of-" + a.r.Servers[id-1].Name
			// A reassignment that an operator has given up may take effect this late.
			c.Reassigned = func() bool { return !slices.Contains(a.r.Cluster.Partition(part.String()).Replicas, id) }
			c.ReadAll(t, part, a.r.Servers[id-1].Addr())
			c.Close()
		}
	}
	c := p.newClient()
	fetched := map[string]bool{}
	c.FaultsOver = true
	for _, op := range a.history.Ops() {
		if op.Kind == contract.Commit && !fetched[op.Group] {
			fetched[op.Group] = true
			for _, part := range a.partitions {
				c.Committed(t, op.Group, part)
			}
		}
	}
}

func (a *Apps) createAgain(t *task.T, env *client.Env) {
	topic := &client.Topic{Name: a.recreated.Name, Partitions: 1, Replication: a.replication()}
	if err := client.Create(t, env, topic, nil); err != nil {
		a.r.Failf(checker.EverythingResumes, topic.Name, "%v", err)
	}
	a.recreated = topic
}

// Judge checks the applications' recorded operations against the guarantees of docs/durability.md.
// Timeouts and retention may end early by as much as the clocks have jumped.
func (a *Apps) Judge() checker.Verdict {
	ops := a.history.Ops()
	early := a.r.MaxJumpSkew()
	for i := range ops {
		for _, limit := range []*time.Duration{&ops[i].Timeout, &ops[i].Expires} {
			if *limit != 0 {
				*limit = max(1, *limit-early)
			}
		}
	}
	return contract.Check(ops)
}
