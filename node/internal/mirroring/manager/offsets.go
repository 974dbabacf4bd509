package manager

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/group"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/plan"
	"seedlog/node/internal/mirroring/source"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

const (
	// commitBytesMax limits the estimated size of the records in one batch of __consumer_offsets.
	commitBytesMax = 64 << 10
	// commitsAtOnce is how many groups wait together for their copies to be replicated.
	commitsAtOnce = 32
)

// offsetCopier copies the source's offsets of the groups that this broker coordinates. The coordinator does this
// itself, in one pass at a time, so that no delayed request can replace a newer offset.
type offsetCopier struct {
	*broker
	source   *source.Cluster
	selected func(group string) bool
	busy     task.Int64 // 1 during a pass; unlike a Gate, this can be awaited with a deadline
	freed    task.Signal
	problems task.Published[[]mirror.Problem]
	// creating is set once a pass has asked for the creation of __consumer_offsets.
	creating bool
}

func newOffsetCopier(b *broker, c *source.Cluster) *offsetCopier {
	o := &offsetCopier{broker: b, source: c}
	o.selected, _ = link.Matcher(c.Groups) // config.Parse has checked the expression
	o.freed.Init(b.RT, "manager.offsetCopier")
	o.problems.Init(b.RT, new([]mirror.Problem))
	return o
}

func (o *offsetCopier) run(t *task.T) {
	for t.Sleep(t.Now().Add(o.source.OffsetsInterval)) {
		var problems []mirror.Problem
		if _, err := o.copy(t, mirroring(*o.links.Load(), o.source.Name), false, t.Now().Add(timeoutMax)); err != nil {
			problems = []mirror.Problem{{Broker: o.Self, Source: o.source.Name, Work: "group offsets", Detail: err.Error()}}
		}
		o.problems.Store(&problems)
	}
}

// offsetPass is one pass that copies the source's offsets for all of this broker's groups. A periodic pass
// skips the partitions whose records are not being copied. The final pass before a promotion fails if there is
// such a partition.
type offsetPass struct {
	*offsetCopier
	mirrors      []*link.Link
	final        bool
	until        clock.Instant
	coordinators *meta.Topic // __consumer_offsets, or nil
	digests      map[string]uint64
	waiting      map[string]string // by topic, why its promotion must wait; see Report.Waiting
}

func (o *offsetCopier) copy(t *task.T, links []*link.Link, final bool, until clock.Instant) (*offsetPass, error) {
	for seen := o.freed.Generation(); !o.busy.CompareAndSwap(0, 1); seen = o.freed.Generation() {
		if o.freed.Wait(t, seen, until) != task.Woken {
			return nil, errors.New("an earlier copy is still running")
		}
	}
	defer o.freed.Raise()
	defer o.busy.Store(0)
	p := &offsetPass{o, links, final, until, o.Image().Topic(meta.OffsetsTopic), map[string]uint64{}, map[string]string{}}
	if len(links) == 0 || o.source.Groups == "" {
		return p, nil
	}
	return p, p.copyAll(t)
}

func (p *offsetPass) copyAll(t *task.T) error {
	brokers, f := p.source.Metadata(t, []string{}, p.until)
	if f != nil {
		return f
	}
	q := source.GroupQuery{Wanted: p.coordinates}
	if p.final {
		q.Stable = p.mirrors
	}
	found := p.source.GroupOffsets(t, brokers, q, p.until)
	for topic, id := range found.Pending { //order: fills a map
		p.waiting[topic] = fmt.Sprintf("group %.100q has offsets in an open transaction of the source", id)
	}
	used := p.mirrorsIn(found.Commits)
	if len(used) > 0 && p.coordinators == nil {
		p.CreateOffsetsTopic(t)
		if !p.creating && !p.final { // a new cluster lacks the topic, which is a problem only if the creation fails
			p.creating = true
			return nil
		}
		return errors.New(meta.OffsetsTopic + " does not exist yet")
	}
	if len(used) > 0 {
		targets, f := p.targets(t, brokers, used)
		if f != nil {
			return f
		}
		if err := p.storeAll(t, found.Commits, targets); err != nil {
			return err
		}
	}
	if found.Failure != nil {
		return found.Failure
	}
	return nil
}

func (p *offsetPass) coordinates(group string) bool {
	state := p.coordinators.Partition(p.Groups.PartitionFor(group))
	return (state == nil || state.Leader == p.Self || p.final && state.Leader == meta.NoLeader) && p.selected(group)
}

// mirrorsIn returns the mirrors for which some group has an offset.
func (p *offsetPass) mirrorsIn(commits map[string][]source.Commit) []*link.Link {
	used := map[string]bool{}
	for _, list := range commits { //order: fills a map
		for _, c := range list {
			used[c.Topic] = true
		}
	}
	return filter(p.mirrors, func(l *link.Link) bool { return used[l.Name] })
}

// target is a mirror that takes copied offsets.
type target struct {
	id         meta.UUID
	partitions []mirror.Partition
}

// targets returns, by topic name, the mirrors into which the offsets that were just read may be copied. Those
// offsets identify their topics only by name. So targets reads the source's metadata again, to check that the
// cluster ID and topic IDs are still the expected ones. The argument "before" is the source's metadata from
// before the offsets were read.
func (p *offsetPass) targets(t *task.T, before *plan.View, links []*link.Link) (map[string]target, *plan.Failure) {
	v, f := p.source.Metadata(t, link.Names(links), p.until)
	if f != nil {
		return nil, f
	}
	targets, all := map[string]target{}, p.gather(t, links, false, p.until)
	for _, l := range links {
		partitions := all.partitions(l)
		switch f := cmp.Or(before.SameCluster(v.ClusterID), v.Identifies(l)); {
		case f != nil && p.final:
			return nil, f
		case p.final && !allCopying(partitions):
			return nil, plan.Failf(mirror.Offline, "a partition of %s is not being copied", l.Name)
		case f == nil:
			targets[l.Name] = target{l.ID, partitions}
		}
	}
	return targets, nil
}

func allCopying(partitions []mirror.Partition) bool {
	return !slices.ContainsFunc(partitions, func(p mirror.Partition) bool { return p.Condition != mirror.Copying })
}

func (p *offsetPass) storeAll(t *task.T, commits map[string][]source.Commit, targets map[string]target) (err error) {
	var commands []group.CopyOffsets
	for _, id := range slices.Sorted(maps.Keys(commits)) {
		size := commitBytesMax
		for _, c := range commits[id] {
			to := targets[c.Topic]
			if c.Partition < 0 || int(c.Partition) >= len(to.partitions) || to.partitions[c.Partition].Condition != mirror.Copying {
				continue
			}
			if size >= commitBytesMax {
				commands, size = append(commands, group.CopyOffsets{Group: id}), 0
			}
			size += 64 + len(id) + len(c.Topic) + len(c.Metadata)
			last := &commands[len(commands)-1]
			last.Offsets = append(last.Offsets, group.SourceOffset{
				TopicID: to.id, Partition: c.Partition, Offset: c.Offset, Metadata: c.Metadata, HighWatermark: to.partitions[c.Partition].HighWatermark,
			})
			if p.final {
				sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %s", c.Partition, c.Offset, id))
				p.digests[c.Topic] += binary.BigEndian.Uint64(sum[:])
			}
		}
	}
	for chunk := range slices.Chunk(commands, commitsAtOnce) {
		for i, reply := range source.InParallel(t, chunk, p.store) {
			err = cmp.Or(err, p.readReply(chunk[i].Group, reply))
		}
	}
	return err
}

func (p *offsetPass) store(t *task.T, c group.CopyOffsets) group.CopyReply {
	reply, code := p.Groups.Do(t, c.Group, func(k group.Ticket) group.Command {
		return group.CopyOffsets{Ticket: k, Group: c.Group, Offsets: c.Offsets}
	})
	if code != 0 {
		return group.CopyReply{Code: code}
	}
	return reply.(group.CopyReply)
}

func (p *offsetPass) readReply(id string, reply group.CopyReply) error {
	if reply.Code != 0 {
		return fmt.Errorf("group %.100q: this cluster's coordinator responds with %s", id, kerr.TypedErrorForCode(reply.Code).Message)
	}
	for _, topic := range slices.Compact(reply.Behind) {
		p.waiting[topic] = fmt.Sprintf("group %.100q is behind its offsets in the source, but is in use on this cluster: stop its members here", id)
	}
	return nil
}
