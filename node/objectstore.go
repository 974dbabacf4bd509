package node

import (
	"cmp"
	"time"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/group"
	"seedlog/node/internal/remote/backup"
	"seedlog/node/internal/remote/bucket"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/node/replica"
)

// objectStore is what a broker with tiered storage runs for the store as a whole.
type objectStore struct {
	guard  *bucket.Guard
	backup *backup.Writer
}

// guardObjects returns the store that partitions may use, or nil if tiered storage is off.
func (l *life) guardObjects() objstore.Store {
	if l.h.Objects == nil || !l.cfg.ObjectStore().Enabled {
		return nil
	}
	guard := bucket.NewGuard(bucket.Env{
		RT: l.h.RT, Objects: l.h.Objects, Events: l.h.Events, Rand: l.h.Rand("object store"), Entropy: l.h.Entropy,
		ClusterID: l.identity.ClusterID, Self: l.cfg.NodeID, Image: l.image.Load, Disk: l.metadataDir().Disk(), Dir: l.cfg.MetadataLogDir,
	})
	l.objects = &objectStore{guard, backup.New(backup.Env{
		RT: l.h.RT, Guard: guard, Events: l.h.Events, Self: l.cfg.NodeID, Image: l.image.Load,
		Interval: func() time.Duration {
			return time.Duration(l.settings.Load().ObjectStore().BackupIntervalMs) * time.Millisecond
		},
		Retention:     func() *bucket.Retention { return bucket.DefaultRetention(l.settings.Load()) },
		HighWatermark: l.highWatermark,
		Offsets: func(t *task.T, partition int32) ([]group.CommittedOffset, int16) {
			return l.groups.Export(t, partition)
		},
		ShareOffsets: l.shareOffsets,
	})}
	return guard.Store()
}

// highWatermark is that of this broker's replica of a partition, or -1.
func (l *life) highWatermark(topic meta.UUID, partition int32) int64 {
	p, err := l.replicas.Partition(replica.Key{Topic: topic, Partition: partition})
	if err != nil {
		return -1
	}
	return p.Log().HighWatermark()
}

// useObjects starts checking the store and storing backups. It does not wait for the store.
func (l *life) useObjects(*task.T) error {
	if l.objects != nil {
		l.brokering.Go("object store", l.objects.guard.Run)
		l.brokering.Go("backup", l.objects.backup.Run)
	}
	return nil
}

// ObjectStoreStats is the state of a broker's object store.
type ObjectStoreStats struct {
	// Unusable says why the broker may not use the store, or is nil. An outage after the first successful
	// check does not count.
	Unusable error
	// BackupFailing is for how long storing metadata or group offsets has failed, and BackupErr says why.
	BackupFailing time.Duration
	BackupErr     error
	Totals        replica.TieringTotals
}

// objectStoreStats returns nil if tiered storage is off.
func (l *life) objectStoreStats() *ObjectStoreStats {
	if l.objects == nil {
		return nil
	}
	s := &ObjectStoreStats{Unusable: l.objects.guard.Err(), Totals: l.replicas.TieringTotals()}
	s.BackupFailing, s.BackupErr = l.objects.backup.Failing()
	return s
}

// problem is what `cluster health` reports of the store, or nil.
func (o *objectStore) problem() error {
	if o == nil {
		return nil
	}
	failing, err := o.backup.Failing()
	if failing < partition.StuckAfter {
		err = nil
	}
	return cmp.Or(o.guard.Err(), err)
}
