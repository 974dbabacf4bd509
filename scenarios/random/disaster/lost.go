package disaster

// This file checks a cluster after a disaster recovery that may have lost the newest records of the metadata
// log.

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/checker/remote"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/quorum/metadir"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/world"
)

// checkSource requires that the quorum was recovered from the newest metadata log on any surviving machine.
func (d *drill) checkSource() error {
	source := d.plan.Survivors[0].Position
	for _, m := range d.survived {
		for _, f := range foldersIn(m.before) {
			last := f.last()
			newer := last.Epoch > source.Epoch || (last.Epoch == source.Epoch && last.Last >= source.EndOffset)
			if path.Base(f.path) == oracle.MetadataDir && newer {
				return fmt.Errorf("the recovered log ends at %+v, but %s has offset %d of epoch %d", source, m.Name, last.Last, last.Epoch)
			}
		}
	}
	return nil
}

func (d *drill) recoveredImage() (*meta.Image, error) {
	s, err := metadir.ParseSnapshot(d.plan.Snapshot)
	if err != nil {
		return nil, err
	}
	image, _, err := meta.Empty().Apply(s.Records, 0, 0)
	return image, err
}

// checkNumbers requires that the recovered cluster uses higher epochs and producer IDs than any that the
// original run used.
func (d *drill) checkNumbers() error {
	image := d.image()
	old := d.r.Monitor.Quorum.State
	for _, p := range old.Partitions {
		if now := image.Partition(p.ID, p.Index); now != nil && (now.LeaderEpoch <= p.LeaderEpoch || now.PartitionEpoch <= p.Epoch) {
			return fmt.Errorf("%s reuses an epoch: its leader and partition epochs are %d and %d, and were %d and %d before the recovery",
				p.Name(), now.LeaderEpoch, now.PartitionEpoch, p.LeaderEpoch, p.Epoch)
		}
	}
	if epoch, used := image.Broker(d.survived[0].server.ID).Epoch, d.r.Monitor.Quorum.Committed(); epoch < used {
		return fmt.Errorf("broker epoch %d is below the old log's end, %d", epoch, used)
	}
	var id int64
	if err := d.do(func(t *task.T, c world.Conn) error {
		return world.Retry(t, func() error {
			resp, err := c.Call(t, d.survived[0].Addr(), wire.NewProducer("").Init(4, 0))
			if err != nil {
				return err
			}
			id = resp.ProducerID
			return kerr.ErrorForCode(resp.ErrorCode)
		})
	}); err != nil {
		return err
	}
	if used := old.NextProducerID(); id < used {
		return fmt.Errorf("producer ID %d is allocated, but the old quorum gave out those below %d", id, used)
	}
	return nil
}

// keptFolder is a partition folder whose topic is missing from the recovered metadata. The broker must keep
// the folder's records anyway.
type keptFolder struct {
	on        *machine
	folder    string
	lastBatch []byte
}

// expectKept adds to d.kept the folders on disk whose topics are not in the recovered metadata.
func (d *drill) expectKept(m *machine, disk world.Files) {
	image := d.image()
	for _, f := range foldersIn(disk) {
		retired := strings.HasSuffix(f.path, "-delete") || strings.HasSuffix(f.path, "-future")
		if retired || f.topic == (meta.UUID{}) || f.topic == quorum.ClusterMetadataID() || image.TopicByID(f.topic) != nil {
			continue
		}
		// Skip a folder whose batches are all below its stored log start offset. A power loss can bring back such
		// deleted segments, and the next start rightly removes them again.
		if len(f.batches) > 0 && f.last().Last >= f.start {
			d.kept = append(d.kept, keptFolder{m, f.path, f.last().Raw})
		}
	}
}

func (d *drill) checkKept() error {
	d.world.Run(nil, 2*time.Second)
	for _, k := range d.kept {
		d.r.World.Probe("recovery-kept-folder")
		d.r.Count(checker.QuorumRecoveries, 1)
		if !slices.ContainsFunc(foldersIn(copyOf(k.on.Disk)), func(f *folder) bool {
			return !strings.HasSuffix(f.path, "-delete") && bytes.Equal(f.last().Raw, k.lastBatch)
		}) {
			return fmt.Errorf("%s on %s was deleted, but must be kept: the recovered metadata lacks its topic", k.folder, k.on.Name)
		}
	}
	return nil
}

// checkBucket requires that the recovered brokers can use the object store, and that the quorum from before
// the recovery no longer owns the store. If a topic is missing from the recovered metadata, its objects must
// still exist, unless that metadata records its deletion.
func (d *drill) checkBucket() error {
	if d.r.Tiers == nil {
		return nil
	}
	for _, m := range d.nodes {
		if err := d.await(func() error { return d.world.Stats(m.Machine).ObjectStore.Unusable }); err != nil {
			return fmt.Errorf("%s cannot use the object store: %w", m.Name, err)
		}
	}
	if owner, _ := d.world.Store.Object("owner"); bytes.Equal(owner, d.bucket.objects["owner"]) {
		return errors.New("the old quorum still owns the object store")
	}
	image := d.image()
	for _, key := range slices.Sorted(maps.Keys(d.bucket.objects)) {
		at, _, ok := remote.ParseKey(key)
		if _, deleted := image.TopicDeletions().DeletedAt(at.Topic); ok && !deleted && image.TopicByID(at.Topic) == nil {
			d.r.World.Probe("recovery-kept-object")
			if _, kept := d.world.Store.Object(key); !kept {
				return fmt.Errorf("%s was deleted, but must be kept: the recovered metadata lacks its topic", key)
			}
		}
	}
	return nil
}
