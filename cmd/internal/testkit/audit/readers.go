package audit

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/audit/diagnose"
	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

const (
	// listedMax is how many results of ListOffsets are kept for a client and a partition.
	listedMax = 8
	// latestTimestamp is the timestamp by which ListOffsets asks for the end of a partition.
	latestTimestamp = -1
)

// reader holds the offsets of one partition that one client ID has fetched or listed.
type reader struct {
	fetched    spans
	listed     []lookup // the latest results of ListOffsets
	jump       lookup   // the latest result of ListOffsets at which the reader began a new range of fetched offsets
	outOfRange bool     // the last fetch failed with OFFSET_OUT_OF_RANGE
	group      *group   // the last group for which the client ID has committed an offset of the partition
}

// lookup is a result of ListOffsets.
type lookup struct {
	offset int64
	cause  skipCause // how to explain a move to this offset
}

// causeOfMove explains why the reader continued at an offset. It returns commitAhead if the reader has neither
// looked the offset up nor begun to fetch there.
func (r *reader) causeOfMove(offset int64) skipCause {
	cause := commitAhead
	if r.fetched.lastStart(offset) == offset {
		cause = seekForward
	}
	for _, l := range append([]lookup{r.jump}, r.listed...) {
		if l.offset == offset {
			cause = max(cause, l.cause)
		}
	}
	return cause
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
	return entry(a, a.readers[key], client, len(client)+listedMax*spanBytes)
}

// fetching notes a move to an offset that the client has looked up. No record may ever arrive at that offset.
func (a *Audit) fetching(client string, req *kmsg.FetchRequest) {
	for _, topic := range req.Topics {
		id := a.topicID(topic.Topic, topic.TopicID)
		for _, p := range topic.Partitions {
			key := replica.Key{Topic: id, Partition: p.Partition}
			entry(a, a.positioned, key, 0)
			a.moveCursor(client, key, p.FetchOffset)
			if r := a.readers[key][client]; r != nil {
				r.noteMove(p.FetchOffset)
			}
		}
	}
}

// FetchesAll reports whether clients have asked for the records of each partition of these topics. Without names, it
// considers the topics that they read. A consumer has then chosen where it starts.
func (a *Audit) FetchesAll(names []string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	image := a.cluster.Image()
	fetched := map[meta.UUID]int{}
	for key := range a.positioned {
		fetched[key.Topic]++
	}
	complete := func(t *meta.Topic) bool { return t != nil && fetched[t.ID] >= len(t.Partitions) }
	if len(names) > 0 {
		return !slices.ContainsFunc(names, func(name string) bool { return !complete(image.Topic(name)) })
	}
	for id := range fetched {
		if !complete(image.TopicByID(id)) {
			return false
		}
	}
	return len(fetched) > 0
}

func (r *reader) noteMove(offset int64) {
	if cause := r.causeOfMove(offset); cause >= seekToEnd && !r.fetched.contains(offset-1) {
		r.jump = lookup{offset, cause}
	}
}

func (a *Audit) fetched(request *intercept.Request, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	client := request.ClientID
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			offsets := span{-1, -1}
			outOfRange := p.ErrorCode == kerr.OffsetOutOfRange.Code
			for batches := record.NewBatches(p.RecordBatches); batches.Next(); {
				offsets.to = batches.Header().NextOffset()
				if offsets.from < 0 {
					offsets.from = batches.Header().BaseOffset
				}
			}
			if offsets.size() == 0 && !outOfRange {
				continue
			}
			key := replica.Key{Topic: a.topicID(topic.Topic, topic.TopicID), Partition: p.Partition}
			if !outOfRange {
				a.deliver(request, req, key, offsets)
			}
			if r := a.reader(client, key); r != nil {
				r.noteMove(offsets.from)
				r.outOfRange = outOfRange
				a.addSpan(&r.fetched, offsets)
			}
		}
	}
}

// deliver records that a fetch returns the batches at the offsets.
func (a *Audit) deliver(r *intercept.Request, req *kmsg.FetchRequest, key replica.Key, offsets span) {
	c := a.cursor(r.ClientID, key)
	c.next = offsets.to
	c.fetches = true
	if c.requested < offsets.to {
		offsets.from = max(offsets.from, c.requested) // a client drops the part of a batch that it did not ask for
	}
	a.journal.add(journalEntry{
		Event: diagnose.Event{Kind: diagnose.Fetched, Client: r.ClientID}, partition: key, offsets: offsets, conn: r.Conn, seesAborted: req.IsolationLevel == 0,
	})
}

func (a *Audit) listed(client string, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	asksForEnd := map[replica.Key]bool{}
	for _, topic := range req.Topics {
		id := a.topicID(topic.Topic, [16]byte{})
		for _, p := range topic.Partitions {
			asksForEnd[replica.Key{Topic: id, Partition: p.Partition}] = p.Timestamp == latestTimestamp
		}
	}
	for _, topic := range resp.Topics {
		id := a.topicID(topic.Topic, [16]byte{})
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			key := replica.Key{Topic: id, Partition: p.Partition}
			if r := a.reader(client, key); r != nil {
				r.noteLookup(p.Offset, asksForEnd[key])
			}
			if asksForEnd[key] {
				a.cursor(client, key).end = p.Offset
			}
		}
	}
}

func (r *reader) noteLookup(offset int64, isEnd bool) {
	l := lookup{offset, seekForward}
	if r.outOfRange {
		l.cause = offsetReset
	} else if isEnd {
		l.cause = seekToEnd
	}
	if !slices.Contains(r.listed, l) {
		r.listed = append(r.listed[max(0, len(r.listed)-listedMax+1):], l)
	}
}
