// Package answers judges what a response says besides its acknowledgements, which package promise judges. It has three rules:
//
//  1. An error is one that Kafka can return for that API, and its cause held at some time during the request.
//  2. A broker that answers as a leader, a replica or a coordinator had that role at some time during the request.
//  3. A list or a lookup leaves out nothing that the broker had throughout the request.
//
// The rules do not predict a response, because that would take a second copy of the broker. A cause is only a condition
// without which the error would be wrong. For example, NOT_LEADER_OR_FOLLOWER is wrong from a healthy broker that led the
// partition in one epoch from the request to the response.
//
// A broker acts on its own metadata, which may lag. So "during the request" means all versions of the committed metadata,
// from the last that the broker had applied before the request to the newest at the response:
//
//	committed:   v1 ---- v2 ---- v3 ---- v4 ---- v5
//	applied:         v1 ---- v2 ------------- v3
//	request:                      |----------|           the versions are v2, v3 and v4
//
// The broker's events open and close all other periods, such as the load of a coordinator. No rule guesses how long they take.
package answers

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/meta"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
)

// watcher holds what the checks of one run share.
type watcher struct {
	r         *harness.Run
	l         *ledger.Ledger
	processes *processes
	// wasCut reports whether a permitted loss has left a coordinator's log without the old and the new records of an id.
	wasCut func(log *ledger.Log, id string) bool
	// placed holds the transactional ids whose records a client has written directly. Their coordinator sees them only at its next load.
	placed map[string]bool
}

// Watch starts this package's checks. It must be called before the run creates its nodes.
func Watch(r *harness.Run, l *ledger.Ledger, tap *wiretap.Tap, wasCut func(log *ledger.Log, id string) bool) {
	w := newWatcher(r, l, wasCut)
	tap.OnRequest(w.notePlaced)
	tap.OnResponse(func(x *wiretap.Exchange) {
		if s := r.ServerNamed(x.Server); s != nil && s.Up() {
			if v := w.judge(s, x); v != nil && !r.Rec.Failed() {
				r.Rec.Failf(v.Invariant, v.Where, "%s", v.Text)
			}
		}
	})
}

// WatchWithoutLosses is like Watch, for a run that may lose no committed record.
func WatchWithoutLosses(r *harness.Run, l *ledger.Ledger) { Watch(r, l, r.Wire(), neverCut) }

func neverCut(*ledger.Log, string) bool { return false }

func newWatcher(r *harness.Run, l *ledger.Ledger, wasCut func(log *ledger.Log, id string) bool) *watcher {
	return &watcher{r: r, l: l, processes: watchProcesses(r, l), wasCut: wasCut, placed: map[string]bool{}}
}

// judge returns the first violation in a response that s is sending, or nil.
func (w *watcher) judge(s *harness.Server, x *wiretap.Exchange) *checker.Violation {
	a := &answer{watcher: w, Exchange: x, node: w.processes.of(s)}
	if row := a.api(); row != nil {
		a.check(row)
	}
	return a.violation
}

// answer is a response that a node is sending.
type answer struct {
	*watcher
	*wiretap.Exchange
	node *process
	// during holds the versions of the metadata that the node may have used.
	during    versions
	violation *checker.Violation
}

// result is one part of an answer, such as a partition, with its error code.
type result struct {
	*answer
	wiretap.Result
}

func (a *answer) toController() bool { return strings.HasSuffix(a.Listener, ":9093") }

// api returns the row of the answer's API, or nil if no node serves that.
func (a *answer) api() *api {
	key := kmsg.Key(a.Request.Key())
	if key == kmsg.Fetch && a.toController() {
		return &metadataFetch
	}
	return apis[key]
}

func (a *answer) check(row *api) {
	a.during = a.processes.versionsSince(a.node, a.Asked, row.forwarded || a.toController())

	for _, part := range a.Results() {
		r := &result{a, part}
		r.useQueriedTopic()
		switch {
		case r.Code != 0:
			a.require(checker.Refusals, checker.KafkaErrorCodes, r.Subject, r.checkRefusal(row))
		case row.role != nil && r.Innermost && !r.Acknowledgement:
			a.requireRight(r.Subject, row.role(r))
		}
	}
	if row.answersAll {
		a.requireAllPartitions()
	}
	if row.content != nil {
		row.content(a)
	}
}

// checkRefusal returns an error unless Kafka can return r's code for the API, and the code's cause has held.
func (r *result) checkRefusal(row *api) error {
	refusal := kerr.TypedErrorForCode(r.Code)
	held, possible := row.refusals[refusal]
	switch {
	case !possible || refusal.Code != r.Code:
		return fmt.Errorf("%s is not an error that Kafka returns here", refusal.Message)
	case !held(r):
		return fmt.Errorf("%s had no cause during the request\n%s", refusal.Message, r.circumstances())
	}
	return nil
}

// circumstances describes the request and what the node knew, for the report of a failure.
func (r *result) circumstances() string {
	text := fmt.Sprintf("%s sent it %v earlier, and the node may have used the metadata from offset %d to %d",
		r.Client, r.Answered.Sub(r.Sent), r.during[0].Offset, r.during[len(r.during)-1].Offset)
	if p := r.partitionIn(r.during[0].Image); p != nil {
		text += fmt.Sprintf("; there, node %d leads in epoch %d, with the ISR %v", p.Leader, p.LeaderEpoch, p.ISR)
	}
	return text
}

// requireAllPartitions checks that each partition of the request has a result, or is covered by an error of the whole.
func (a *answer) requireAllPartitions() {
	results := a.Results()
	if slices.ContainsFunc(results, func(r wiretap.Result) bool { return r.Code != 0 && !r.IsPartition }) {
		return
	}

	answered := make(map[wiretap.Subject]bool, len(results))
	for _, r := range results {
		answered[r.Subject] = true
	}
	for _, asked := range a.Partitions() {
		a.requireRight(asked, unless(answered[asked], "the response has no result for the partition"))
	}
}

// requireRight notes a violation unless err, the result of a check of the answer's content, is nil.
func (a *answer) requireRight(subject wiretap.Subject, err error) {
	a.require(checker.Answers, checker.AnswersComplete, subject, err)
}

func (a *answer) require(check checker.Check, invariant string, subject wiretap.Subject, err error) {
	a.r.Verdict.Count(check, 1)
	if err != nil && a.violation == nil {
		text := fmt.Sprintf("%s v%d response on connection %d: %v", kmsg.NameForKey(a.Request.Key()), a.Request.GetVersion(), a.Conn, err)
		a.violation = &checker.Violation{Invariant: invariant, Where: a.node.Where(a.name(subject)), Text: text}
	}
}

// name returns the name of a partition, topic, group or transactional id, as the reports of other checks have it.
func (a *answer) name(s wiretap.Subject) string {
	if log := a.l.Log(s.TopicID, 0); log != nil {
		s.Topic = log.Topic
	} else if s.TopicID != (meta.UUID{}) {
		s.Topic = meta.UUIDString(s.TopicID)
	}

	switch {
	case s.Group != "":
		return s.Group
	case s.IsPartition:
		return fmt.Sprintf("%s-%d", s.Topic, s.Partition)
	case s.Topic != "":
		return s.Topic
	case s.TransactionalID != "":
		return s.TransactionalID
	}
	return "the request"
}

// versions is a series of versions of the committed metadata. It is never empty.
type versions []*ledger.Version

// ever reports whether test holds for some version.
func (list versions) ever(test func(*meta.Image) bool) bool {
	return slices.ContainsFunc(list, func(v *ledger.Version) bool { return test(v.Image) })
}

// always reports whether test holds for all versions.
func (list versions) always(test func(*meta.Image) bool) bool {
	return !list.ever(func(image *meta.Image) bool { return !test(image) })
}

// topicIn returns the result's topic in a version of the metadata, or nil.
func (r *result) topicIn(image *meta.Image) *meta.Topic {
	if r.TopicID != (meta.UUID{}) {
		return image.TopicByID(r.TopicID)
	}
	return image.Topic(r.Topic)
}

// partitionIn returns the result's partition in a version of the metadata, or nil.
func (r *result) partitionIn(image *meta.Image) *meta.Partition {
	if !r.IsPartition {
		return nil
	}
	return r.topicIn(image).Partition(r.Partition)
}

// partitionEver reports whether the result's partition existed in some version, and test held for it.
func (r *result) partitionEver(test func(*meta.Partition) bool) bool {
	return r.during.ever(func(image *meta.Image) bool {
		p := r.partitionIn(image)
		return p != nil && test(p)
	})
}

// about returns a result for a partition of the answer.
func (a *answer) about(topic string, id meta.UUID, index int32) *result {
	return &result{a, wiretap.Result{Subject: wiretap.Subject{Topic: topic, TopicID: id, Partition: index, IsPartition: true}}}
}

// unless returns nil if its first argument is true, and otherwise the formatted error.
func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}
