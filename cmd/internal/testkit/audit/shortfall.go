package audit

// This file replays the journal into an expect.Ledger. The journal has the order of the events, and the logs have the IDs.

import (
	"cmp"
	"hash/maphash"
	"slices"

	"seedlog/clock/task"
	"seedlog/cmd/internal/testkit/audit/diagnose"
	"seedlog/cmd/internal/testkit/audit/expect"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// sharer is a record whose ID several input records have.
type sharer struct {
	offset    int64
	id        expect.ID
	content   uint64
	committed bool
}

// replay holds the sharers of an expectation's topics.
type replay struct {
	*verdict
	ledger  *expect.Ledger
	seed    maphash.Seed
	sharers map[replica.Key][]sharer // by offset
	topicOf map[replica.Key]int      // the index in topics
	written offsetSets               // the outputs that the ledger has, because a retry gets the same offsets
}

// losesSharers reports whether faults have cost outputs to input records that share their IDs. Otherwise the application
// may merge them on purpose.
func (v *verdict) losesSharers(t *task.T) bool {
	r := &replay{
		verdict: v, ledger: expect.NewLedger(), seed: maphash.MakeSeed(),
		sharers: map[replica.Key][]sharer{}, topicOf: map[replica.Key]int{}, written: offsetSets{},
	}
	for topic := range v.topics {
		r.collect(t, topic)
	}

	fetches := r.fetches()
	for _, e := range v.journal.entries {
		switch e.Kind {
		case diagnose.Fetched:
			r.ledger.Fetch(fetches[e].last, fetches[e].replayed)
		case diagnose.Written:
			r.send(e)
		case diagnose.Killed, diagnose.Stopped, diagnose.Failed:
			r.ledger.Crash()
		}
	}
	return r.ledger.ShowsLoss()
}

func (r *replay) collect(t *task.T, topic int) {
	for _, key := range r.partitionsOf(r.topics[topic].Name) {
		r.topicOf[key] = topic
	}
	r.rescan(t, topic, func(rec identified) {
		n := r.tally.Count(rec.id)
		deduplicated := n.Output < n.Input && !r.tally.Short(n)
		if n.Input > 1 && !deduplicated && (rec.committed || topic != expect.Input) {
			r.sharers[rec.partition] = append(r.sharers[rec.partition], sharer{rec.Offset, rec.id, maphash.Bytes(r.seed, rec.Value), rec.committed})
		}
	})
}

// take splits the sharers of an event by whether `taken` has them, and adds the event's offsets to it.
func (r *replay) take(e *journalEntry, taken offsetSets) (fresh, known []sharer) {
	all := r.sharers[e.partition]
	set := taken[e.partition]
	i, _ := slices.BinarySearchFunc(all, e.offsets.from, func(s sharer, offset int64) int { return cmp.Compare(s.offset, offset) })
	for ; i < len(all) && all[i].offset < e.offsets.to; i++ {
		if set.contains(all[i].offset) {
			known = append(known, all[i])
		} else {
			fresh = append(fresh, all[i])
		}
	}

	if len(fresh) > 0 {
		set.add(e.offsets)
		taken[e.partition] = set
	}
	return fresh, known
}

// fetchedIDs holds the IDs of one fetch, by whether the application fetches their records again.
type fetchedIDs struct{ last, replayed []expect.ID }

// fetches returns the application's fetches of the input.
func (r *replay) fetches() map[*journalEntry]fetchedIDs {
	apps := map[replica.Key]application{}
	for _, key := range r.partitionsOf(r.Input) {
		apps[key] = r.audit.applicationOf(key, r.Outputs())
	}

	fetches := map[*journalEntry]fetchedIDs{}
	later := offsetSets{}
	for _, e := range slices.Backward(r.journal.entries) {
		if e.Kind != diagnose.Fetched || !apps[e.partition].owns(e) {
			continue
		}
		last, replayed := r.take(e, later)
		fetches[e] = fetchedIDs{idsOf(last), idsOf(replayed)}
	}
	return fetches
}

func idsOf(sharers []sharer) (ids []expect.ID) {
	for _, s := range sharers {
		ids = append(ids, s.id)
	}
	return ids
}

func (r *replay) send(e *journalEntry) {
	topic := r.topicOf[e.partition]
	if topic == expect.Input { // or a topic that the expectation does not name
		return
	}

	stored, _ := r.take(e, r.written)
	for _, s := range stored {
		if s.committed {
			r.ledger.Write(s.id, s.content)
		} else {
			r.ledger.Fail(s.id, s.content)
		}
	}
	if e.offsets.size() > 0 || e.batch == nil {
		return
	}

	// The send has failed, or has no offsets because of acks=0. Another finding covers the loss of the latter.
	records := record.NewRecords(e.batch, &r.decompressor, inflatedMaxBytes)
	defer records.Close()
	for records.Next() {
		id, _, _ := r.tally.Identify(topic, records.Record())
		content := maphash.Bytes(r.seed, records.Record().Value)
		if e.Failure == "" {
			r.ledger.Write(id, content)
		} else {
			r.ledger.Fail(id, content)
		}
	}
}
