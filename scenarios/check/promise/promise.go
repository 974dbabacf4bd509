// Package promise checks each acknowledgement when a node sends it, and each state transition when a node
// writes it. docs/internals/promises.md lists the rules.
//
// It observes the nodes from outside: package wiretap supplies the messages, and package ledger the history of
// the disks. A premature acknowledgement is thus caught at once, even if no crash follows or the data becomes
// safe later.
package promise

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
)

// watcher holds what the checks of one run share.
type watcher struct {
	r *harness.Run
	l *ledger.Ledger

	replicas     replicaState
	controller   controllerState
	groups       groupState
	transactions transactionState
	// snapshots holds the end of the newest metadata snapshot that each node has had.
	snapshots   map[*harness.Server]int64
	truncations map[*ledger.Log][]truncation
}

// Watch starts this package's checks. It must be called before the run creates its nodes. The function that it returns
// reports whether a group or transactional id has lost both its old and its new records in a coordinator's log.
func Watch(r *harness.Run, l *ledger.Ledger, tap *wiretap.Tap) (wasCut func(log *ledger.Log, id string) bool) {
	w := &watcher{r: r, l: l, snapshots: map[*harness.Server]int64{}}
	w.watchAnomalies()
	w.watchReplicas()
	w.watchCheckpoints()
	w.watchQuorum()
	w.watchTiers()
	w.watchTruncations()
	w.watchController(tap)
	w.watchPlacements(tap)
	w.watchGroups(tap)
	w.watchTransactions(tap)
	w.watchShareState()
	r.AddCheck(overtakenLoads{l})
	byKey := map[int16]api{}
	for _, a := range apis() {
		byKey[int16(a.key)] = a
	}
	tap.OnRequest(func(x *wiretap.Exchange) {
		if a := byKey[x.Request.Key()]; a.request != nil {
			if s := r.ServerNamed(x.Client); s != nil {
				a.request(&message{w, x, s, "request"})
			}
		}
	})
	tap.OnResponse(func(x *wiretap.Exchange) {
		if a := byKey[x.Request.Key()]; a.response != nil {
			if s := r.ServerNamed(x.Server); s != nil {
				a.response(&message{w, x, s, "response"})
			}
		}
	})
	return w.wasTruncated
}

func (w *watcher) watchAnomalies() {
	w.l.OnUnreadable = func(b *ledger.Batch, err error) {
		invariant := checker.GroupStateMatchesLog
		if b.Log == w.l.Metadata.Log {
			invariant = checker.MetadataMatchesLog
		}
		w.r.Rec.Failf(invariant, b.Log.String(), "%v cannot be read: %v", b, err)
	}
	w.l.OnFork = func(b *ledger.Batch, err error) {
		w.r.Rec.Failf(checker.MetadataOnMajority, "metadata log", "a majority has synced %v, which does not continue the committed %v: %v",
			b, w.l.Metadata.Latest().Batch, err)
	}
	w.l.OnRepairedGap = func() {
		w.r.Count(checker.Appends, 1)
		w.r.Excuse(checker.Appends, checker.RepairedGap)
	}
}

// judge records the outcome of one check on server s. It counts the check in the run's statistics, and fails
// the run with a violation of the named invariant if err is not nil.
func (w *watcher) judge(check checker.Check, invariant string, s *harness.Server, subject any, err error) {
	w.r.Verdict.Count(check, 1)
	if err != nil && !w.r.Rec.Failed() {
		w.r.Rec.Failf(invariant, s.Where(fmt.Sprint(subject)), "%v", err)
	}
}

// committed returns an error unless b is committed (see ledger.Batch.Committed). A batch below the log start
// always passes, because replicas need not copy records that are already deleted.
func (w *watcher) committed(check checker.Check, b *ledger.Batch) error {
	err := b.Committed()
	if err != nil && b.Last < b.Log.Start && w.r.Verdict.Excuse(check, checker.DeletedRecords) {
		return nil
	}
	return err
}

// message is a request or response that a node is sending.
type message struct {
	*watcher
	*wiretap.Exchange
	sender *harness.Server
	kind   string
}

// require is like watcher.judge for the message's sender. It adds the API, version and connection to a non-nil
// err.
func (m *message) require(check checker.Check, invariant string, subject any, err error) {
	if err != nil {
		err = fmt.Errorf("%s v%d %s on connection %d: %w", kmsg.NameForKey(m.Request.Key()), m.Request.GetVersion(), m.kind, m.Conn, err)
	}
	m.judge(check, invariant, m.sender, subject, err)
}

// toController reports whether the exchange is on a controller listener.
func (m *message) toController() bool { return strings.HasSuffix(m.Listener, ":9093") }

// The function "unless" returns nil if its first argument is true, and otherwise the formatted error.
func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// anyOf returns nil if test returns nil for any element of list, and otherwise the last element's error. For
// an empty list it returns its second argument.
func anyOf[E any](list []E, none error, test func(E) error) error {
	err := none
	for _, e := range list {
		if err = test(e); err == nil {
			return nil
		}
	}
	return err
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
