package plan

import (
	"slices"
	"testing"

	"seedlog/node/internal/backup/catalog"
	"seedlog/node/meta"
)

// sharingBroker leads topics of one partition each, whose records have one byte. Like a real broker, it fills one pack
// after the other, and begins a new one for the rewrites. Its planner is read from the stored catalog before each backup.
type sharingBroker struct {
	stored  *catalog.Catalog
	samples []Sample
	// holders has the topics with bytes in each pack of the store.
	holders map[catalog.PackName][]meta.UUID
	// moved counts the bytes of all rewrites.
	moved int64
}

const sharedPackBytes, sharedRewriteBytes, keepMinutes = 100, 1000, 20

func newSharingBroker() *sharingBroker {
	return &sharingBroker{
		stored:  &catalog.Catalog{KeepMs: keepMinutes * minuteMs, Metadata: make([]catalog.Record, 2)},
		holders: map[catalog.PackName][]meta.UUID{},
	}
}

func topicID(n int) meta.UUID { return meta.UUID{1, byte(n), byte(n >> 8)} }

func (b *sharingBroker) write(topic int, records int64) {
	i := slices.IndexFunc(b.samples, func(s Sample) bool { return s.Topic == topicID(topic) })
	if i < 0 {
		i = len(b.samples)
		b.samples = append(b.samples, Sample{Key: Key{Topic: topicID(topic)}})
	}
	b.samples[i].Cut.Offset += records
	b.samples[i].Bytes += records
}

func (b *sharingBroker) delete(topic int) {
	b.samples = slices.DeleteFunc(b.samples, func(s Sample) bool { return s.Topic == topicID(topic) })
}

func (b *sharingBroker) holds(topic int) bool {
	for _, topics := range b.holders { //order: any match will do
		if slices.Contains(topics, topicID(topic)) {
			return true
		}
	}
	return false
}

// backUp makes the backup of the next minute.
func (b *sharingBroker) backUp() {
	p := New(b.stored, Limits{PackBytes: sharedPackBytes, Extents: 1 << 30, WasteBytes: 1 << 30, RewriteBytes: sharedRewriteBytes})
	c := p.Catalog
	nowMs := (c.Sequence + 1) * minuteMs
	var topics []Topic
	for _, s := range b.samples {
		topics = append(topics, Topic{ID: s.Topic, Name: meta.UUIDString(s.Topic), Partitions: 1})
		p.compared[s.Key] = s.LeaderEpoch
	}
	p.Follow(topics, func(meta.UUID) bool { return true }, nowMs)
	jobs := p.Jobs(b.samples, true)[0]
	results, packs := b.copy(jobs, c.Sequence+1)
	p.Apply(jobs, results, packs, nowMs)
	p.AdoptCut(b.samples, meta.UUID{}, nowMs)
	p.Finish(nowMs)
	c.Sequence++
	for _, expired := range ExpiredPacks(c, nowMs-c.KeepMs) {
		delete(b.holders, expired.Name)
		c.Packs = slices.DeleteFunc(c.Packs, func(pack catalog.Pack) bool { return pack == expired })
	}
	b.stored = p.Storable()
}

func (b *sharingBroker) copy(jobs []Job, sequence int64) (results []Result, packs []catalog.Pack) {
	full := true
	for i, j := range jobs {
		r := Result{Outcome: Copied}
		if j.Rewrite {
			b.moved += j.To - j.From
			full = full || (i > 0 && !jobs[i-1].Rewrite)
		}
		for from := j.From; from < j.To; {
			if full {
				packs = append(packs, catalog.Pack{ID: int64(len(packs) + 1), Name: catalog.PackName{Sequence: sequence, Random: uint64(len(packs))}})
			}
			pack := &packs[len(packs)-1]
			n := min(j.To-from, sharedPackBytes-pack.Bytes)
			r.Extents = append(r.Extents, catalog.Extent{Base: from, End: from + n, Pack: pack.ID, Pos: uint32(pack.Bytes), Bytes: uint32(n)})
			b.holders[pack.Name] = append(b.holders[pack.Name], j.Topic)
			from += n
			pack.Bytes += n
			full = pack.Bytes == sharedPackBytes
		}
		results = append(results, r)
	}
	return results, packs
}

func TestShortLivedTopicsMoveOnlyTheirOwnPacksOnce(t *testing.T) {
	const minutes, large = 10 * keepMinutes, 0
	b := newSharingBroker()
	for minute := 1; minute <= minutes; minute++ {
		b.write(large, 10*sharedPackBytes)
		b.write(minute, 1)
		b.backUp()
		b.delete(minute)
		if old := minute - 2*keepMinutes - 2; old > 0 && b.holds(old) {
			t.Fatalf("in minute %d, the store still has the topic of minute %d", minute, old)
		}
	}
	if b.moved > minutes*sharedPackBytes {
		t.Errorf("%d bytes were moved, which is more than the one shared pack of each backup", b.moved)
	}
}

// The catalog of 0.9.0 does not tell when a topic was backed up, so any pack with unlisted bytes may have its records.
func TestDeletingATopicFromBeforeAnUpgradeMovesEachPackOnceAndGradually(t *testing.T) {
	const minutes, large, first, second = 100, 0, 1, 2
	b := newSharingBroker()
	b.write(second, 0)
	for range minutes {
		b.write(large, sharedPackBytes-1)
		b.write(first, 1)
		b.backUp()
	}
	b.stored.Metadata[1].Key = nil
	for _, topic := range []int{first, second} {
		b.delete(topic)
		for range 3 * keepMinutes {
			before := b.moved
			b.backUp()
			if n := b.moved - before; n > sharedRewriteBytes+sharedPackBytes {
				t.Fatalf("one backup has moved %d bytes", n)
			}
		}
		if want := int64(minutes * (sharedPackBytes - 1)); b.holds(topic) || b.moved != want {
			t.Errorf("topic %d is in the store: %v; %d bytes were moved, want %d", topic, b.holds(topic), b.moved, want)
		}
	}
}
