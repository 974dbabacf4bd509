package answers

// This file records what each process has reported about itself. All times are trace event numbers, like
// wiretap.Exchange.Asked, and 0 means "not yet".

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"seedlog/node/coord"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/sim"
	"seedlog/storage/layout"
)

// processes holds the latest process of each server.
type processes struct {
	r      *harness.Run
	l      *ledger.Ledger
	latest map[*harness.Server]*process
}

// process is one run of a node, from its start to its end.
type process struct {
	*harness.Server
	inc *sim.Incarnation

	// applied has the offset of each version of the metadata that the node has finished applying.
	applied rises
	// published is the offset of the newest version that the node has begun to apply. Its handlers already use that one.
	published int64
	// terms holds the latest leadership of each partition, and opening those that are not yet open.
	terms   map[*ledger.Log]*term
	opening []*term

	// impairments counts the current partial failures that make a broker send its clients away. impairedUntil is when the last one ended.
	impairments   int
	impairedUntil uint64
	// lostStorage is set once the node has reported a full or failed log directory, and damaged holds the logs that it has reported
	// as damaged or missing. Other checks judge whether those reports are right.
	lostStorage bool
	damaged     map[*ledger.Log]bool
	// loadedAtStart holds the logs that the node had before it began to serve.
	loadedAtStart map[*ledger.Log]bool
}

// term is a leader epoch in which a process leads a partition.
type term struct {
	epoch int32
	start int64 // the log end when the epoch began
	// open is when the node had finished the change of the metadata in which it began to lead.
	open uint64
	// gapOpened is when the node reported the offset gap after a loss. If the log's folder has the note of a loss, it is the
	// largest time until that report.
	gapOpened uint64
	// committed has the offsets below which the node has told a client that all records are committed.
	committed rises

	// The other fields concern the coordinator's shard of the partition. It was last loaded at loaded, and has first served a request
	// after that at served. It last ended at ended, and its log last refused a batch at refused.
	loaded, served, ended, refused uint64
}

// rises is the history of an offset that only grows.
type rises []rise

type rise struct {
	at     uint64
	offset int64
}

func (list *rises) raise(at uint64, offset int64) {
	if n := len(*list); n == 0 || (*list)[n-1].offset < offset {
		*list = append(*list, rise{at, offset})
	}
}

// before returns the offset just before a time, or -1.
func (list rises) before(at uint64) int64 {
	for _, r := range slices.Backward(list) {
		if r.at < at {
			return r.offset
		}
	}
	return -1
}

func watchProcesses(r *harness.Run, l *ledger.Ledger) *processes {
	all := &processes{r: r, l: l, latest: map[*harness.Server]*process{}}
	r.Observe(func(s *harness.Server, e event.Event) { all.observe(all.of(s), e) })
	r.OnFact(func(s *harness.Server, fact any) {
		if f, ok := fact.(quorum.Publishing); ok && f.Done {
			all.of(s).finishedApplying(all.now(), f.Image.Offset)
		} else if ok {
			all.of(s).published = f.Image.Offset
		}
	})
	return all
}

func (all *processes) now() uint64 { return all.r.World.Trace.Count() }

// of returns the running process of a server.
func (all *processes) of(s *harness.Server) *process {
	p := all.latest[s]
	if p == nil || p.inc != s.Incarnation() {
		p = &process{Server: s, inc: s.Incarnation(), terms: map[*ledger.Log]*term{}, damaged: map[*ledger.Log]bool{}, loadedAtStart: map[*ledger.Log]bool{}}
		all.latest[s] = p
	}
	return p
}

func (p *process) finishedApplying(now uint64, offset int64) {
	p.applied.raise(now, offset)
	for _, t := range p.opening {
		t.open = now
	}
	p.opening = nil
}

func (all *processes) observe(p *process, e event.Event) {
	switch e := e.(type) {
	case event.LeaderBegan:
		if log, folder := all.l.On(p.Server, e.Topic, e.Partition); log != nil {
			p.terms[log] = &term{epoch: e.LeaderEpoch, start: e.Offset}
			if _, noted := p.Disk.Size(folder + "/" + layout.ShortenedFile); noted && !meta.IsCoordinatorTopic(e.Topic) {
				p.terms[log].gapOpened = math.MaxUint64
			}
			p.opening = append(p.opening, p.terms[log])
		}
	case event.PartitionFailed:
		all.noteDamage(p, e.Topic, e.Partition)
	case event.Storage:
		if e.Kind == "log-corrupt" || e.Kind == "log-damaged" {
			all.noteDamage(p, e.Topic, e.Partition)
		}
		if e.Kind == "log-recovered" && !p.Ready() {
			log, _ := all.l.On(p.Server, e.Topic, e.Partition)
			p.loadedAtStart[log] = true
		}
	case coord.TxnShardEvent:
		all.observeShard(p, coord.TxnTopic, e.Event)
	case coord.ShareShardEvent:
		all.observeShard(p, meta.ShareStateTopic, e.Event)
	default:
		all.observeShard(p, coord.Topic, e)
	}

	switch e.Name() {
	case "broker-isolated", "disk-stalled":
		p.impairments++
	case "broker-isolation-ended", "disk-stall-ended":
		p.impairments--
		p.impairedUntil = all.now()
	case "dir-full", "dir-offline":
		p.lostStorage = true
	case "replica-missing":
		topic, index := partitionOf(e)
		all.noteDamage(p, topic, index)
	case "offset-gap":
		topic, index := partitionOf(e)
		if log, _ := all.l.On(p.Server, topic, index); p.terms[log] != nil {
			p.terms[log].gapOpened = all.now()
		}
	}
}

func partitionOf(e event.Event) (topic string, index int32) {
	topic, text, _ := strings.CutLast(harness.PartitionOf(e), "-")
	number, _ := strconv.Atoi(text)
	return topic, int32(number)
}

func (all *processes) noteDamage(p *process, topic string, index int32) {
	for _, log := range all.l.Named(topic, index) {
		p.damaged[log] = true
	}
}

// observeShard notes an event of the coordinator that keeps its state in the given topic.
func (all *processes) observeShard(p *process, topic string, e event.Event) {
	termOf := func(index int32) *term {
		log, _ := all.l.On(p.Server, topic, index)
		return cmp.Or(p.terms[log], new(term))
	}
	switch e := e.(type) {
	case coord.ShardLoaded:
		if t := termOf(e.Partition); t.epoch == e.Epoch {
			t.loaded = all.now()
			t.served = 0
		}
	case coord.ShardEnded:
		if t := termOf(e.Partition); t.epoch == e.Epoch {
			t.ended = all.now()
		}
	case coord.AppendRefused:
		termOf(e.Partition).refused = all.now()
	}
}

// versionsSince returns the versions of the metadata that p may have used for a request that was sent at the given time. If the request is
// for a controller, those of all nodes count, because a controller that has been replaced may still answer it.
func (all *processes) versionsSince(p *process, asked uint64, forController bool) versions {
	oldest := p.applied.before(asked)
	if forController {
		for _, s := range all.r.Servers {
			if other := all.latest[s]; other != nil {
				oldest = min(oldest, other.applied.before(asked))
			}
		}
	} else if oldest < 0 && len(p.applied) > 0 {
		oldest = p.applied[0].offset // a broker must not answer clients before it has any metadata
	}

	list := all.l.Metadata.Versions
	i, found := slices.BinarySearchFunc(list, oldest, func(v *ledger.Version, offset int64) int { return cmp.Compare(v.Offset, offset) })
	if !found {
		i--
	}
	return list[max(i, 0):]
}

// sendsClientsAway reports whether the process has been stopping, isolated or stalled at any time since the given one.
func (p *process) sendsClientsAway(since uint64) bool {
	return p.Stopping() || p.impairments > 0 || p.impairedUntil >= since
}

// storageFailed reports whether the process has had a reason not to use a log. The log may be nil.
func (p *process) storageFailed(log *ledger.Log) bool {
	return p.lostStorage || p.damaged[log] || p.DiskHasFailed() || p.WasShortOfSpace()
}

// steadyTerm returns the term in which the answering node has led a partition throughout the request, without a reason to refuse it.
// It returns nil if there is none.
func (a *answer) steadyTerm(log *ledger.Log) *term {
	t := a.node.terms[log]
	if t == nil || t.open == 0 || t.open >= a.Asked || a.node.sendsClientsAway(a.Asked) || a.node.storageFailed(log) {
		return nil
	}
	leads := a.during.always(func(image *meta.Image) bool {
		p := image.Partition(log.TopicID, log.Index)
		return p != nil && p.Leader == a.node.ID && p.LeaderEpoch == t.epoch
	})
	if !leads {
		return nil
	}
	return t
}

// steadyShard is like steadyTerm, for a partition of a coordinator's topic. Its shard must not have ended, except before a load that
// preceded the request.
func (a *answer) steadyShard(log *ledger.Log) *term {
	t := a.steadyTerm(log)
	if t == nil || (t.ended != 0 && (t.loaded < t.ended || t.loaded >= a.Asked)) {
		return nil
	}
	return t
}
