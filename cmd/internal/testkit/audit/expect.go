package audit

// An expectation is checked against the logs alone, by counting each key in the committed records of two
// topics. The recorded traffic only helps to explain a difference.

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// keysMax is how many distinct keys an expectation's input may have.
const keysMax = 5_000_000

// Expectation says that each key of the topic Input appears in the topic Output. With ExactlyOnce, a key must
// not appear more often in Output than in Input.
type Expectation struct {
	Input, Output string
	ExactlyOnce   bool
}

var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// Check returns an error unless the expectation names two different topics.
func (e Expectation) Check() error {
	for _, name := range []string{e.Input, e.Output} {
		if !topicName.MatchString(name) {
			return fmt.Errorf("%q is not a valid topic name", name)
		}
	}
	if e.Input == e.Output {
		return fmt.Errorf("an expectation needs two topics, and both are %q", e.Input)
	}
	return nil
}

// Expect sets the expectations that later reports check.
func (a *Audit) Expect(expectations []Expectation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expectations = expectations
}

// awaitsMarkers reports whether a topic has a transaction whose marker is not written yet. A coordinator
// writes the markers after it has responded to EndTxn.
func (a *Audit) awaitsMarkers(name string) bool {
	topic := a.cluster.Image().Topic(name)
	for i := 0; topic != nil && i < len(topic.Partitions); i++ {
		if leader := a.cluster.LeaderReplica(replica.Key{Topic: topic.ID, Partition: int32(i)}); leader == nil || len(leader.Log().OngoingTxns()) > 0 {
			return true
		}
	}
	return false
}

// comparison holds the state of the check of one expectation.
type comparison struct {
	*report
	Expectation
	counts           map[recordHash]keyCount
	trimmed          map[string]bool // the topics from which records have been removed
	nonTransactional bool            // the output has a record that is not part of a transaction
}

func (r *report) newComparison(e Expectation) *comparison {
	return &comparison{report: r, Expectation: e, counts: map[recordHash]keyCount{}, trimmed: map[string]bool{}}
}

type keyCount struct{ input, output int32 }

// wrongKeys counts the keys that break an expectation in one way, and holds the first such input record.
type wrongKeys struct {
	count     int
	key       string
	partition replica.Key
	offset    int64
}

func (w *wrongKeys) add(partition replica.Key, rec *record.Record) {
	w.count++
	if w.count == 1 {
		w.key, w.partition, w.offset = string(rec.Key), partition, rec.Offset
	}
}

// checkExpectation adds a finding if the expectation does not hold, or if there is nothing to compare.
func (r *report) checkExpectation(t *task.T, e Expectation) {
	c := r.newComparison(e)
	err := c.countKeys(t)
	if err == nil {
		err = c.compare(t)
	}
	if err != nil {
		r.findings = append(r.findings, Finding{
			Kind: Unverifiable, Problem: fmt.Sprintf("the keys of topic %q cannot be compared with topic %q: %v", e.Input, e.Output, err),
			Remedy: "check the topics' names, and that the application writes records with keys to both",
		})
	}
}

// scanTopic calls visit() for each committed record of a topic, with the hash of its key.
func (c *comparison) scanTopic(t *task.T, name string, visit func(replica.Key, recordHash, *record.Header, *record.Record)) error {
	topic := c.image.Topic(name)
	if topic == nil {
		return fmt.Errorf("topic %q does not exist", name)
	}
	for i := range topic.Partitions {
		partition := replica.Key{Topic: topic.ID, Partition: int32(i)}
		wholeFrom := c.scanCommitted(t, partition, span{0, math.MaxInt64}, func(h *record.Header, rec *record.Record) {
			visit(partition, c.audit.payloadOf(&record.Record{Key: rec.Key}).key, h, rec)
		})
		if wholeFrom == unreadable {
			return fmt.Errorf("partition %d of topic %q cannot be read", i, name)
		}
		c.trimmed[name] = c.trimmed[name] || wholeFrom > 0
	}
	return nil
}

func (c *comparison) countKeys(t *task.T) error {
	keyless := int64(0)
	err := c.scanTopic(t, c.Input, func(_ replica.Key, key recordHash, _ *record.Header, _ *record.Record) {
		if key == 0 {
			keyless++
		} else if len(c.counts) <= keysMax {
			c.counts[key] = keyCount{input: c.counts[key].input + 1}
		}
	})
	switch {
	case err != nil:
		return err
	case len(c.counts) == 0:
		return errors.New("the input has no committed record with a key")
	case len(c.counts) > keysMax:
		return fmt.Errorf("the input has more than %d keys", keysMax)
	case keyless > 0:
		c.notChecked("%s of topic %q without a key", countRecords(keyless), c.Input)
	}
	return c.scanTopic(t, c.Output, func(_ replica.Key, key recordHash, h *record.Header, _ *record.Record) {
		if n, known := c.counts[key]; known {
			c.counts[key] = keyCount{n.input, n.output + 1}
			c.nonTransactional = c.nonTransactional || !h.IsTransactional()
		}
	})
}

// compare reads the input again, because the counts have only the hashes of the keys.
func (c *comparison) compare(t *task.T) error {
	var missing, repeated, merged wrongKeys
	keys := len(c.counts)
	err := c.scanTopic(t, c.Input, func(partition replica.Key, key recordHash, _ *record.Header, rec *record.Record) {
		switch n, known := c.counts[key]; {
		case !known:
		case n.output == 0:
			missing.add(partition, rec)
		case n.output < n.input:
			merged.add(partition, rec)
		case n.output > n.input && c.ExactlyOnce:
			repeated.add(partition, rec)
		}
		delete(c.counts, key)
	})
	describe := func(verb string, w wrongKeys) string {
		return fmt.Sprintf("topic %q %s %d of the %d keys of topic %q (first %.80q, at partition %d, offset %d)",
			c.Output, verb, w.count, keys, c.Input, w.key, w.partition.Partition, w.offset)
	}
	if missing.count > 0 {
		c.add(c.explainMissing(describe("lacks", missing), missing), c.trimmed[c.Output])
	}
	if repeated.count > 0 {
		c.add(c.explainRepeated(describe("repeats", repeated)), c.trimmed[c.Input])
	}
	if merged.count > 0 {
		c.notChecked("%s; the input repeats these keys, and the application may merge their records", describe("has fewer records for", merged))
	}
	for name, trimmed := range c.trimmed {
		if trimmed {
			c.notChecked("some keys of topic %q: %s", name, doubtDeleted)
		}
	}
	return err
}

// add adds a finding, unless removed records could explain the difference between the topics.
func (c *comparison) add(f Finding, recordsRemoved bool) {
	if recordsRemoved {
		c.notChecked("%s; %s", f.Problem, doubtDeleted)
		return
	}
	if writers := c.audit.writersOf(c.image.Topic(c.Output).ID); len(writers) == 1 {
		f.ClientID = writers[0]
		f.Problem += fmt.Sprintf("; client %q writes the output", f.ClientID)
	}
	c.findings = append(c.findings, f)
}

func (c *comparison) explainMissing(problem string, first wrongKeys) Finding {
	passed, behind := c.audit.groupsAround(first.partition, first.offset)
	if len(passed) == 0 {
		return Finding{Kind: MissingKeys, Problem: problem + ": no group has committed past that record", Remedy: "let the application process all of its input before the report"}
	}
	f := Finding{
		Kind: MissingKeys, Problem: fmt.Sprintf("%s: group %q has committed past that record", problem, passed[0]),
		Remedy: "commit an offset only after the record's output is acknowledged; auto-commit does not wait for asynchronous processing",
	}
	if len(passed)+len(behind) > 1 {
		f.Problem = fmt.Sprintf("%s: of the %d groups that read it, %q have committed past that record", problem, len(passed)+len(behind), passed)
	}
	return f
}

func (c *comparison) explainRepeated(problem string) Finding {
	if c.nonTransactional {
		return Finding{Kind: RepeatedKeys, Problem: problem + ": the output is written without transactions", Remedy: "write the output and commit the input's offsets in one transaction"}
	}
	return Finding{Kind: RepeatedKeys, Problem: problem, Remedy: "commit the input's offsets in the transaction that writes the output, and consume with isolation.level=read_committed"}
}

// writersOf returns the client IDs whose records a topic has acknowledged.
func (a *Audit) writersOf(topic meta.UUID) (clients []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key := range a.acknowledged {
		if key.partition.Topic == topic {
			clients = append(clients, key.client)
		}
	}
	slices.Sort(clients)
	return slices.Compact(clients)
}

// groupsAround splits the groups that read a partition by whether they have committed past an offset.
func (a *Audit) groupsAround(partition replica.Key, offset int64) (passed, behind []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, g := range a.groups {
		if committed := g.offsets[partition]; committed != nil && *committed > offset {
			passed = append(passed, id)
		} else if committed != nil {
			behind = append(behind, id)
		}
	}
	slices.Sort(passed)
	return passed, behind
}
