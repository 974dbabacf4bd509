package backups

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/backup"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/node/backup/restore"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/sim"
)

// listTopics returns a cluster's topics, without the internal ones.
func listTopics(t *task.T, e *client.Env) (topics []*client.Topic) {
	p := client.Open(t, e)
	defer p.Close()
	resp, err := p.Call(t, &kmsg.MetadataRequest{Version: 12})
	if err != nil {
		e.Rec.Failf(checker.Liveness, "metadata", "%v", err)
		return nil
	}
	for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
		if !strings.HasPrefix(*topic.Topic, "__") {
			topics = append(topics, &client.Topic{Name: *topic.Topic, ID: topic.TopicID, Partitions: int32(len(topic.Partitions))})
		}
	}
	return topics
}

// read reads all logs to their ends, and the offsets of all groups. It reads from a spare machine or, if spare is
// nil, from random replicas in the cluster.
func (s *Scenario) read(spare *sim.Machine) backup.Contents {
	contents := backup.Contents{Logs: map[string]backup.Log{}, Offsets: map[backup.Position]int64{}}
	groups := map[string][]string{}
	seen := map[backup.Position]bool{}
	for _, op := range s.apps.History().Ops {
		if at := (backup.Position{Group: op.Group, Partition: op.Partition}); op.Kind == contract.Commit && !seen[at] {
			seen[at] = true
			groups[op.Partition] = append(groups[op.Partition], op.Group)
		}
	}
	var p libclient.Partition
	history := &libclient.History{Now: s.now, OnReturn: func(op *contract.Op) {
		if op.Kind == contract.Fatal {
			s.r.Failf(checker.BackupComplete, p.String(), "a consumer fails with %s", op.Error)
		}
	}}
	if !s.r.Do("reader", time.Minute, func(t *task.T, e *client.Env) {
		if spare != nil {
			e.Routes.Bootstrap = []string{spare.Addr()}
		}
		c := &libclient.Client{Env: *e, Library: libclient.Java, History: history, Name: e.Name}
		defer c.Close()
		for _, topic := range listTopics(t, e) {
			for i := range topic.Partitions {
				p = libclient.Partition{Topic: topic, Index: i}
				contents.Logs[s.nameOf(topic.Name, i)] = readLog(t, c, p, s.replicaAddr(spare, p))
				for _, group := range groups[p.String()] {
					if at, ok := c.Committed(t, group, p); ok && at.Offset >= 0 {
						contents.Offsets[backup.Position{Group: group, Partition: p.String()}] = at.Offset
					}
				}
			}
		}
	}) && p.Topic != nil {
		s.r.Failf(checker.BackupComplete, p.String(), "cannot be read to its end from %s", s.replicaAddr(spare, p))
	}
	return contents
}

func (s *Scenario) replicaAddr(spare *sim.Machine, p libclient.Partition) string {
	if spare != nil {
		return spare.Addr()
	}
	replicas := s.r.Cluster.Partition(p.String()).Replicas
	return s.r.Servers[replicas[s.rng.IntN(len(replicas))]-1].Addr()
}

func readLog(t *task.T, c *libclient.Client, p libclient.Partition, replica string) backup.Log {
	records := c.ReadAll(t, p, replica)
	start := &libclient.Cursor{Partition: p}
	end := &libclient.Cursor{Partition: p}
	c.Seek(t, start, libclient.Earliest)
	c.Seek(t, end, libclient.Latest)
	return backup.Log{Range: backup.Range{Start: start.Offset, End: end.Offset}, Records: records}
}

// result holds what was read from a restored cluster, and what is needed to judge it.
type result struct {
	backup.Restore
	// name describes the restore in failure messages.
	name   string
	base   backup.Base
	report *restore.Report
	// damaged means that objects of the backup may have been missing or damaged.
	damaged bool
	// expiring means that the running cluster may have removed the objects of deleted records before the restore read them.
	expiring bool
	// gap is the size of the restore's offset gap, and earlier is the report of the restore that created the old cluster, if any.
	gap     int64
	earlier restore.Report
	// gapTopics are the topics that get a gap of that size; none means all.
	gapTopics []string
	// readers has the positions of consumers when the restore began.
	readers []libclient.Cursor
}

// newResult describes a restore that begins now.
func (s *Scenario) newResult(name string) result {
	return result{Restore: s.expectation(), base: s.base, name: name, gap: reuse.DrawSize(s.rng), earlier: s.restored, readers: s.apps.Positions()}
}

// timeOf converts a broker's timestamp to the latest simulated time that it can stand for.
func (s *Scenario) timeOf(unixMilli int64) time.Duration {
	return time.Duration(unixMilli+1-s.r.World.Sched.Config().EpochMs) * time.Millisecond
}

// nameOf returns the name that a restored partition has in the history.
func (s *Scenario) nameOf(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", s.apps.OriginalName(topic), partition)
}

func (s *Scenario) byPartition(list []restore.Lost) map[string][]backup.Range {
	ranges := map[string][]backup.Range{}
	for _, l := range list {
		name := s.nameOf(l.Topic, l.Partition)
		ranges[name] = append(ranges[name], backup.Range{Start: l.Start, End: l.End})
	}
	return ranges
}

// lacksOnlyFirstOffsets reports whether a restore from an incomplete cut has lost only offsets below its log starts. They
// may have been deleted before any upload, which it cannot tell from vanished ones. The checker still misses each that was due.
func (s *Scenario) lacksOnlyFirstOffsets(x *result) bool {
	incomplete := x.report.BackupMs-x.report.CutMs > s.interval.Milliseconds()/2
	inLog := func(l restore.Lost) bool { return l.End > x.Starts[s.nameOf(l.Topic, l.Partition)] }
	return incomplete && len(x.report.Unreadable)+len(x.report.OtherLosses) == 0 && !slices.ContainsFunc(x.report.Lost, inLog)
}

// judge compares the restored contents with the restore's report and with the applications' history.
func (s *Scenario) judge(x *result) {
	if x.damaged || x.Deleted { // accept undecided transactions: a marker may be damaged, or may have been deleted before it was backed up
		x.Undecided = s.byPartition(x.report.Undecided)
	}
	if x.damaged {
		x.Unreadable = s.byPartition(x.report.Lost)
	}
	x.Gaps = s.byPartition(slices.Concat(x.report.Skipped, x.report.Lost, x.report.Undecided))
	x.Complete = max(x.Complete, s.timeOf(x.report.CutMs-1)-libclient.ClockSkew)
	var v checker.Verdict
	x.Logs = maps.Clone(x.Logs)
	x.Offsets = maps.Clone(x.Offsets)
	x.Starts = map[string]int64{}
	x.Gone = map[backup.Position][]backup.Range{}
	for _, g := range x.report.Gone {
		at := backup.Position{Group: g.Group, Partition: s.nameOf(g.Topic, g.Partition)}
		x.Gone[at] = append(x.Gone[at], backup.Range{Start: g.Start, End: g.End})
	}
	for _, p := range x.report.Partitions {
		name := s.nameOf(p.Topic, p.Partition)
		log, exists := x.Logs[name]
		if n := len(log.Records); !exists || log.End < p.End || (n > 0 && log.Records[n-1].Offset >= p.End) {
			v.Failf(checker.BackupComplete, name, "is reported with the offsets [%d, %d), but has %v", p.Start, p.End, log.Range)
		}
		log.End = p.End // leave out the markers that the restore has appended
		x.Logs[name] = log
		x.Starts[name] = p.Start
	}
	history := s.history(x.base)
	v.Merge(backup.Check(history, &x.Restore))
	x.expiring = x.expiring || s.expiryFor(x, x.report).explains(x.report) || s.lacksOnlyFirstOffsets(x)
	if !x.damaged && len(x.report.Unreadable) > 0 && !(x.expiring && v.Excuse(checker.RestoredRecords, checker.DamagedBackup)) {
		v.Failf(checker.BackupComplete, "restore", "cannot read %v, although nobody else has changed the bucket", x.report.Unreadable)
	}
	if !x.damaged && len(x.report.Losses()) > 0 && !(x.expiring && v.Excuse(checker.RestoredRecords, checker.DamagedBackup)) {
		v.Failf(checker.BackupComplete, "restore", "reports the losses %q, although nobody else has changed the bucket", x.report.Losses())
	}
	if !v.OK() {
		v.Violations = v.Violations[:min(len(v.Violations), 4)]
		v.Failf(v.Violations[0].Invariant, "restore", "%s read the bucket in %v, with the cut at %v, and reported %+v",
			x.name, x.Read, s.timeOf(x.report.CutMs), *x.report)
	}
	s.r.Verdict.Merge(v)
}
