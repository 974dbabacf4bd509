package coord

import (
	"errors"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/txn"
)

func TestMarkersWaitForTheDecisionToCommit(t *testing.T) {
	inBoth(t, func(w *world) {
		defer w.close()
		rt := w.t.Runtime()
		sent := task.NewQueue[int32](rt, "test.sent", 2)
		c := NewTxn(TxnEnv{
			RT: rt, Tasks: w.tasks, Config: func() txn.Config { return txn.Config{IDExpirationMs: 1 << 30} },
			SendMarkers: func(_ *task.T, _ txn.Markers, epoch int32) bool { return sent.TryPush(epoch) },
		}, 1)
		lead := func(epoch int32) {
			c.Lead(0, epoch, w.log)
			w.until("the shard serves", func() bool { return c.Loaded(0) })
		}
		records := func(n int64) {
			w.until("the record is written", func() bool { _, end := w.log.Bounds(); return end == n })
		}
		lead(1)
		p := c.Decide(w.t, "t", txn.Init{ID: "t", TimeoutMs: 1 << 30, Expected: txn.Producer{ID: txn.NoProducerID}, UnusedID: 7}).Producer
		c.Decide(w.t, "t", txn.Add{ID: "t", Producer: p, Partitions: []txn.Partition{{Topic: "orders"}}})
		w.log.hold(true)
		client := task.NewGroup(rt, "client")
		client.Go("commit", func(t *task.T) { c.Decide(t, "t", txn.End{ID: "t", Producer: p, Commit: true}) })
		records(3)
		lead(2) // the new coordinator loads the record that decides the transaction, although that record is not committed yet
		client.Wait(w.t)
		w.t.Sleep(w.t.Now().Add(10 * time.Millisecond))
		w.want("markers before the commit", sent.Len(), 0)
		w.log.hold(false)
		epoch, _ := sent.Pop(w.t, clock.Never)
		w.want("coordinator epoch", epoch, int32(2))
		records(4)
		w.until("only the new shard counts the id", func() bool { ids, _ := c.Size(); return ids == 1 })
		c.Resign(0, 3)
		w.until("no shard counts the id", func() bool { ids, bytes := c.Size(); return ids == 0 && bytes == 0 })
	})
}

// flakyLog fails its first read.
type flakyLog struct {
	Log
	failed bool
}

func (l *flakyLog) Read(t *task.T, offset int64, max int32) ([]byte, error) {
	if !l.failed {
		l.failed = true
		return nil, errors.New("input/output error")
	}
	return l.Log.Read(t, offset, max)
}

func TestLoadingRetriesAFailedRead(t *testing.T) {
	inBoth(t, func(w *world) {
		defer w.close()
		w.lead(1)
		w.commit(5)
		w.c.Lead(0, 2, &flakyLog{Log: w.log})
		w.until("the shard serves", func() bool { return w.c.Loaded(0) })
		w.want("the failure is reported", w.sink.has("group-load-delayed"), true)
	})
}
