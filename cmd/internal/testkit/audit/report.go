package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/storage"
	"seedlog/storage/record"
)

// Kind is the kind of a finding.
type Kind string

// The kinds of findings. Their text is part of the public report.
const (
	Lost       Kind = "lost-records"
	Duplicated Kind = "duplicate-records"
	Skipped    Kind = "skipped-records"
	LeftOpen   Kind = "open-transaction"
)

// Finding is one mistake of one client.
type Finding struct {
	Kind            Kind
	ClientID        string
	Problem, Remedy string
}

func (f Finding) String() string {
	return fmt.Sprintf("%s: client %q %s. Fix: %s.", f.Kind, f.ClientID, f.Problem, f.Remedy)
}

// Report returns the findings and a list of what could not be checked. It ignores transactions that began
// after begunBy. The caller must not pause or kill a node during the call.
func (a *Audit) Report(begunBy time.Time) (findings []Finding, unchecked []string) {
	a.mu.Lock()
	acknowledged, skipped, retries, full := cloneSpans(a.acknowledged), cloneSpans(a.skipped), a.retries(), !a.reserveMemory(0)
	a.mu.Unlock()

	r := &report{audit: a, image: a.cluster.Image(), tallies: map[subject]*tally{}, unchecked: map[string]bool{}}
	for key, offsets := range acknowledged {
		r.findLost(key, offsets)
	}
	live.Main(live.New(live.Options{}), func(t *task.T) {
		for partition, records := range retries {
			r.findDuplicates(t, partition, records)
		}
		for key, offsets := range skipped {
			r.findSkipped(t, key, offsets)
		}
	})
	if full {
		r.unchecked[fmt.Sprintf("the requests after the report had used its %d MiB", stateMaxBytes>>20)] = true
	}
	findings = append(r.findings(), a.OpenTransactions(begunBy)...)
	slices.SortFunc(findings, func(a, b Finding) int { return cmp.Compare(a.String(), b.String()) })
	return findings, slices.Sorted(maps.Keys(r.unchecked))
}

func cloneSpans[K comparable](m map[K]*spans) map[K]spans {
	clone := make(map[K]spans, len(m))
	for key, set := range m {
		clone[key] = slices.Clone(*set)
	}
	return clone
}

// report holds the state of one call of Audit.Report, which compares the recorded client traffic with the
// logs.
type report struct {
	audit        *Audit
	image        *meta.Image
	decompressor record.Decompressor
	tallies      map[subject]*tally
	unchecked    map[string]bool
}

// subject is the key by which records are grouped into findings.
type subject struct {
	kind           Kind
	client         string
	topic          meta.UUID
	detail, remedy string
}

// tally counts the records that one finding covers, and holds the partition and offset of the first of them.
type tally struct {
	records   int64
	partition int32
	offset    int64
}

func (r *report) count(s subject, partition int32, offset, records int64) {
	t := r.tallies[s]
	if t == nil {
		t = &tally{partition: partition, offset: offset}
		r.tallies[s] = t
	}
	if partition < t.partition || partition == t.partition && offset < t.offset {
		t.partition, t.offset = partition, offset
	}
	t.records += records
}

func (r *report) findings() (findings []Finding) {
	describe := map[Kind]func(records, place, detail string) string{Lost: describeLost, Duplicated: describeDuplicated, Skipped: describeSkipped}
	for s, t := range r.tallies {
		records, place := "1 record", fmt.Sprintf("partition %d, offset %d", t.partition, t.offset)
		if t.records > 1 {
			records, place = fmt.Sprint(t.records, " records"), "first at "+place
		}
		records += fmt.Sprintf(" of topic %q", r.image.TopicByID(s.topic).Name)
		findings = append(findings, Finding{s.kind, s.client, describe[s.kind](records, place, s.detail), s.remedy})
	}
	return findings
}

// leaderLog returns the log of the partition's leader, or nil if the topic was deleted or there is no leader.
func (r *report) leaderLog(key replica.Key) *storage.Log {
	if r.image.Partition(key.Topic, key.Partition) == nil {
		return nil
	}
	leader := r.audit.cluster.LeaderReplica(key)
	if leader == nil {
		r.skip(key, "a partition has no leader")
		return nil
	}
	return leader.Log()
}

func (r *report) skip(key replica.Key, why any) {
	r.unchecked[fmt.Sprintf("topic %q: %v", r.image.TopicByID(key.Topic).Name, why)] = true
}

const scanBytes = 1 << 20

// scan calls visit() for each application record of the given partition in the range [offsets.from,
// offsets.to). It reads only what is on the leader's local disk.
func (r *report) scan(t *task.T, key replica.Key, offsets span, visit func(*record.Header, *record.Record)) {
	log := r.leaderLog(key)
	if log == nil {
		return
	}
	var buf []byte
	for next, end := offsets.from, min(offsets.to, log.LogEndOffset()); ; {
		from := max(next, log.LocalStartOffset())
		if from >= end {
			return
		}
		var err error
		if buf, err = log.ReadInto(t, from, scanBytes, storage.ToLogEnd, true, buf); err != nil {
			r.skip(key, err)
			return
		}
		for batches := record.NewBatches(buf); next < end && batches.Next(); next = batches.Header().NextOffset() {
			r.visitBatch(batches.Bytes(), span{from, end}, visit)
		}
		if next <= from {
			return
		}
	}
}

func (r *report) visitBatch(batch []byte, offsets span, visit func(*record.Header, *record.Record)) {
	records := record.NewRecords(batch, &r.decompressor, inflatedMaxBytes)
	defer records.Close()
	for !records.Header().IsControl() && records.Next() {
		if rec := records.Record(); rec.Offset >= offsets.from && rec.Offset < offsets.to {
			visit(records.Header(), rec)
		}
	}
}
