package api

import (
	"errors"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/conn"
	"seedlog/node/health"
	"seedlog/node/health/stuck"
	"seedlog/node/health/watchdog"
	"seedlog/node/partition"
	"seedlog/node/replica"
	"seedlog/node/security/acl"
	"seedlog/node/tagged"
	"seedlog/storage"
)

// logDirHandler describes a broker's log directories, and moves replicas between them. DescribeLogDirs also carries the broker's
// health in tagged fields. The handler's fields never change; BrokerDeps describes them.
type logDirHandler struct {
	Env
	disk     disk.Disk
	workDir  string
	replicas *replica.Manager

	watchdog       *watchdog.Watchdog
	reports        *stuck.Exchange
	storeProblem   func() error
	backupHealth   func() (health.Backup, bool)
	lastLeaderWait func() time.Duration
}

// AlterReplicaLogDirs moves replicas between this broker's log directories (KIP-113). The request only starts
// the moves; DescribeLogDirs shows their progress.
//
// Changes by version:
//
//	1  same as the removed version 0     2  flexible

func (h *logDirHandler) alterReplicaLogDirs(t *task.T, r *conn.Request, req *kmsg.AlterReplicaLogDirsRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	// As in Kafka, a repeated partition is moved once, to the last directory requested.
	last := map[namedLog]int{}
	for i, d := range req.Dirs {
		for _, topic := range d.Topics {
			for _, index := range topic.Partitions {
				last[namedLog{topic.Topic, index}] = i
			}
		}
	}
	denied := callerOf(r).Authorize(acl.Alter, acl.Cluster())
	at := map[string]int{}
	for i, d := range req.Dirs {
		for _, topic := range d.Topics {
			for _, index := range topic.Partitions {
				x := namedLog{topic.Topic, index}
				if in, left := last[x]; !left || in != i {
					continue
				}
				delete(last, x)
				if _, known := at[topic.Topic]; !known {
					at[topic.Topic] = len(resp.Topics)
					out := kmsg.NewAlterReplicaLogDirsResponseTopic()
					out.Topic = topic.Topic
					resp.Topics = append(resp.Topics, out)
				}
				p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				p.Partition = index
				p.ErrorCode = denied
				if denied == 0 {
					p.ErrorCode = moveCode(h.replicas.MoveTo(t, topic.Topic, index, h.configuredPath(d.Dir)))
				}
				out := &resp.Topics[at[topic.Topic]]
				out.Partitions = append(out.Partitions, p)
			}
		}
	}
	return resp
}

// moveCode returns the Kafka error code for err, the reason that a move could not begin.
func moveCode(err error) int16 {
	switch {
	case errors.Is(err, replica.ErrUnknownDir):
		return kerr.LogDirNotFound.Code
	case errors.Is(err, replica.ErrCordoned):
		return kerr.InvalidReplicaAssignment.Code
	case errors.Is(err, replica.ErrNameTooLong):
		return kerr.InvalidTopicException.Code
	case errors.Is(err, replica.ErrNoReplica), errors.Is(err, storage.ErrClosed):
		return kerr.ReplicaNotAvailable.Code
	}
	return errorCode(err)
}

// DescribeLogDirs lists the replicas in each log directory, with their sizes.
//
// Changes by version:
//
//	1  throttle time     2  flexible     3  top-level error
//	4  size of the file system           5  cordoned directories (KIP-1066)

func (h *logDirHandler) describeLogDirs(t *task.T, r *conn.Request, req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	if err := h.storeProblem(); err != nil {
		tagged.StoreProblem.Set(&resp.UnknownTags, []byte(err.Error()))
	}
	if backup, enabled := h.backupHealth(); enabled {
		health.OwnBackup.Set(&resp.UnknownTags, backup)
	}
	if left := h.lastLeaderWait(); left > 0 {
		health.LastLeaderWait.Set(&resp.UnknownTags, left.Milliseconds())
	}
	impairment := h.watchdog.Status().Impairment
	impairment.Attach(&resp.UnknownTags)
	h.reports.AttachOwn(&resp.UnknownTags)
	requested := requestedLogs(req)
	logs := h.logsByDir()
	for _, d := range h.replicas.Dirs() {
		dir := kmsg.NewDescribeLogDirsResponseDir()
		dir.Dir = h.absolutePath(d)
		dir.TotalBytes = -1
		dir.UsableBytes = -1
		if d.Dir.Err() != nil {
			dir.ErrorCode = kerr.KafkaStorageError.Code
			resp.Dirs = append(resp.Dirs, dir)
			continue
		}
		if d.Dir.Full() {
			tagged.DirFull.Set(&dir.UnknownTags)
		}
		dir.IsCordoned = h.Config().Cordoned(d.Dir.Path())
		dir.Topics = h.describeLogs(logs[d.Dir], requested)
		if !impairment.DiskStalled { // on a stalled disk, Usage could hang too
			if usage, err := h.disk.Usage(t, d.Dir.Path()); err == nil {
				dir.TotalBytes = usage.Total
				dir.UsableBytes = usage.Free
			}
		}
		resp.Dirs = append(resp.Dirs, dir)
	}
	return resp
}

// absolutePath returns the name of a log directory in the protocol. log.dirs may have a relative one.
func (h *logDirHandler) absolutePath(d replica.Dir) string {
	if h.workDir == "" || path.IsAbs(d.Dir.Path()) {
		return d.Dir.Path()
	}
	return path.Join(h.workDir, d.Dir.Path())
}

// configuredPath is the reverse of absolutePath. It returns any other name unchanged, so a request may also use the relative one.
func (h *logDirHandler) configuredPath(name string) string {
	for _, d := range h.replicas.Dirs() {
		if h.absolutePath(d) == path.Clean(name) {
			return d.Dir.Path()
		}
	}
	return name
}

// namedLog identifies a partition by topic name and index.
type namedLog struct {
	topic string
	index int32
}

// requestedLogs returns the set of requested partitions, or nil if all are requested.
func requestedLogs(req *kmsg.DescribeLogDirsRequest) map[namedLog]bool {
	if req.Topics == nil {
		return nil
	}
	requested := make(map[namedLog]bool)
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			requested[namedLog{t.Topic, index}] = true
		}
	}
	return requested
}

// remoteStatus returns the partition's tiered storage status. ok is true only if it is tiered and this broker
// leads it.
func (h *logDirHandler) remoteStatus(p *replica.Partition) (r partition.Remote, ok bool) {
	stats := p.Tier.Stats()
	if !stats.Tiered {
		return r, false
	}
	r = partition.Remote{Bytes: -1, LagBytes: stats.LagBytes, Failing: stats.Failing}
	if stats.Known {
		r.Bytes = stats.RemoteBytes
	}
	if stats.Err != nil {
		r.Error = stats.Err.Error()
	}
	leader, _ := p.Leader()
	return r, leader == h.NodeID
}

// describeLogs describes the requested partitions among the logs of a directory.
func (h *logDirHandler) describeLogs(logs []dirLog, requested map[namedLog]bool) []kmsg.DescribeLogDirsResponseDirTopic {
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for _, stored := range logs {
		p := stored.p
		index := stored.p.Key().Partition
		if requested != nil && !requested[namedLog{p.Topic(), index}] {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != p.Topic() {
			topic := kmsg.NewDescribeLogDirsResponseDirTopic()
			topic.Topic = p.Topic()
			topics = append(topics, topic)
		}
		out := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		out.Partition = index
		out.Size = stored.log.Size()
		out.IsFuture = stored.future
		if stored.future { // a future replica's lag is relative to the current replica
			out.OffsetLag = max(p.Log().LogEndOffset()-stored.log.LogEndOffset(), 0)
		} else {
			out.OffsetLag = max(p.Log().HighWatermark()-p.Log().LogEndOffset(), 0)
		}
		var damage []byte
		for _, x := range stored.log.Integrity().Damage() {
			damage = partition.AppendDamage(damage, x.From, x.To)
		}
		if damage != nil {
			tagged.Damage.Set(&out.UnknownTags, damage)
		}
		if remote, ok := h.remoteStatus(p); ok && !stored.future {
			tagged.Remote.Set(&out.UnknownTags, remote.Encode())
		}
		topic := &topics[len(topics)-1]
		topic.Partitions = append(topic.Partitions, out)
	}
	return topics
}

// dirLog is a log in a directory: a current replica, or the future replica that will replace it (KIP-113).
type dirLog struct {
	p      *replica.Partition
	log    *storage.Log
	future bool
}

// logsByDir returns the logs of each directory, sorted by name. It places each partition once, because a replica that moves
// meanwhile could be missing from separate lists of the directories.
func (h *logDirHandler) logsByDir() map[*storage.Dir][]dirLog {
	logs := map[*storage.Dir][]dirLog{}
	for _, p := range slices.SortedFunc(slices.Values(h.replicas.Partitions()), replica.ByName) {
		dir := p.Log().Dir()
		logs[dir] = append(logs[dir], dirLog{p, p.Log(), false})
		if f := h.replicas.FutureOf(p); f != nil {
			if target := f.Dir(); target != dir {
				logs[target] = append(logs[target], dirLog{p, f, true})
			}
		}
	}
	return logs
}
