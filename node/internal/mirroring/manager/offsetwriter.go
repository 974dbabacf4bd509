package manager

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/group"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/source"
	"seedlog/node/internal/share/sharegroup"
	"seedlog/node/internal/share/sharestate"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

const (
	// commitBytesMax limits the estimated size of the records in one batch of __consumer_offsets.
	commitBytesMax = 64 << 10
	// commitsAtOnce is how many groups wait together for their copies to be replicated.
	commitsAtOnce = 32
)

// offsetWriter passes the offsets of a snapshot to this broker's coordinators. It skips the partitions whose records are
// not being copied.
type offsetWriter struct {
	*offsetCopier
	mirrors []*link.Link
	reports reports
	until   clock.Instant
	// initial gives the groups the log start in the partitions for which they have no offset yet. After a failover,
	// auto.offset.reset could otherwise skip the records.
	initial, dryRun bool
	findings        *groupFindings // nil except for a promotion
}

// placed is an offset of the source, with the mirror's partition that takes it.
type placed struct {
	source.Commit
	topicID   meta.UUID
	partition *mirror.Partition
}

// written is the result of storing one group's offsets.
type written struct {
	group.CopyReply
	err error
	// repeats lists the topics in which a share group has finished records beyond its start offset.
	repeats []string
	starts  copiedStarts
}

// copiedStarts holds the start offsets that this broker has given to share groups. Share state cannot mark a copy, so
// only these may be moved back.
type copiedStarts map[sharestate.Key]int64

func (w *offsetWriter) store(t *task.T, s *snapshot) (err error) {
	targets := map[string][]mirror.Partition{}
	for _, l := range w.mirrors {
		if s.ids[l.Name] == l.ID {
			targets[l.Name] = w.reports.partitions(l)
		}
	}
	place := func(id string) (list []placed) {
		for _, c := range s.Groups[id].Commits {
			if to := targets[c.Topic]; c.Partition < 0 || int(c.Partition) >= len(to) || !takesOffsets(to[c.Partition].Condition) {
				w.findings.wait(c.Topic, "a partition is not being copied")
			} else {
				if w.initial {
					c.Offset, c.Metadata = min(c.Offset, to[c.Partition].LogStart), ""
				}
				list = append(list, placed{c, s.ids[c.Topic], &to[c.Partition]})
			}
		}
		return list
	}
	ids := filter(slices.Sorted(maps.Keys(s.Groups)), w.wanted(w.Image().Topic(meta.OffsetsTopic), w.findings != nil))
	for chunk := range slices.Chunk(ids, commitsAtOnce) {
		offsets := map[string][]placed{}
		for _, id := range chunk {
			offsets[id] = place(id)
		}
		results := source.InParallel(t, chunk, func(t *task.T, id string) written {
			if s.Groups[id].Share {
				return w.storeStarts(t, id, offsets[id])
			}
			return w.storeCommits(t, id, offsets[id])
		})
		for i, r := range results {
			if r.err == nil && r.Code != 0 {
				r.err = fmt.Errorf("this cluster's coordinator responds with %s", kerr.TypedErrorForCode(r.Code).Message)
			}
			if r.err != nil && err == nil {
				err = fmt.Errorf("group %.100q: %w", chunk[i], r.err)
			}
			maps.Copy(w.starts, r.starts)
			w.findings.note(chunk[i], r)
		}
	}
	maps.DeleteFunc(w.starts, func(k sharestate.Key, _ int64) bool { return w.Image().TopicByID(k.Topic) == nil })
	return err
}

func takesOffsets(c mirror.Condition) bool { return c == mirror.Copying || c == mirror.Queued }

func (w *offsetWriter) storeCommits(t *task.T, id string, offsets []placed) (out written) {
	for len(offsets) > 0 && out.Code == 0 {
		c := group.CopyOffsets{Group: id, Initial: w.initial, DryRun: w.dryRun}
		for size := 0; size < commitBytesMax && len(offsets) > 0; offsets = offsets[1:] {
			o := offsets[0]
			size += 64 + len(id) + len(o.Topic) + len(o.Metadata)
			c.Offsets = append(c.Offsets, group.SourceOffset{TopicID: o.topicID, Partition: o.Partition, Offset: o.Offset, Metadata: o.Metadata, HighWatermark: o.partition.HighWatermark})
		}
		msg, code := w.Groups.Do(t, id, func(k group.Ticket) group.Command {
			c.Ticket = k
			return c
		})
		reply, _ := msg.(group.CopyReply)
		out.Code, out.Behind, out.Ahead = cmp.Or(code, reply.Code), append(out.Behind, reply.Behind...), append(out.Ahead, reply.Ahead...)
	}
	return out
}

var errNoShareGroups = errors.New("it is a share group, and this cluster has share.version=0")

// storeStarts gives a share group the start offsets that it has in the source.
func (w *offsetWriter) storeStarts(t *task.T, id string, offsets []placed) (out written) {
	if len(offsets) == 0 {
		return out
	} else if !w.Image().ShareGroupsEnabled() {
		return written{err: errNoShareGroups}
	}
	keys, local := make([]sharestate.Key, len(offsets)), make([]sharestate.Result, len(offsets))
	for i, o := range offsets {
		keys[i], local[i].StartOffset = sharestate.Key{Group: id, Topic: o.topicID, Partition: o.Partition}, -1
	}
	msg, code := w.Groups.Do(t, id, func(k group.Ticket) group.Command { return group.SharePartitions{Ticket: k, Group: id} })
	known, _ := msg.([]sharestate.Key)
	if len(known) > 0 {
		local = w.ShareStarts(t, keys, w.until)
	}
	if out.Code = cmp.Or(code, sharegroup.Failure(local).Code); out.Code != 0 {
		return out
	}
	alter, starts := group.ShareAlter{Group: id, Copied: true}, copiedStarts{}
	var changed []string
	for i, o := range offsets {
		have, next := local[i].StartOffset, min(o.Offset, o.partition.HighWatermark)
		if o.Offset >= 0 && o.Lag >= 0 && o.Offset+o.Lag < o.partition.HighWatermark && o.Offset >= o.partition.LogStart {
			out.repeats = append(out.repeats, o.Topic)
		}
		switch last, copied := w.starts[keys[i]]; {
		case w.initial && have >= 0:
		case next > have, o.Offset < have && copied && last == have, !slices.Contains(known, keys[i]) && have < 0:
			alter.Starts, changed = append(alter.Starts, sharegroup.Start{Topic: o.topicID, Partition: o.Partition, Offset: next}), append(changed, o.Topic)
			starts[keys[i]] = next
		case o.Offset < have:
			out.Ahead = append(out.Ahead, o.Topic)
		}
	}
	if len(changed) == 0 {
		return out
	} else if w.dryRun {
		alter.Starts = nil // the coordinator still says whether it would refuse the change
	}
	for t.Now() < w.until && !t.Stopping() {
		msg, code := w.Groups.Do(t, id, func(k group.Ticket) group.Command {
			alter.Ticket = k
			return alter
		})
		switch reply, _ := msg.(group.ShareReply); {
		case reply.Again:
			continue
		case reply.Err == nil:
			if out.Code = cmp.Or(code, sharegroup.Failure(reply.Results).Code); out.Code == 0 && !w.dryRun {
				out.starts = starts
			}
		case reply.Err.Code == kerr.NonEmptyGroup.Code, reply.Err.Code == kerr.GroupIDNotFound.Code:
			out.Behind = changed
		default:
			out.Code = reply.Err.Code
		}
		return out
	}
	return written{CopyReply: group.CopyReply{Code: kerr.RequestTimedOut.Code}}
}
