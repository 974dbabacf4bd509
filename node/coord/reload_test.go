package coord

import (
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/txn"
	"seedlog/sim/sched"
)

// The first shard's markers are reported as written only after that shard has ended. The reloaded shard sends them again, and
// must wait for its own report. Otherwise that report would complete the producer's next transaction.
func TestAReloadedShardIgnoresTheReportsOfItsPredecessor(t *testing.T) {
	s := sched.New(1, sched.DrawConfig(sched.Stream(1, "config")), nil)
	defer s.Close()
	reload, sends := false, 0
	s.Hooks().Buggify = func(name string) bool {
		now := reload && name == "coordinator-reloaded"
		reload = reload && !now
		return now
	}
	rt := s.NewRuntime("broker", sched.ClockParams{})
	test := task.NewGroup(rt, "test")
	test.Go("test", func(tk *task.T) {
		w := newWorld(t, tk)
		defer w.close()
		var report task.Gate // holds an action back although it is stopped
		report.Init(rt, "test.report")
		c := NewTxn(TxnEnv{
			RT: rt, Tasks: w.tasks, Config: func() txn.Config { return txn.Config{IDExpirationMs: 1 << 30} },
			SendMarkers: func(t *task.T, _ txn.Markers, _ int32) bool {
				sends++
				t.Sleep(clock.Never)
				report.Enter(t)
				report.Leave(t)
				return true
			},
		}, 1)
		c.Lead(0, 1, w.log)
		w.until("the shard serves", func() bool { return c.Loaded(0) })
		p := c.Decide(tk, "t", txn.Init{ID: "t", TimeoutMs: 1 << 30, Expected: txn.Producer{ID: txn.NoProducerID}, UnusedID: 7}).Producer
		add := txn.Add{ID: "t", Producer: p, Partitions: []txn.Partition{{Topic: "orders"}}}
		c.Decide(tk, "t", add)
		c.Decide(tk, "t", txn.End{ID: "t", Producer: p, Commit: true})
		w.until("the markers are sent", func() bool { return sends == 1 })
		reload = true
		report.Enter(tk)
		c.Decide(tk, "t", add) // a shard reloads only after some work
		w.until("the shard ends", func() bool { return !c.Loaded(0) })
		report.Leave(tk)
		w.until("the markers are sent again", func() bool { return sends == 2 })
		tk.Sleep(tk.Now().Add(time.Second))
		_, end := w.log.Bounds()
		w.want("records up to PrepareCommit", end, int64(3))
	})
	s.Run(func() bool { return test.Len() == 0 }, clock.Never)
	if f := s.Failure(); f != nil {
		t.Fatal(f)
	}
}
