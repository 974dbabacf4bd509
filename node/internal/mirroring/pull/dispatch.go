package pull

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/plan"
	"seedlog/node/internal/mirroring/source"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// round is one attempt to give partitions to fetchers.
type round struct {
	*Puller
	ready      []*partition
	outOfRange []*partition
	// The partitions in "proposing" wait for the controller, each for the change at the same index.
	proposing []*partition
	changes   []link.Change
}

// dispatch gives each of the partitions to a fetcher, or makes it back off.
func (u *Puller) dispatch(t *task.T, due []*partition) {
	r := round{Puller: u}
	if due = slices.DeleteFunc(due, func(p *partition) bool { return !r.checkLocal(t, p) }); len(due) > 0 {
		r.route(t, due)
		r.checkRanges(t)
	}
	r.ready = slices.DeleteFunc(r.ready, func(p *partition) bool {
		f := p.beginComparison(t)
		if f != nil {
			u.backOff(p, f, t.Now())
		}
		return f != nil
	})
	u.assign(t, r.ready)
	r.propose(t)
}

// checkLocal reports whether the mirror's partition can take records.
func (r *round) checkLocal(t *task.T, p *partition) bool {
	err := p.attach(r.env.Replicas)
	switch {
	case p.divergence != nil:
		r.addChange(p, link.Change{Kind: link.Fail, Text: fmt.Sprintf("partition %d: %s", p.key.Partition, p.divergence.Detail)})
	case errors.Is(err, replica.ErrUnknownPartition), errors.Is(err, replica.ErrNotLeader): // the log is still being created or recovered
		r.backOff(p, nil, t.Now())
	case err != nil:
		r.backOff(p, localFailure(err), t.Now())
	case p.outrunsFollowers():
		r.backOff(p, nil, t.Now())
	default:
		return true
	}
	return false
}

// route checks the source's identity, and finds each partition's leader.
func (r *round) route(t *task.T, parts []*partition) {
	v, unreachable := r.lookUp(t, parts)
	for _, p := range parts {
		f := unreachable
		if f == nil {
			f = v.Identifies(r.state(p).link)
		}
		if f == nil {
			p.route, f = v.Route(p.topic, p.key.Partition)
			p.topicLeaders = v.Leaders[p.topic]
		}
		switch p.lastDeleted = false; {
		case f != nil:
			r.backOff(p, f, t.Now())
		case p.outOfRange:
			r.outOfRange = append(r.outOfRange, p)
		default:
			r.ready = append(r.ready, p)
		}
	}
}

// checkRanges finds out why the source has refused the fetch offsets of some partitions.
func (r *round) checkRanges(t *task.T) {
	routes, until := make([]plan.Route, len(r.outOfRange)), t.Now().Add(lookupMax)
	for i, p := range r.outOfRange {
		routes[i] = p.route
	}
	starts, ends := r.env.Source.Offsets(t, routes, source.LogStart, until), r.env.Source.Offsets(t, routes, source.LogEnd, until)
	for i, p := range r.outOfRange {
		if ends[i].Failure == nil {
			r.mu.Lock()
			p.shared.sourceEnd = ends[i].Value
			r.mu.Unlock()
		}
		switch start, end := starts[i], ends[i]; {
		case start.Failure != nil:
			r.backOff(p, start.Failure, t.Now())
		case start.Value > p.end && (p.local.Log().LogStartOffset() == p.end || r.state(p).link.AllowsOvertaken()):
			r.addChange(p, link.Change{Kind: link.SkipTo, Offset: start.Value})
		case start.Value > p.end:
			r.backOff(p, plan.Failf(mirror.Overtaken, "the source has deleted offsets %d to %d before they were copied", p.end, start.Value-1), t.Now())
		case start.Value < p.end && end.Failure != nil:
			r.backOff(p, end.Failure, t.Now())
		case start.Value < p.end && end.Value < p.end:
			// The source's log is shorter than the mirror's. That does not prove divergence, because a former leader that
			// is cut off from its cluster also has a short log. So only mark the partition as suspect.
			p.suspect = true
			r.backOff(p, plan.Failf(mirror.Truncated, "the source's log ends at offset %d, and the mirror's at %d", end.Value, p.end), t.Now())
		default:
			p.outOfRange, p.lastDeleted = false, start.Value == p.end
			r.ready = append(r.ready, p)
		}
	}
}

func (r *round) addChange(p *partition, c link.Change) {
	c.Topic, c.ID, c.Partition, c.LeaderEpoch = p.topic, p.key.Topic, p.key.Partition, p.epoch
	r.proposing, r.changes = append(r.proposing, p), append(r.changes, c)
}

func (r *round) propose(t *task.T) {
	for i, err := range r.env.Propose(t, r.changes, t.Now().Add(lookupMax)) {
		p, f := r.proposing[i], r.proposing[i].divergence
		switch {
		case err != nil:
			f = cmp.Or(f, localFailure(err))
		case f != nil: // divergence recorded; after a resume, copying continues only if the last records match
			p.divergence, p.suspect, p.sourceEpoch = nil, true, record.NoLeaderEpoch
		default:
			r.env.Events.Emit(startSkipped{p.topic, p.key.Partition, p.end, r.changes[i].Offset})
		}
		r.backOff(p, f, t.Now())
	}
}

// assign passes the partitions to their fetchers, and starts the fetchers that do not run yet.
func (u *Puller) assign(t *task.T, parts []*partition) {
	var created, changed []*fetcher
	u.mu.Lock()
	for _, p := range parts {
		if !p.shared.active {
			continue
		}
		key := fetcherKey{p.route.Addr, p.route.TopicID != meta.UUID{}, (int32(p.key.Topic[15]) + p.key.Partition) % u.env.Source.Fetchers}
		f := u.fetchers[key]
		if f == nil {
			f = newFetcher(u, key)
			u.fetchers[key], created = f, append(created, f)
		}
		if len(f.inbox.added) == 0 {
			changed = append(changed, f)
		}
		p.shared.fetcher, f.inbox.added = f, append(f.inbox.added, p)
	}
	u.mu.Unlock()
	for _, f := range created {
		t.Go("mirror fetcher "+f.key.addr, f.run)
	}
	for _, f := range changed {
		f.wake.Raise()
	}
}
