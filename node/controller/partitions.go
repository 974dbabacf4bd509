package controller

import (
	"slices"

	"seedlog/node/meta"
)

// partitionControl decides every change of an existing partition: its leader, ISR, ELR, replicas and directories. It describes
// each as a [change], which holds the rules. The other parts of the controller change partitions only through it, except for
// what a mirror notes in meta.Removals and for the epochs of an undelete.
type partitionControl struct {
	image    *meta.Image
	settings *clusterSettings
	sessions *sessionTable

	// unixMs is Input.UnixMs of the current or last command. An election that loses records is recorded with that time.
	unixMs int64
}

// at returns a copy of pc that reads the given image.
func (pc *partitionControl) at(image *meta.Image) *partitionControl {
	next := *pc
	next.image = image
	next.settings = pc.settings.at(image)
	next.sessions = pc.sessions.at(image)
	return &next
}

// after returns pc as it will be once records are replayed, for decisions that take several steps.
func (pc *partitionControl) after(records []meta.Record) *partitionControl {
	if len(records) == 0 {
		return pc
	}
	return pc.at(mustApply(pc.image, records))
}

// newChange returns a change whose targets are the partition's current state.
func (pc *partitionControl) newChange(t *meta.Topic, id int32) *change {
	p := t.Partitions[id]
	c := &change{
		partition: p, topic: t.ID, id: id, minISR: pc.settings.minISR(t.Name), elr: pc.settings.elrEnabled(),
		tiered:            pc.settings.static.Tiering.Enabled && pc.image.IsTiered(t.Name),
		acceptable:        func(b int32) bool { return isActive(pc.image, b) && dirOnline(pc.image, p, b) },
		unfit:             func(b int32) bool { return pc.sessions.unfit(t, id, b) },
		awaitsLastLeaders: pc.sessions.awaitsLastLeaders,
		mayReturn:         func(b int32) bool { return pc.sessions.mayHaveStoppedCleanly(b) && dirOnline(pc.image, p, b) },
		defaultDir:        func(b int32) meta.UUID { return defaultDir(pc.image, b) },
		sendsNoReports:    pc.sessions.sendsNoReports,
		collectReports:    pc.sessions.recoveryOf,
		mirror:            func() bool { return isMirror(pc.image, t.Name) },
		active:            func(b int32) bool { return isActive(pc.image, b) },
		uncleanlyStopped:  -1, replacedBroker: -1, movedBroker: -1, election: electOnline,
		isr: p.ISR, targetELR: p.ELR, replicas: p.Replicas, adding: p.AddingReplicas, removing: p.RemovingReplicas,
		recovery: p.LeaderRecoveryState,
	}

	// An unclean election may give up committed records, so only the topic's setting or an operator may allow it.
	if pc.settings.uncleanElection(t.Name) {
		c.election = electUnclean
	}
	return c
}

func (pc *partitionControl) appendChange(to []meta.Record, c *change) []meta.Record {
	r := c.record()
	if r == nil {
		return to
	}
	if r.Leader >= 0 && (c.loses || c.partition.Removals.Loss.Pending()) {
		to = pc.appendLoss(to, c)
	}
	return append(to, partitionRecord(pc.image, r))
}

// brokerEvent describes a change in a broker's state that affects the partitions it hosts. A broker ID
// is -1 if it does not apply.
type brokerEvent struct {
	removed int32 // the broker that leaves every ISR
	added   int32 // the broker that may be elected leader from now on
	unclean int32 // the broker that stopped uncleanly, and so leaves every ISR and ELR
	// behind lists the followers that have not caught up with a broker that stops; see change.behind.
	behind []int32
}

// partitionUpdates returns the records that apply e to each partition for which match is true.
func (pc *partitionControl) partitionUpdates(e brokerEvent, match func(*meta.Partition) bool) []meta.Record {
	var out []meta.Record
	for t := range pc.image.Topics() {
		for id, p := range t.Partitions {
			if match(p) {
				out = pc.appendUpdate(out, t, int32(id), e)
			}
		}
	}
	return out
}

func (pc *partitionControl) appendUpdate(to []meta.Record, t *meta.Topic, id int32, e brokerEvent) []meta.Record {
	p := t.Partitions[id]
	c := pc.newChange(t, id)
	c.uncleanlyStopped = e.unclean
	c.behind = e.behind
	c.isr = without(p.ISR, e.removed, e.unclean)
	c.acceptable = func(b int32) bool {
		leaves := b == e.removed || b == e.unclean
		active := b == e.added || isActive(pc.image, b)
		return !leaves && dirOnline(pc.image, p, b) && active
	}
	return pc.appendChange(to, c)
}

func inISR(broker int32) func(*meta.Partition) bool {
	return func(p *meta.Partition) bool { return slices.Contains(p.ISR, broker) }
}

// applySettings returns the partition changes that follow from new settings. If elr is true, it reconsiders
// the partitions with an ELR, which they may no longer need. If unclean is true, it reconsiders the leaderless
// partitions, which may now get an unclean election.
func (pc *partitionControl) applySettings(elr, unclean bool) []meta.Record {
	var out []meta.Record
	for t := range pc.image.Topics() {
		for id, p := range t.Partitions {
			mayDropELR := elr && len(p.ELR) > 0
			mayElect := unclean && p.Leader < 0
			if mayDropELR || mayElect {
				out = pc.appendChange(out, pc.newChange(t, int32(id)))
			}
		}
	}
	return out
}

// announced returns d if its leader changes may happen now. Otherwise it returns a decision that announces them and
// defers the command; see package handover.
func (pc *partitionControl) announced(d Decision, in Input) Decision {
	if in.HandOver == nil {
		return d
	}
	if notices := in.HandOver.Announce(pc.image, d.Records, pc.sessions.handOverReport, in.Now); len(notices) > 0 {
		return Decision{Records: notices}
	}
	return d
}
