package harness

import (
	"errors"
	"slices"
	"time"

	"seedlog/checker/cluster"
	"seedlog/clock"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/raft"
	"seedlog/scenarios/oracle"
	"seedlog/storage"
)

// BlackBox supports runs whose own checks see only what their applications observe. Such runs use it in
// place of Run.Monitor, which inspects the disks. BlackBox checks nothing itself. It only tracks the state
// that an operator could see, so that the faults can avoid making more than one node at a time lose data.
type BlackBox struct {
	r *Run
	// Inspector checks the disks in most seeds, and is nil in the others. The scenario learns nothing from it.
	Inspector *oracle.Inspector
	// Image is the newest metadata that a node has published.
	Image           *meta.Image
	controller      *Server
	controllerEpoch int32
	// damaged is the node that has lost data and not yet recovered. damagedAt is the metadata offset at the time
	// of the loss.
	damaged   *Server
	damagedAt int64
	// dead is a node that never returns, or nil.
	dead *Server
	// crashedEarly has the partitions of which a replica has crashed while the dead node was eligible to lead.
	crashedEarly map[string]bool
	mistakes
	// unhealthyAt is when the damaged node was last seen not to have recovered.
	unhealthyAt clock.Instant
	// withoutLog has the partitions for which a node other than the damaged one has started without a log, as after a
	// crash before its creation.
	withoutLog map[string]bool
	// bornOnDead says for each partition whether it was created with the dead node as its only eligible replica.
	bornOnDead map[string]bool
	// operations counts the calls of NoteOperation.
	operations int
}

// UseBlackBox gives the run a [BlackBox]. It must be called before StartCluster.
func (r *Run) UseBlackBox() {
	b := &BlackBox{r: r, Image: meta.Empty(), withoutLog: map[string]bool{}}
	r.BlackBox = b
	r.OnFact(func(s *Server, fact any) {
		b.Inspector.HandleFact(s.ID, fact)
		if f, ok := fact.(quorum.Publishing); ok {
			b.published(s, f.Image)
		}
	})
	b.watch()
	// Keep scheduler delays short, or a request could arrive after its client has abandoned it.
	noise := r.World.Sched.Config()
	noise.HoldMaxNs = min(noise.HoldMaxNs, int64(5*time.Millisecond))
	r.World.Sched.SetConfig(noise)
}

// drawInspector starts the Inspector in seven of eight seeds, unless the run has mistakes. The other seeds show what the clients'
// checks find alone.
func (b *BlackBox) drawInspector(voters []cluster.Voter) {
	r := b.r
	if b.expected || r.Rand("inspector").IntN(8) == 0 {
		return
	}

	var nodes []*oracle.Node
	for _, s := range r.Servers {
		nodes = append(nodes, s.Node)
	}
	b.Inspector = oracle.NewInspector(r.Oracle, nodes, voters, r.Settings)
}

// Reset forgets the cluster's state. The caller has stopped all nodes and replaced their disks.
func (b *BlackBox) Reset() {
	*b = BlackBox{r: b.r, Image: meta.Empty(), withoutLog: map[string]bool{}, operations: b.operations}
}

// HealAndAwait heals all faults, and acts as the manual asks of an operator. It then waits until the applications are done and the
// replicas of all sites are in sync.
func (b *BlackBox) HealAndAwait(done func() bool) bool {
	r := b.r
	r.World.Phase("liveness")
	for _, site := range r.sites {
		site.Stopping = true
	}
	r.Heal()
	inSync := func() bool {
		return !slices.ContainsFunc(r.sites, func(site *Run) bool {
			return !r.RequireNonePending("every partition has a full ISR", time.Minute, site.Cluster.UnderReplicated)
		})
	}
	cloned := func(site *Run) bool { return site.BlackBox.cloned }
	finishWithin := ReadyWithin
	if r.NoSettings {
		// Up to three members take turns with one partition, and each ends without leaving its group. The next one
		// then waits for group.consumer.session.timeout.ms.
		finishWithin += 3 * 45 * time.Second
	}
	if slices.ContainsFunc(r.sites, func(site *Run) bool { return !site.BlackBox.uniteQuorum() }) ||
		!r.requireReady(time.Minute, func() bool { return !slices.ContainsFunc(r.sites, cloned) && r.BringUp() }) || !b.electWithoutDead() ||
		!r.Require("every application finishes", finishWithin, r.withRestarts(done)) || !inSync() {
		return false
	}
	r.World.Run(r.Aborted, time.Second)
	return inSync() && r.AwaitReleased()
}

func (b *BlackBox) handleEvent(s *Server, e event.Event) {
	b.Inspector.HandleEvent(s.ID, e)

	switch e := e.(type) {
	case quorum.Noted:
		if e.Note.Kind == raft.BecameLeader {
			b.noteLeader(s)
		}
		if e.Note.Kind == raft.BecameLeader && e.Note.Epoch > b.controllerEpoch {
			b.controller = s
			b.controllerEpoch = e.Note.Epoch
		}
	case event.PartitionFailed:
		// Setting Offline gets the node restarted. Do not set it for a full disk or a damaged log, from which the node
		// must recover by itself.
		s.Offline = s.Offline || (!errors.Is(e.Err, storage.ErrFull) && !errors.Is(e.Err, storage.ErrCorrupt))
	default:
		b.noteRefusal(s, e)
		if e.Name() == "replica-missing" && s != b.damaged {
			b.withoutLog[PartitionOf(e)] = true
		}
		b.diverged = b.diverged || e.Name() == "metadata-diverged"
		if e.Name() == "dir-full" {
			s.TimesFull++
		}
		s.Offline = s.Offline || e.Name() == "dir-offline" || e.Name() == "quorum-failed"
	}
}

// Damage records that node s is losing data. From then on, Intact returns false until s has recovered.
func (b *BlackBox) Damage(s *Server) {
	b.damaged = s
	b.damagedAt = b.Image.Offset
	b.unhealthyAt = b.r.World.Now()
}

// Intact reports whether every node has recovered what it lost.
func (b *BlackBox) Intact() bool { return b.damaged == nil }

// watch polls the damaged node, and clears b.damaged once the node has stayed recovered for a while.
func (b *BlackBox) watch() {
	now := b.r.World.Now()
	if b.damaged != nil && !b.recovered(b.damaged) {
		b.unhealthyAt = now
	} else if b.damaged != nil && now.Sub(b.unhealthyAt) > 300*time.Millisecond {
		b.damaged = nil
		b.OldMetadata = false
	}
	b.r.World.Sched.At(now.Add(100*time.Millisecond), b.watch)
}

func (b *BlackBox) recovered(s *Server) bool {
	broker := b.Image.Broker(s.ID)
	return !b.cloned && len(b.strangers) == 0 && s.Ready() && (!s.Voter || s.CaughtUp()) &&
		(s.ControllerOnly || (broker != nil && broker.Epoch >= b.damagedAt)) &&
		!slices.ContainsFunc(b.partitions(), func(p *cluster.Partition) bool {
			return slices.Contains(p.Replicas, s.ID) && (!slices.Contains(p.ISR, s.ID) || len(p.ISR) < min(2, len(p.Replicas)))
		})
}

func (b *BlackBox) partitions() (all []*cluster.Partition) {
	for topic := range b.Image.Topics() {
		for i, p := range topic.Partitions {
			all = append(all, &cluster.Partition{
				Topic: topic.Name, Index: int32(i), Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR,
				Adding: p.AddingReplicas, Removing: p.RemovingReplicas, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
			})
		}
	}
	return all
}

func (b *BlackBox) crash(s *Server, power bool) {
	if inc := s.Incarnation(); inc != nil {
		if ended, err := inc.Ended(); !ended || err != nil || s.Offline {
			b.noteEarlyCrash(s)
		}
	}
	if s == b.damaged && b.hasRefused(s) {
		defer b.EditFiles(s, func() { b.followError(s) })
	}
	if !power {
		b.Inspector.Crash(s.ID, false, s.Kill)
		return
	}
	if s.Up() {
		b.Damage(s)
	}
	b.Inspector.Crash(s.ID, true, s.PowerLoss)
}

// CaughtUp reports whether a voter has fetched again all the metadata that it may have lost.
func (s *Server) CaughtUp() bool {
	dir := s.Recovery.LogDirs[0] + "/" + oracle.MetadataDir
	_, started := s.Disk.ReadDurable(dir + "/quorum-state")
	_, catchingUp := s.Disk.ReadDurable(dir + "/catching-up")
	return started && !catchingUp
}
