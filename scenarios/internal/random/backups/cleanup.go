package backups

import (
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/backup"
	"seedlog/checker/contract"
	"seedlog/scenarios/internal/clients/libclient"
)

// checkCleanup lets retention run on a restored spare machine. It must not remove a group's next record if that was
// past half of its retention at the restore, because the group could not have read it in time. With
// auto.offset.reset=latest, the group would then skip the remaining records too.
func (s *Scenario) checkCleanup(x *trial) {
	h := s.apps.History()
	var endangered []backup.Position
	for _, op := range h.Ops {
		at, facts := backup.Position{Group: "laggard", Partition: op.Partition}, h.Topics["expiring"]
		offset, reads := x.Offsets[at]
		records := x.Logs[op.Partition].Records
		next := slices.IndexFunc(records, func(r contract.Record) bool { return r.Offset >= offset })
		// In a tiered topic, the age of a whole segment counts.
		if reads && !s.tiered && next >= 0 && op.Kind == contract.Send && op.Record.ID == records[next].ID && op.OK &&
			x.Read.From-op.Return > facts.Retention/2+2*libclient.ClockSkew {
			endangered = append(endangered, at)
		}
	}
	if len(endangered) == 0 || !s.ok() {
		return
	}
	m := x.cmd.machine
	m.Boot(spareConfig(m, "log.retention.check.interval.ms", "300"))
	defer m.Kill()
	s.r.World.Probe("restore-endangered-input")
	if !s.r.World.Run(m.Ready, time.Minute) {
		s.r.Failf(checker.BackupComplete, m.Name, "the restored node does not start again")
		return
	}
	s.wait(time.Second)
	after := s.read(m)
	for _, at := range endangered {
		if start := after.Logs[at.Partition].Start; s.ok() && start > x.Offsets[at] {
			s.r.Failf(checker.RestoreConsistent, at.Partition, "%s: retention has moved the log start to %d, past the offset %d of group %s", x.name, start, x.Offsets[at], at.Group)
		}
	}
}
