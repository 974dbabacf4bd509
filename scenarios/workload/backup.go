package workload

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/scenarios/harness"
)

// recordBackup enables the continuous backup of records, so that the other workloads' checks judge its side
// effects. The scenario "backup" checks the backup's contents.
type recordBackup struct{}

func (recordBackup) Configure(r *harness.Run) {
	rng := r.Rand("record backup")
	if !r.Profile.Draws(rng, harness.RecordBackup, 5) {
		return
	}
	r.Set(config.BackupRecords, "true")
	r.Set("remote.log.storage.system.enable", "true")
	r.Set("remote.storage.backup.interval.ms", fmt.Sprint(harness.LogUniform[int64](rng, 400, 3_000)))
	r.Set("remote.storage.backup.deleted.retention.ms", fmt.Sprint(rng.IntN(3)*2_000))
}

// Setup sometimes adds a client that switches the backup off and on, for one topic or for the cluster.
func (recordBackup) Setup(r *harness.Run, c *Clients) {
	if r.Settings[config.BackupRecords] == "" || len(r.Topics) == 0 || r.Rand("backup switcher").IntN(3) > 0 {
		return
	}
	e, group := r.Env(2 * time.Second)
	c.Add(group, "backup-switcher", func(t *task.T) {
		for t.Sleep(t.Now().Add(harness.LogUniform(e.Rand, 300*time.Millisecond, 3*time.Second))) && !e.Enough() {
			kind := kmsg.ConfigResourceTypeBroker
			name := ""
			if e.Rand.IntN(2) == 0 {
				kind = kmsg.ConfigResourceTypeTopic
				name = r.Topics[0].Name
			}
			r.CountFault("backup-switched", e.Configure(t, kind, name, [2]string{config.BackupRecords, fmt.Sprint(!e.OneIn(3))}) == nil)
		}
	})
}

// Check waits until every broker has once reported that all its records have a backup.
func (recordBackup) Check(r *harness.Run) {
	if r.Settings[config.BackupRecords] == "" || r.Aborted() {
		return
	}
	r.Count(checker.SettledBackups, 1)
	caughtUp := map[*harness.Server]bool{}
	r.RequireNonePending("the backup catches up", harness.InSyncWithin, func() []string {
		pending := []string{}
		for _, s := range r.BrokerNodes {
			if !s.Ready() || caughtUp[s] {
				continue
			}
			node := s.Incarnation().Node
			stats, _ := node.Backup()
			caughtUp[s] = stats.Age == 0
			if !caughtUp[s] {
				pending = append(pending, fmt.Sprintf("%s lags by %v, and is stuck in %v", s.Name, stats.Age, node.Stuck()))
			}
		}
		return pending
	})
}
