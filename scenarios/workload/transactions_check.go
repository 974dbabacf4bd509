package workload

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/store"
	"seedlog/checker/transaction"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/txnclient"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
)

// txnsEndWithin is how long the cluster has to end all transactions after the injected faults have stopped.
const txnsEndWithin = time.Minute

// Check waits until no transaction is open, and reads the final state into the history.
func (w *transactions) Check(r *harness.Run) {
	if w.rng == nil {
		return
	}
	r.Do("final transaction reader", 10*txnsEndWithin, func(t *task.T, e *client.Env) {
		c := txnclient.New(*e, &w.history)
		defer c.Close()
		last := *w.pipelines[0]
		last.TxnID = "last" // a new id, because reusing one would abort its open transaction and so hide it
		w.stuck = !last.CommitOne(t, c)
		w.pipelines = append(w.pipelines, &last)
		until := t.Now().Add(txnsEndWithin)
		for w.pending = w.readFinal(t, r, c); w.pending != "" && t.Now() < until; w.pending = w.readFinal(t, r, c) {
			t.Sleep(t.Now().Add(time.Second))
		}
	})
}

// readFinal reads the final transaction states, offsets and records into the history. It returns a description
// of anything that is still pending, or "".
func (w *transactions) readFinal(t *task.T, r *harness.Run, c *txnclient.Client) (pending string) {
	h := &w.history
	h.States = map[string]transaction.State{}
	h.Offsets = map[string]int64{}
	h.Tables = map[string][]transaction.Record{}
	w.blocked = nil
	for _, p := range w.pipelines {
		s, ok := c.Describe(t, p.TxnID)
		if !ok || s.Name == "Ongoing" || strings.HasPrefix(s.Name, "Prepare") {
			return fmt.Sprintf("%s is in state %q", p.TxnID, s.Name)
		}
		h.States[p.TxnID] = s
		if offset, ok := c.StableOffset(t, p.TxnID, p.Input, w.tables[0]); ok {
			h.Offsets[p.TxnID] = offset
		} else if h.OffsetMayHang(p.TxnID) {
			w.blocked = append(w.blocked, checker.TxnOffsets)
		} else {
			return p.TxnID + " has no stable offset"
		}
	}
partitions:
	for _, p := range slices.Concat(w.logs, w.tables) {
		var records []transaction.Record
		for next, end := int64(0), longestReplica(r, p).LogEndOffset(); next < end; {
			poll, _ := c.Poll(t, p, next, time.Second)
			if poll.Next == next && poll.LastStable < end {
				if w.hangs(r, p, poll.LastStable) && !c.AbortHanging(t, p, poll.LastStable) {
					w.blocked = append(w.blocked, checker.CommittedPolls)
					if slices.Contains(w.tables, p) {
						w.blocked = append(w.blocked, slices.Repeat([]checker.Check{checker.Tables}, txnclient.Keys)...)
					}
					continue partitions
				}
				return fmt.Sprintf("%v ends at offset %d, but its last stable offset is %d", p, end, poll.LastStable)
			}
			records = append(records, poll.Records...)
			next = max(poll.Next, next+1)
		}
		if slices.Contains(w.tables, p) {
			h.Tables[p.String()] = records
		}
	}
	return ""
}

// hangs reports whether the record at offset belongs to a transaction that a permitted loss of records
// (checker.Loss) may have left open.
func (w *transactions) hangs(r *harness.Run, p txnclient.Partition, offset int64) (hangs bool) {
	longestReplica(r, p).Batches(func(b *logfile.Batch) {
		if records, _ := b.Records(); b.Base == offset && len(records) > 0 {
			hangs = w.history.Excused(string(records[0].Value))
		}
	})
	return hangs
}

// Verify implements harness.Check.
func (w *transactions) Verify(r *harness.Run) {
	for _, c := range w.blocked {
		r.Count(c, 1)
		r.Excuse(c, checker.LossWindow)
	}
	r.World.Probe("txn-history-checked")
	if w.stuck {
		r.Failf(checker.Liveness, "transactions", "no transaction commits after the faults are healed")
	}
	if w.pending != "" {
		r.Failf(checker.TransactionsEnd, "transactions", "%v after the last client left, %s", txnsEndWithin, w.pending)
	}
	for _, p := range w.producers {
		for _, refusal := range p.WrongRefusals(&r.Verdict.Tally) {
			r.Failf(checker.KafkaErrorCodes, refusal.Txn.String(), "was the last of its ID and committed, but its repeated commit got %s",
				client.CodeName(refusal.Code))
		}
	}
	daysPassed := slices.ContainsFunc(r.Servers, func(s *harness.Server) bool { return s.JumpedMs() > day.Milliseconds() })
	w.history.IDsStay = r.Settings["transactional.id.expiration.ms"] == "" && !daysPassed // the default is a week
	w.history.TableLogs = storedLogs(r, w.tables)
	r.Verdict.Merge(w.history.Check(storedLogs(r, w.logs), storedLogs(r, w.states)))
}

func storedLogs(r *harness.Run, partitions []txnclient.Partition) (logs []transaction.Log) {
	for _, p := range partitions {
		logs = append(logs, logOf(p, longestReplica(r, p)))
	}
	return logs
}

// logsAmong looks up each given partition in the map of parsed logs, and returns the logs that it finds.
func logsAmong(parsed map[string]*store.Partition, partitions []txnclient.Partition) (logs []transaction.Log) {
	for _, p := range partitions {
		if stored := parsed[p.String()]; stored != nil {
			logs = append(logs, logOf(p, stored))
		}
	}
	return logs
}

func logOf(p txnclient.Partition, stored *store.Partition) transaction.Log {
	log := transaction.Log{Name: p.String()}
	stored.Batches(func(b *logfile.Batch) { log.Batches = append(log.Batches, *b) })
	return log
}

// longestReplica reads every replica of p directly from the nodes' disks, and returns the longest log.
func longestReplica(r *harness.Run, p txnclient.Partition) *store.Partition {
	longest := new(store.Partition)
	for _, s := range r.BrokerNodes {
		for _, path := range s.Recovery.Dirs() {
			if oracle.Base(path) != p.String() {
				continue
			}
			if log := s.Recovery.ParseBothTiers(path); log.LogEndOffset() > longest.LogEndOffset() {
				longest = log
			}
		}
	}
	return longest
}
