// Package controllermodel sends a controller the requests of five brokers and an operator, in any order,
// including stale and duplicate ones. It tracks each replica's log length, and checks every decision against
// those lengths.
package controllermodel

import (
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/controller"
	"seedlog/node/controller/controllertest"
	"seedlog/node/controller/handover"
	"seedlog/node/controller/logreport"
	"seedlog/node/health/insync"
	"seedlog/node/meta"
	"seedlog/node/tagged"
	"seedlog/sim/model"
)

// Model is the model-based test of package controller. It checks that every replica that the controller may
// elect has all committed records.
var Model = model.Model{
	Name: "controller", Doc: "whoever the controller may elect has all committed records (I3, I8, I10, I33)", Run: run, Cases: 6,
	Probes: []string{
		controller.HowOnline, controller.HowELR, controller.HowLastKnown, controller.HowUnclean, controller.HowNone,
		controller.ReassignmentBegun, controller.ReassignmentReplaced, controller.ReassignmentCompleted, controller.ReassignmentCancelled,
		controller.BrokerFenced, controller.BrokerUnfenced, controller.BrokerStopping,
	},
}

func run(t *model.T) {
	m := newMachine(t)
	t.Repeat(150, map[string]model.Action{
		"produce":         {Weight: 3, Do: m.produceSome},
		"replicate":       {Weight: 3, Do: m.replicateSome},
		"propose":         {Weight: 3, Do: m.proposeISR},
		"late-propose":    {Weight: 1, Do: m.proposeLate},
		"heartbeat":       {Weight: 3, Do: m.beat},
		"stale-heartbeat": {Weight: 1, Do: m.staleHeartbeat},
		"producer-ids":    {Weight: 1, Do: m.allocateProducerIDs},
		"remove":          {Weight: 1, Do: m.remove},
		"stall":           {Weight: 1, Do: m.stall},
		"clone":           {Weight: 1, Do: m.registerClone},
		"late-register":   {Weight: 1, Do: m.registerLate},
		"want-fence":      {Weight: 1, Do: m.wantFence},
		"want-shutdown":   {Weight: 1, Do: m.wantShutdown},
		"crash":           {Weight: 2, Do: m.crash},
		"stop":            {Weight: 1, Do: m.stop},
		"start":           {Weight: 2, Do: m.start},
		"break-dir":       {Weight: 1, Do: m.breakDir},
		"assign-dirs":     {Weight: 1, Do: m.assignDirs},
		"time":            {Weight: 1, Do: m.time},
		"failover":        {Weight: 1, Do: m.failover},
		"reassign":        {Weight: 2, Do: m.reassign},
		"cancel":          {Weight: 1, Do: m.cancel},
		"elect":           {Weight: 1, Do: m.elect},
		"configure":       {Weight: 1, Do: m.configure},
		"features":        {Weight: 1, Do: m.features},
		"topics":          {Weight: 1, Do: m.topics},
		"unregister":      {Weight: 1, Do: m.unregister},
		"validate":        {Weight: 1, Do: m.validateAssignment},
		"bad-register":    {Weight: 1, Do: m.registerInvalid},
		"bad-request":     {Weight: 2, Do: m.sendFlawed},
		"bad-level":       {Weight: 1, Do: m.registerUnsupported},
		"kafka-records":   {Weight: 1, Do: m.replayKafkaRecords},
		"grow":            {Weight: 1, Do: m.createPartitions},
		"list":            {Weight: 1, Do: m.listReassignments},
		"port-refused":    {Weight: 1, Do: m.refuseConnection},
		"cold-start":      {Weight: 1, Do: m.coldStart},
		"heal":            {Weight: 3, Do: m.heal},
	}, nil)
	m.finish()
}

type machine struct {
	oracle
	activatedAt    clock.Instant
	nextProducerID int64
	applied        []*kmsg.AlterPartitionRequest // the requests that have changed a partition
}

const brokers = 5

func newMachine(t *model.T) *machine {
	m := &machine{oracle: oracle{world: newWorld(t), nodes: map[int32]*node{}, logs: map[partitionKey]*trueLog{}, joined: map[memberKey]int64{}}}
	m.before = m.image
	m.reports = m.t.OneIn(2, "reports")
	m.ignoresCase = m.t.OneIn(3, "ignores case")
	m.onDelta = (&readiness{world: m.world, tracker: insync.NewReplicas(1)}).check
	for id := int32(1); id <= brokers; id++ {
		m.nodes[id] = &node{dirs: []meta.UUID{{9, byte(id), 1}, {9, byte(id), 2}}[:1+id%2]}
		m.boot(id, -1)
		m.heartbeat(id, nil)
	}
	if t.OneIn(5, "without ELR") {
		m.append([]meta.Record{{Body: &meta.FeatureLevelRecord{Name: meta.ELRVersionFeature}}})
	}
	m.create()
	m.create()
	return m
}

// ask sends a request to the controller and checks the resulting records.
func (m *machine) ask(req kmsg.Request) kmsg.Response {
	from := len(m.log)
	resp := m.do(req)
	_, m.proposed = req.(*kmsg.AlterPartitionRequest)
	election, ok := req.(*kmsg.ElectLeadersRequest)
	m.forced = ok && election.ElectionType != askPreferred
	m.judge(m.log[from:])
	m.proposed = false
	m.forced = false
	return resp
}

func (m *machine) heartbeat(id int32, change func(*kmsg.BrokerHeartbeatRequest)) *kmsg.BrokerHeartbeatResponse {
	from := len(m.log)
	n := m.nodes[id]
	n.knows = m.image
	n.heardAt = m.now
	if m.reports && m.t.OneIn(16, "was out of touch") {
		n.waitsUntil = m.now.Add(time.Minute)
	}
	n.established = m.now >= n.waitsUntil
	stops := false
	resp := m.world.heartbeat(id, func(q *kmsg.BrokerHeartbeatRequest) {
		q.Version = 2
		q.OfflineLogDirs = m.nodes[id].broken
		if m.reports {
			logreport.Attach(q, m.logReports(id))
			handover.Report{Notice: m.image.Offset, Behind: []int32{id%brokers + 1}}.Attach(q)
		}
		if m.reports && m.t.OneIn(8, "damaged logs") { // they may change who is elected, but never leave a partition without a leader
			var unfit handover.Unfit
			for topic := range m.image.Topics() {
				unfit.AddDamaged(topic.ID, 0)
			}
			unfit.Attach(q)
		}
		if !n.established {
			tagged.AwaitsLastLeaders.Set(&q.UnknownTags)
		}
		if change != nil {
			change(q)
		}
		stops = q.WantShutdown
	})
	n.watched = !stops && (n.watched || !resp.IsFenced)
	m.judge(m.log[from:])
	return resp
}

func (m *machine) broker() int32 { return model.Range[int32](m.t, "broker", 1, brokers) }

// drawPartition picks a random partition.
func (m *machine) drawPartition() (t *meta.Topic, k partitionKey, p *meta.Partition) {
	topics := slices.Collect(m.image.Topics())
	t = topics[model.Range(m.t, "topic", 0, len(topics)-1)]
	id := model.Range(m.t, "partition", 0, len(t.Partitions)-1)
	return t, partitionKey{t.ID, int32(id)}, t.Partitions[id]
}

func (m *machine) produceSome() {
	_, k, p := m.drawPartition()
	m.produce(k, p, model.Range(m.t, "records", 1, 3))
}

func (m *machine) replicateSome() {
	_, k, p := m.drawPartition()
	for _, b := range p.Replicas {
		if model.Range(m.t, "fetches", 0, 3) > 0 {
			m.fetch(k, p, b)
		}
	}
}

// proposeISR sends a leader's AlterPartition, which adds caught-up replicas or drops some. Sometimes its
// epochs are stale, or it names a partition twice.
func (m *machine) proposeISR() {
	t, k, p := m.drawPartition()
	if p.Leader < 0 || !m.serves(p, p.Leader) {
		return
	}
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = 3
	req.BrokerID = p.Leader
	req.BrokerEpoch = m.image.Broker(p.Leader).Epoch
	x := kmsg.NewAlterPartitionRequestTopic()
	x.TopicID = t.ID
	a := kmsg.NewAlterPartitionRequestTopicPartition()
	a.Partition = k.id
	a.LeaderEpoch = p.LeaderEpoch
	a.PartitionEpoch = p.PartitionEpoch
	l := m.truth(k)
	for _, b := range p.Replicas {
		// A lagging ISR member may stay in the ISR. Any other replica must have caught up to join.
		may := slices.Contains(p.ISR, b) || (l.leo[b] == l.leo[p.Leader] && m.serves(p, b))
		if x := m.image.Broker(b); b == p.Leader || (may && x != nil && m.t.OneIn(2, "in")) {
			a.NewEpochISR = append(a.NewEpochISR, controllertest.ISR(int64(b), x.Epoch)...)
		}
	}
	stale := model.Range(m.t, "stale", 0, 11)
	switch stale {
	case 1:
		a.LeaderEpoch--
	case 2:
		a.PartitionEpoch--
	case 3:
		a.NewEpochISR[model.Range(m.t, "whose", 0, len(a.NewEpochISR)-1)].BrokerEpoch--
	case 4:
		req.BrokerEpoch--
	case 6:
		if b := m.image.Broker(p.ISR[len(p.ISR)-1]); b != nil {
			req.BrokerID, req.BrokerEpoch = b.ID, b.Epoch
		}
	case 7: // the leader knows of a newer controller
		a.PartitionEpoch++
	}
	x.Partitions = append(x.Partitions, a)
	if stale == 5 {
		x.Partitions = append(x.Partitions, a)
	}
	req.Topics = append(req.Topics, x)
	resp := m.ask(req).(*kmsg.AlterPartitionResponse)
	after := m.image.Partition(k.topic, k.id)
	if after.PartitionEpoch > p.PartitionEpoch {
		m.applied = append(m.applied, req)
	}
	if stale == 5 && after.PartitionEpoch > p.PartitionEpoch+1 {
		m.t.Fatalf("named twice, it was changed twice: %+v from %+v", *after, *p)
	}
	for i := 0; i < len(resp.Topics) && ((stale > 0 && stale < 5) || stale == 7 || req.BrokerID != p.Leader); i++ {
		if resp.Topics[i].Partitions[0].ErrorCode == 0 {
			m.t.Fatalf("a proposal of stale kind %d is accepted", stale)
		}
	}
}

// proposeLate delivers an AlterPartition request again, as a leader does that got no response. The partition may have
// another leader or other replicas by now, or be deleted. The request must change nothing.
func (m *machine) proposeLate() {
	if len(m.applied) == 0 {
		return
	}
	from := len(m.log)
	m.ask(model.Pick(m.t, "request", m.applied))
	if len(m.log) > from {
		m.t.Fatalf("a repeated AlterPartition request writes %d records", len(m.log)-from)
	}
}

func (m *machine) beat() {
	id := m.broker()
	if !m.registered(id) || m.nodes[id].lossy || !m.nodes[id].running {
		return
	}
	m.heartbeat(id, nil)
}

func (m *machine) registered(id int32) bool { return m.image.Broker(id) != nil }

func (m *machine) wantFence() {
	if id := m.broker(); m.registered(id) && m.nodes[id].running {
		m.heartbeat(id, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	}
}

// wantShutdown requests a controlled shutdown for a random broker, and stops the broker once the controller
// allows it. Meanwhile the other brokers sometimes report their metadata offsets in heartbeats.
func (m *machine) wantShutdown() {
	id := m.broker()
	if !m.registered(id) || !m.nodes[id].running {
		return
	}
	for range model.Range(m.t, "reports", 1, 3) {
		resp := m.heartbeat(id, func(q *kmsg.BrokerHeartbeatRequest) { q.WantShutdown = true })
		if !resp.ShouldShutdown {
			continue
		}
		for t := range m.image.Topics() {
			for part, p := range t.Partitions {
				if p.Leader == id || (m.elrEnabled() && slices.Contains(p.ISR, id)) {
					m.t.Fatalf("broker %d may stop and serves %s-%d: %+v", id, t.Name, part, *p)
				}
			}
		}
		m.nodes[id].running = false
		return
	}
}

// crash ends a broker's process. Its logs may lose their tails, as in a power loss.
func (m *machine) crash() {
	id := m.broker()
	n := m.nodes[id]
	if !n.running {
		return
	}
	n.running = false
	n.lossy = true
	keep := model.Range(m.t, "percent kept", 0, 100)
	m.lose(id, func(leo int) int { return leo * keep / 100 }, func(meta.UUID) bool { return true })
}

// stop ends a broker's process cleanly but without a controlled shutdown, as when it cannot reach the controller.
// The broker stays in its ISRs until it is fenced or registers again.
func (m *machine) stop() { m.nodes[m.broker()].running = false }

// start restarts a random broker if it is not running.
func (m *machine) start() {
	if id := m.broker(); !m.nodes[id].running {
		m.startBroker(id)
	}
}

func (m *machine) startBroker(id int32) {
	n := m.nodes[id]
	previous := int64(-1)
	if b := m.image.Broker(id); b != nil && !n.lossy {
		previous = model.Pick(m.t, "previous epoch", []int64{-1, b.Epoch, b.Epoch - 1})
	}
	if len(n.broken) > 0 && len(n.broken) < len(n.dirs) && m.t.OneIn(2, "dirs replaced") {
		gone := n.broken
		n.lossy = true // the controller learns of the loss only if it accepts the registration
		m.lose(id, func(int) int { return 0 }, func(d meta.UUID) bool { return slices.Contains(gone, d) })
		n.dirs = slices.DeleteFunc(slices.Clone(n.dirs), func(d meta.UUID) bool { return slices.Contains(gone, d) })
	}
	n.broken = nil
	before := m.image
	m.boot(id, previous)
	switch {
	case !n.running || previous < 0:
	case previous < before.Broker(id).Epoch:
		m.checkOldDisk(id, before)
	default:
		m.checkCleanRestart(id, before)
	}
}

// boot sends the registration of a restarted broker, with a new incarnation ID. previous is the broker epoch
// of its last clean shutdown, or -1. The controller may refuse the registration.
func (m *machine) boot(id int32, previous int64) {
	n := m.nodes[id]
	n.incarnation++
	req := registration(id, n.incarnation, previous, strconv.Itoa(int(id%2)))
	req.LogDirs = append([]meta.UUID(nil), n.dirs...)
	if old := m.image.Broker(id); old != nil && m.reports {
		controller.SetPredecessor(req, old.Epoch)
	}
	from := len(m.log)
	resp := m.do(req).(*kmsg.BrokerRegistrationResponse)
	switch resp.ErrorCode {
	case 0:
		n.running = true
		n.lossy = false
		n.established = false
		n.watched = false
		n.waitsUntil = m.now
		if previous >= 0 && m.reports {
			n.waitsUntil = m.now.Add(time.Minute)
		}
	case kerr.DuplicateBrokerRegistration.Code:
	default:
		m.t.Fatalf("broker %d: %v", id, kerr.ErrorForCode(resp.ErrorCode))
	}
	if n.running && !m.elrEnabled() {
		m.allowLoss(id)
	}
	m.judge(m.log[from:])
}

// allowLoss lowers the expected high watermark to the broker's log end offset, in each partition whose ISR
// contains the broker. Without ELR, the last ISR member can return with fewer records, and that loss is not a
// bug.
func (m *machine) allowLoss(id int32) {
	for t := range m.image.Topics() {
		for part, p := range t.Partitions {
			if slices.Contains(p.ISR, id) {
				l := m.truth(partitionKey{t.ID, int32(part)})
				l.hw = min(l.hw, l.leo[id])
			}
		}
	}
}

func (m *machine) breakDir() {
	id := m.broker()
	n := m.nodes[id]
	if !n.running || !m.registered(id) {
		return
	}
	d := model.Pick(m.t, "dir", n.dirs)
	if !slices.Contains(n.broken, d) {
		n.broken = append(slices.Clone(n.broken), d)
	}
	m.heartbeat(id, nil)
}

// assignDirs picks a random replica, and assigns it a log directory if it has none or its directory is gone. A
// replica whose directory is gone starts again with an empty log.
func (m *machine) assignDirs() {
	_, k, p := m.drawPartition()
	b := model.Pick(m.t, "replica", p.Replicas)
	n := m.nodes[b]
	if !n.running || n.lossy || !m.registered(b) {
		return
	}
	now, _ := p.Dir(b)
	if slices.Contains(n.dirs, now) {
		return
	}
	m.ask(directoryAssignment(m.image.Broker(b), model.Pick(m.t, "dir", n.dirs), k))
}

func directoryAssignment(b *meta.Broker, dir meta.UUID, k partitionKey) *kmsg.AssignReplicasToDirsRequest {
	req := &kmsg.AssignReplicasToDirsRequest{BrokerID: b.ID, BrokerEpoch: b.Epoch}
	req.Directories = []kmsg.AssignReplicasToDirsRequestDirectory{{ID: dir, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		{TopicID: k.topic, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: k.id}}},
	}}}
	return req
}

func (m *machine) time() {
	m.now += clock.Instant(model.Pick(m.t, "seconds", []int{1, 5, 10, 400})) * clock.Instant(time.Second)
	m.expire()
}

// expire fires the controller's timer.
func (m *machine) expire() {
	before := m.image
	for range brokers + 1 {
		from := len(m.log)
		records, next := m.state.Expire(m.now)
		m.append(records)
		m.judge(m.log[from:])
		if len(records) == 0 && next <= m.now {
			m.t.Fatalf("nothing to do at %d, and to look again at %d", m.now, next)
		}
	}
	m.checkSessions(before)
	m.checkOutage()
	for b := range before.Brokers() {
		if !b.Fenced && m.image.Broker(b.ID).Fenced && m.t.OneIn(3, "delayed heartbeat") {
			m.deliverDelayed(b.ID, before.Offset)
		}
	}
}

// failover activates a new controller on the same metadata. The previous one may have left a metadata transaction
// open, which must then have no effect (KIP-868).
func (m *machine) failover() {
	t, _, _ := m.drawPartition()
	m.activatedAt = m.now
	for id := int32(1); id <= brokers; id++ {
		m.nodes[id].established = false
		m.nodes[id].watched = false
	}
	if m.t.OneIn(4, "open transaction") {
		m.append([]meta.Record{{Body: &meta.BeginTransactionRecord{}}, {Body: &meta.RemoveTopicRecord{TopicID: t.ID}}})
	}
	m.activate()
	if m.image.InTransaction() || m.image.Topic(t.Name) == nil {
		m.t.Fatalf("the open transaction is not aborted")
	}
	if id := m.broker(); m.afterOutage && m.image.Broker(id) != nil {
		m.deliverDelayed(id, m.image.Offset-1)
	}
}

// replayKafkaRecords applies records that only Kafka writes to a copy of the metadata.
func (m *machine) replayKafkaRecords() {
	t, k, p := m.drawPartition()
	b := m.image.Broker(m.broker())
	name := model.Pick(m.t, "cleared topic", []string{"", t.Name})
	if b == nil {
		return
	}
	fences := m.t.OneIn(2, "fence")
	change := map[bool]meta.Body{true: &meta.FenceBrokerRecord{ID: b.ID, Epoch: b.Epoch}, false: &meta.UnfenceBrokerRecord{ID: b.ID, Epoch: b.Epoch}}[fences]
	next, _, err := m.image.Apply(m.encoded([]meta.Record{{Body: change}, {Body: &meta.ClearElrRecord{TopicName: name}}}), m.image.Offset+2, 1)
	if err != nil {
		m.t.Fatalf("%v", err)
	}
	// As in Kafka, the partition epoch rises only if there was something to clear.
	now := next.Partition(k.topic, k.id)
	epoch := p.PartitionEpoch + int32(min(len(p.ELR)+len(p.LastKnownELR), 1))
	if next.Broker(b.ID).Fenced != fences || len(now.ELR)+len(now.LastKnownELR) > 0 || now.PartitionEpoch != epoch || !slices.Equal(now.ISR, p.ISR) {
		m.t.Fatalf("broker %d is %+v, and %+v became %+v", b.ID, *next.Broker(b.ID), *p, *now)
	}
}

// heal starts all stopped brokers and fills the ISR of some partitions, so that later faults have committed
// records to lose.
func (m *machine) heal() {
	for id := int32(1); id <= brokers; id++ {
		if !m.nodes[id].running {
			m.startBroker(id)
		}
		if m.nodes[id].running && m.registered(id) {
			m.heartbeat(id, nil)
		}
	}
	for t := range m.image.Topics() {
		for id := range t.Partitions {
			if model.Range(m.t, "settles", 0, 3) > 0 {
				m.bringInSync(t, int32(id))
			}
		}
	}
}

// finish restarts all brokers. Every partition must then get a leader, complete its reassignment and have a
// full ISR. The image must equal a replay of its log and of its snapshot.
func (m *machine) finish() {
	for id := int32(1); id <= brokers; id++ {
		n := m.nodes[id]
		n.running = false
		n.broken = nil
		m.now += clock.Instant(10 * time.Second)
		m.boot(id, -1)
		m.heartbeat(id, nil)
	}
	for range 3 { // a partition may need one iteration each for a directory assignment, an election and an ISR change
		for id := int32(1); id <= brokers; id++ {
			m.heartbeat(id, nil)
		}
		for t := range m.image.Topics() {
			for id := range t.Partitions {
				m.bringInSync(t, int32(id))
			}
		}
	}
	for t := range m.image.Topics() {
		for id, p := range t.Partitions {
			awaitsElection := p.Leader < 0 && len(p.ISR)+len(p.ELR)+len(p.LastKnownELR) > 0
			awaitsReplicas := p.Leader >= 0 && (reassigning(p) || len(p.ISR) < len(p.Replicas) || len(p.ELR) > 0)
			if awaitsElection || awaitsReplicas {
				m.t.Fatalf("%s-%d does not come to rest: %+v", t.Name, id, *p)
			}
		}
	}
	m.reload()
}

// bringInSync assigns directories to a partition's replicas, and has its leader add them all to the ISR.
func (m *machine) bringInSync(t *meta.Topic, id int32) {
	k := partitionKey{t.ID, id}
	for _, b := range m.image.Partition(k.topic, id).Replicas {
		p := m.image.Partition(k.topic, id)
		if !m.nodes[b].running || !m.registered(b) {
			continue
		}
		if dir, _ := p.Dir(b); !slices.Contains(m.nodes[b].dirs, dir) {
			m.ask(directoryAssignment(m.image.Broker(b), m.nodes[b].dirs[0], k))
		}
	}
	p := m.image.Partition(k.topic, id)
	if p.Leader < 0 || !m.serves(p, p.Leader) {
		return
	}
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = 2
	req.BrokerID = p.Leader
	req.BrokerEpoch = m.image.Broker(p.Leader).Epoch
	a := kmsg.NewAlterPartitionRequestTopicPartition()
	a.Partition = id
	a.LeaderEpoch = p.LeaderEpoch
	a.PartitionEpoch = p.PartitionEpoch
	for _, b := range p.Replicas {
		m.fetch(k, p, b)
		if m.serves(p, b) && m.active(b) {
			a.NewISR = append(a.NewISR, b)
		}
	}
	req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{a}}}
	m.ask(req)
}
