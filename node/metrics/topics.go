package metrics

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
)

// Kind selects one of a topic's counters.
type Kind int

// The counters of a topic. Bytes are those of record batches. Produces and Fetches count each partition of a request.
const (
	RecordsIn Kind = iota
	BytesIn
	Produces
	BytesOut
	Fetches
	BytesRejected
	ReplicationBytesIn
	ReplicationBytesOut
	ReassignmentBytesIn
	ReassignmentBytesOut
	OversizedRecords // batches of a single record that were too large, which a client cannot cure by splitting them

	kinds
)

// Counts has a value for each Kind.
type Counts [kinds]int64

// Traffic holds the counters of one partition. A topic's partitions do not share counters, because all cores would then
// write to one cache line.
type Traffic struct {
	ended  task.Bool // the topic has left the broker
	counts [kinds]task.Int64
	owner  *Topics

	mu     task.Mutex
	errors []ErrorCount
}

// Add increases a counter.
func (p *Traffic) Add(k Kind, n int64) {
	p.counts[k].Add(n)
	if p.ended.Load() { // the request began before the topic left
		p.moveToTotals()
	}
}

// Appended counts records that the partition's leader has accepted.
func (p *Traffic) Appended(records int64, bytes int) {
	p.Add(RecordsIn, records)
	p.Add(BytesIn, int64(bytes))
}

// Failed counts an error code that a response has for the partition.
func (p *Traffic) Failed(api kmsg.Key, code int16) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.errors = addError(p.errors, ErrorCount{api, code, 1})
}

func addError(list []ErrorCount, e ErrorCount) []ErrorCount {
	for i := range list {
		if list[i].API == e.API && list[i].Code == e.Code {
			list[i].Count += e.Count
			return list
		}
	}
	return append(list, e)
}

// moveToTotals empties the counters into those of the topics that have left. If a counter changes meanwhile, the task
// that changed it calls moveToTotals too.
func (p *Traffic) moveToTotals() {
	for k := range p.counts {
		if n := p.counts[k].Load(); p.counts[k].CompareAndSwap(n, 0) {
			p.owner.left[k].Add(n)
		}
	}
}

// Topics holds the counters of the topics of which a broker has a replica. Only the metadata adds a topic, so the
// names in a client's requests cannot. Requests never take Topics.mu.
//
// Prometheus takes a counter that falls for a restart. A partition's counts therefore stay in its topic's when the
// replica moves away, and a topic's counts stay in the broker's when its last replica has gone.
type Topics struct {
	rt   task.Runtime
	left [kinds]task.Int64 // the counts of the topics that have left

	mu       task.Mutex
	byName   map[string]*topic
	arrivals int
}

type topic struct {
	arrival    int // the value of Topics.arrivals when the topic was added
	replicas   int
	partitions []*Traffic // by index; nil for a partition that has never been on this broker
}

func (s *Topics) init(rt task.Runtime) {
	s.rt = rt
	s.mu.Init(rt, "metrics.Topics")
	s.byName = map[string]*topic{}
}

// AddReplica returns the counters for a replica that the broker begins to host.
func (s *Topics) AddReplica(name string, partition int32) *Traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.byName[name]
	if t == nil {
		t = &topic{arrival: s.arrivals}
		s.arrivals++
		s.byName[name] = t
	}
	t.replicas++

	for len(t.partitions) <= int(partition) {
		t.partitions = append(t.partitions, nil)
	}
	if t.partitions[partition] == nil {
		t.partitions[partition] = &Traffic{owner: s}
		t.partitions[partition].mu.Init(s.rt, "metrics.Traffic")
	}
	return t.partitions[partition]
}

// RemoveReplica undoes one AddReplica. The topic's counters end with its last replica.
func (s *Topics) RemoveReplica(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.byName[name]
	t.replicas--
	if t.replicas > 0 {
		return
	}

	delete(s.byName, name)
	for _, p := range t.partitions {
		if p != nil {
			p.ended.Store(true) // first, so that a concurrent Add either sees the flag or is included below
			p.moveToTotals()
		}
	}
}

// TopicCounts is the state of one topic's counters.
type TopicCounts struct {
	Name   string
	Counts Counts
	Errors []ErrorCount

	arrival int
}

// Read returns the counters of each topic, and those of the whole broker. The oldest topic comes first, so that a new
// topic displaces no other if the caller limits their number.
func (s *Topics) Read() (list []*TopicCounts, total Counts) {
	s.mu.Lock()
	for name, t := range s.byName { //order: the list is sorted below
		list = append(list, t.read(name))
	}
	for k := range total {
		total[k] = s.left[k].Load()
	}
	s.mu.Unlock()

	slices.SortFunc(list, func(a, b *TopicCounts) int { return cmp.Compare(a.arrival, b.arrival) })
	for _, t := range list {
		for k, n := range t.Counts {
			total[k] += n
		}
	}
	return list, total
}

func (t *topic) read(name string) *TopicCounts {
	sum := &TopicCounts{Name: name, arrival: t.arrival}
	for _, p := range t.partitions {
		if p == nil {
			continue
		}
		for k := range sum.Counts {
			sum.Counts[k] += p.counts[k].Load()
		}
		p.mu.Lock()
		for _, e := range p.errors {
			sum.Errors = addError(sum.Errors, e)
		}
		p.mu.Unlock()
	}
	return sum
}
