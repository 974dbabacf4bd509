package backups

// This file has the drills, which test one promise each on the healthy cluster before the calm phase.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/health"
	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/harness"
	"seedlog/sim/simstore"
)

// takeOverWithin is how long the others may need to notice a broken broker, and to take over its duties.
const takeOverWithin = 20 * time.Second

// runDrill runs one drill or none, and leaves a healthy cluster with a complete backup.
func (s *Scenario) runDrill() bool {
	switch s.rng.IntN(6) {
	case 0:
		return s.backUpOnDemand()
	case 1:
		return s.stopAll()
	case 2, 3:
		return s.breakOneBroker()
	}
	return true
}

// backUpOnDemand does what `seedlog cluster backup` does. A restore must then have everything from before.
func (s *Scenario) backUpOnDemand() bool {
	if !s.work(s.interval / 2) {
		return false
	}
	began := s.now()
	s.r.World.Probe("backup-on-demand")
	if !s.r.Do("cluster backup", settleWithin, func(t *task.T, e *client.Env) {
		p := client.OpenAt(t, e, s.r.Servers[s.rng.IntN(len(s.r.Servers))].Addr())
		defer p.Close()
		for progress := (health.BackupProgress{}); !progress.Done && t.Sleep(t.Now().Add(time.Millisecond)); {
			req := &kmsg.DescribeClusterRequest{EndpointType: 1}
			health.BackupCommand.Set(&req.UnknownTags, progress.Ticket)
			if resp, err := p.Call(t, req); err == nil {
				progress, _ = health.BackupResult.Get(&resp.(*kmsg.DescribeClusterResponse).UnknownTags, health.ResponseMaxBytes)
			}
		}
	}) {
		return false
	}
	s.complete = began
	s.startTrial()
	return s.ok()
}

// stopAll stops all nodes cleanly, together or in turn. A restore must then have everything from before.
func (s *Scenario) stopAll() bool {
	if !s.work(s.interval / 2) {
		return false
	}
	began, inTurn := s.now(), s.rng.IntN(2) == 0
	s.r.World.Probe("backup-at-stop")
	stopped := func() bool {
		return !slices.ContainsFunc(s.r.Servers, func(x *harness.Server) bool { return x.Stopping() })
	}
	for n, i := range s.rng.Perm(len(s.r.Servers)) {
		if s.r.Servers[i].Stop(); (inTurn || n == len(s.r.Servers)-1) && !s.r.Require("the nodes stop", 2*time.Minute, stopped) {
			return false
		}
	}
	s.complete = began
	s.startTrial()
	return s.awaitTrials() && s.settle() && s.awaitBackup()
}

// breakOneBroker takes the store away from one broker, or kills it while it has the only replica of a partition.
// Restores must still have whole transactions, and must get a later one that involves only the other brokers.
func (s *Scenario) breakOneBroker() bool {
	r, order := s.r, s.rng.Perm(len(s.r.Servers))
	broken, included := r.Servers[order[0]], [][2]string{{config.BackupRecords, "true"}, {"min.insync.replicas", "1"}}
	lonely := &client.Topic{Name: "lonely", Partitions: 1, Replication: 1, Assignment: [][]int32{{broken.ID}}}
	ledger := &client.Topic{Name: "ledger", Partitions: 1, Replication: 2, Assignment: [][]int32{{r.Servers[order[1]].ID, r.Servers[order[2]].ID}}}
	commit := func() bool {
		return r.Do("commit", time.Minute, func(t *task.T, e *client.Env) { s.apps.WriteTransaction(t, e, ledger) })
	}
	if !r.CreateTopic(lonely, included) || !r.CreateTopic(ledger, included) || !commit() || !s.awaitBackup() || !s.write(lonely) {
		return false
	}
	r.World.Probe("backup-without-one-broker")
	r.NoteFault(broken.Name, "drops out of the backup")
	if s.rng.IntN(3) == 0 {
		broken.Kill()
	} else {
		r.World.Store.SetFault(broken.Name, []simstore.Fault{simstore.Outage, simstore.ExpiredCredentials}[s.rng.IntN(2)], 1)
	}
	if !commit() || !s.wait(takeOverWithin) {
		return false
	}
	c := s.newSpare()
	c.source, c.spec.Topics = copyBucket(simstore.New(r.World.Sched), r.World.Store), []string{ledger.Name}
	s.start(c)
	if n := len(s.inspect(c).Logs["ledger-0"].Records); s.ok() && n != 2 {
		r.Failf(checker.BackupComplete, "ledger-0", "has %d of 2 transactions, %v after %s dropped out; stuck: %q", n, takeOverWithin, broken.Name, s.stuck())
	}
	s.sometimeWithin(2*s.interval, s.startTrial)
	if !s.ok() || !s.work(2*s.interval) || !s.wait(2*s.interval) {
		return false
	}
	s.startTrial()
	return s.heal()
}
