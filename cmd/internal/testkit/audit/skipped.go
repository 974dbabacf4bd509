package audit

// A commit skips records if the group's offset moves past records that were never sent to its clients.
// A Fetch does not name a group, so clients are linked to groups by their client IDs.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// listedMax is how many results of ListOffsets are kept for a client and a partition.
const listedMax = 8

// reader holds the offsets of one partition that one client ID has fetched or listed.
type reader struct {
	fetched spans
	listed  []int64 // the latest results of ListOffsets
}

type group struct {
	clients map[string]*struct{} // the client IDs that have fetched or committed the group's offsets
	offsets map[replica.Key]*int64
}

type skipKey struct {
	partition     replica.Key
	group, client string
}

// reader returns a client's state for a partition, and creates it if needed. It returns nil at the memory
// limit.
func (a *Audit) reader(client string, key replica.Key) *reader {
	if a.readers[key] == nil {
		if !a.reserveMemory(2 * entryBytes) {
			return nil
		}
		a.readers[key] = map[string]*reader{}
	}
	return entry(a, a.readers[key], client, len(client))
}

// group returns the state of the group with the given id, and records that client belongs to it. It returns
// nil at the memory limit.
func (a *Audit) group(id, client string) *group {
	g := entry(a, a.groups, id, 2*entryBytes+len(id))
	if g != nil && g.clients == nil {
		*g = group{map[string]*struct{}{}, map[replica.Key]*int64{}}
	}
	if g == nil || entry(a, g.clients, client, len(client)) == nil {
		return nil
	}
	return g
}

func (a *Audit) fetched(client string, resp *kmsg.FetchResponse) {
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			offsets := span{-1, -1}
			for batches := record.NewBatches(p.RecordBatches); batches.Next(); {
				if offsets.to = batches.Header().NextOffset(); offsets.from < 0 {
					offsets.from = batches.Header().BaseOffset
				}
			}
			if offsets.size() == 0 {
				continue
			}
			if r := a.reader(client, replica.Key{Topic: a.topicID(topic.Topic, topic.TopicID), Partition: p.Partition}); r != nil {
				a.addSpan(&r.fetched, offsets)
			}
		}
	}
}

func (a *Audit) listed(client string, resp *kmsg.ListOffsetsResponse) {
	for _, topic := range resp.Topics {
		id := a.topicID(topic.Topic, [16]byte{})
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			if r := a.reader(client, replica.Key{Topic: id, Partition: p.Partition}); r != nil && !slices.Contains(r.listed, p.Offset) {
				r.listed = append(r.listed[max(0, len(r.listed)-listedMax+1):], p.Offset)
			}
		}
	}
}

func (a *Audit) offsetsFetched(client string, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) {
	note := func(groupID string, key replica.Key, offset int64, code int16) {
		if g := a.group(groupID, client); g != nil && code == 0 {
			a.setOffset(g, key, offset)
		}
	}
	for _, topic := range resp.Topics { // responses up to version 7 use Topics, and later ones use Groups
		for _, p := range topic.Partitions {
			note(req.Group, replica.Key{Topic: a.topicID(topic.Topic, [16]byte{}), Partition: p.Partition}, p.Offset, p.ErrorCode|resp.ErrorCode)
		}
	}
	for _, g := range resp.Groups {
		for _, topic := range g.Topics {
			for _, p := range topic.Partitions {
				note(g.Group, replica.Key{Topic: a.topicID(topic.Topic, topic.TopicID), Partition: p.Partition}, p.Offset, p.ErrorCode|g.ErrorCode)
			}
		}
	}
}

func (a *Audit) setOffset(g *group, key replica.Key, offset int64) {
	if known := entry(a, g.offsets, key, 0); known != nil {
		*known = offset
	}
}

// commit is a request that commits offsets.
type commit struct {
	client, group string
	byMember      bool
	offsets       map[replica.Key]int64
}

func (a *Audit) offsetsCommitted(client string, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	c := commit{client, req.Group, req.MemberID != "", map[replica.Key]int64{}}
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			c.offsets[replica.Key{Topic: a.topicID(topic.Topic, topic.TopicID), Partition: p.Partition}] = p.Offset
		}
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode == 0 {
				a.committed(c, replica.Key{Topic: a.topicID(topic.Topic, topic.TopicID), Partition: p.Partition})
			}
		}
	}
}

// txnOffsetsCommitted records a TxnOffsetCommit, and reports whether the broker accepted any of its offsets.
func (a *Audit) txnOffsetsCommitted(client string, req *kmsg.TxnOffsetCommitRequest, resp *kmsg.TxnOffsetCommitResponse) (accepted bool) {
	c := commit{client, req.Group, true, map[replica.Key]int64{}}
	for _, topic := range req.Topics {
		id := a.topicID(topic.Topic, topic.TopicID)
		for _, p := range topic.Partitions {
			c.offsets[replica.Key{Topic: id, Partition: p.Partition}] = p.Offset
		}
	}
	for _, topic := range resp.Topics {
		id := a.topicID(topic.Topic, topic.TopicID)
		for _, p := range topic.Partitions {
			if p.ErrorCode == 0 {
				a.committed(c, replica.Key{Topic: id, Partition: p.Partition})
				accepted = true
			}
		}
	}
	return accepted
}

// committed checks whether an accepted commit skips records. It does nothing at the memory limit, because
// fetches are then no longer recorded.
func (a *Audit) committed(c commit, key replica.Key) {
	g := a.group(c.group, c.client)
	offset, ok := c.offsets[key]
	if g == nil || !ok || !a.reserveMemory(0) {
		return
	}
	readers := a.readersOf(g, key)
	gaps := spans{{previousOffset(g, key, readers, offset, c.byMember), offset}}
	a.setOffset(g, key, offset)
	if a.isSeek(c, key) {
		return
	}
	for _, r := range readers {
		gaps = gaps.without(r.fetched)
	}
	for _, gap := range gaps.without(nil) {
		a.addSpan(entry(a, a.skipped, skipKey{key, c.group, c.client}, len(c.group)+len(c.client)), gap)
	}
}

// isSeek reports whether a commit comes from `seedlog group seek`, or from another tool that looked up
// offsets and fetched nothing.
func (a *Audit) isSeek(c commit, key replica.Key) bool {
	own := a.readers[key][c.client]
	return !c.byMember && (c.client == "seedlog" || own != nil && len(own.fetched) == 0)
}

// readersOf returns the readers of the group's clients. If none of them has fetched from the partition, it
// returns all readers, because the application may fetch under another client ID.
func (a *Audit) readersOf(g *group, key replica.Key) []*reader {
	var own, all []*reader
	for client, r := range a.readers[key] {
		if all = append(all, r); g.clients[client] != nil {
			own = append(own, r)
		}
	}
	if slices.ContainsFunc(own, func(r *reader) bool { return len(r.fetched) > 0 }) {
		return own
	}
	return all
}

// previousOffset returns a group's position before a commit. If the group had no committed offset, it returns
// the latest position at which the group can have started.
func previousOffset(g *group, key replica.Key, readers []*reader, offset int64, byMember bool) int64 {
	known := g.offsets[key]
	if known != nil && *known >= 0 {
		return *known
	}
	start := int64(-1)
	for _, r := range readers {
		start = max(start, r.fetched.lastStart(offset))
		for _, listed := range r.listed {
			if listed <= offset {
				start = max(start, listed)
			}
		}
	}
	if start < 0 && known == nil && byMember {
		return offset // assume no skip: the member started before the audit, so its position is unknown
	}
	return max(start, 0)
}

// findSkipped counts the records that the log has at skipped offsets. Markers and deleted records do not count.
func (r *report) findSkipped(t *task.T, key skipKey, skipped spans) {
	remedy := "commit the offset after the last processed record, not a later one"
	for _, gap := range skipped {
		r.scan(t, key.partition, gap, func(_ *record.Header, rec *record.Record) {
			r.count(subject{Skipped, key.client, key.partition.Topic, key.group, remedy}, key.partition.Partition, rec.Offset, 1)
		})
	}
}

func describeSkipped(records, place, group string) string {
	return fmt.Sprintf("committed offsets of group %q past %s that the group had not fetched (%s)", group, records, place)
}
