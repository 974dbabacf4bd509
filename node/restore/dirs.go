package restore

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/group"
	"seedlog/node/internal/bucket"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/record"
)

// progressFile is in the first log directory from before the first other write until after the last. It
// holds the new cluster's ID.
const progressFile = "restore-in-progress"

// batchBytes is about the size of a batch of restored offsets.
const batchBytes = 256 << 10

// nodeDirs are the directories of the node that is restored.
type nodeDirs struct {
	progress string
	// formatting says that an interrupted restore has finished the logs, which a node may have used since.
	formatting bool
}

// inspectDirs accepts directories that are empty, or hold an interrupted restore of the same cluster.
func inspectDirs(t *task.T, spec *Spec) (*nodeDirs, error) {
	f := &spec.Format
	d, paths := &nodeDirs{progress: path.Join(f.LogDirs[0], progressFile)}, slices.Clone(f.LogDirs)
	if f.MetadataLogDir != "" && !slices.Contains(paths, f.MetadataLogDir) {
		paths = append(paths, f.MetadataLogDir)
	}
	found, err := quorum.Load(t, spec.Disk, f.NodeID, paths)
	if err != nil {
		return nil, err
	}
	begun, err := readProgress(t, spec.Disk, d.progress)
	if err != nil {
		return nil, err
	}
	if begun != "" && begun != f.ClusterID {
		return nil, fmt.Errorf("%s holds an interrupted restore as cluster %q: use that cluster ID, or empty the directory", f.LogDirs[0], begun)
	}
	for i, dir := range paths {
		id, formatted := found.IDs[dir]
		switch {
		case found.Unreadable[dir] != nil:
			return nil, found.Unreadable[dir]
		case formatted && (begun == "" || id.ClusterID != begun):
			return nil, fmt.Errorf("%w: %s belongs to cluster %q; restore into empty directories", quorum.ErrFormatted, dir, id.ClusterID)
		case formatted:
			d.formatting = true
		case begun == "" || i > 0:
			if err := checkEmpty(t, spec.Disk, dir, paths, begun != ""); err != nil {
				return nil, err
			}
		}
	}
	return d, nil
}

func readProgress(t *task.T, d disk.Disk, name string) (clusterID string, err error) {
	f, err := d.Open(t, name, disk.Read)
	if errors.Is(err, disk.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	defer f.Close(t)
	text := make([]byte, 1024)
	n, err := f.ReadAt(t, text, 0)
	if err != nil && err != io.EOF {
		return "", err
	}
	return string(text[:n]), nil
}

func checkEmpty(t *task.T, d disk.Disk, dir string, all []string, begun bool) error {
	names, err := quorum.Contents(t, d, dir)
	for _, name := range names {
		nested := slices.ContainsFunc(all, func(other string) bool { return strings.HasPrefix(other+"/", path.Join(dir, name)+"/") })
		own := name == progressFile+".tmp" || begun && strings.TrimSuffix(name, ".tmp") == bucket.MarkerFile
		if !nested && !own {
			return fmt.Errorf("%s contains %q; restore into empty directories", dir, name)
		}
	}
	return err
}

// write gives the node its replicas of __consumer_offsets, and then formats it.
func (d *nodeDirs) write(t *task.T, spec *Spec, p *plan, image *meta.Image) error {
	format := spec.Format
	format.Records = slices.Concat(slices.Collect(image.Records()), []meta.Record{meta.RestoreIDRecord(p.RestoreID)}, format.Records)
	format.IgnoreFormatted = true
	if !d.formatting {
		if err := create(t, spec.Disk, d.progress, format.ClusterID); err != nil {
			return err
		}
		if err := writeOffsets(t, spec, p, image); err != nil {
			return err
		}
		if err := create(t, spec.Disk, path.Join(spec.Config.MetadataLogDir, bucket.MarkerFile), ""); err != nil {
			return err
		}
	}
	if _, err := quorum.Format(t, spec.Disk, format); err != nil {
		return err
	}
	return checkpoint.Remove(t, spec.Disk, d.progress)
}

// create writes a file durably, and makes its directory first.
func create(t *task.T, d disk.Disk, name, text string) error {
	dir := path.Dir(name)
	if err := d.MkdirAll(t, dir); err != nil {
		return err
	}
	if err := d.SyncDir(t, path.Dir(dir)); err != nil {
		return err
	}
	return checkpoint.Replace(t, d, name, []byte(text))
}

// writeOffsets writes the same bytes on every replica.
func writeOffsets(t *task.T, spec *Spec, p *plan, image *meta.Image) error {
	offsets, err := p.offsetsByPartition(image)
	if err != nil || !spec.Config.IsBroker {
		return err
	}
	dir, err := storage.OpenDir(t, storage.Env{RT: t.Runtime(), Disk: spec.Disk, Rand: spec.Rand}, spec.Format.LogDirs[0], storage.DirConfig{RecoveryThreads: 1})
	if err != nil {
		return err
	}
	topic := image.Topic(meta.OffsetsTopic)
	for i, list := range offsets {
		if state := topic.Partitions[i]; slices.Contains(state.Replicas, spec.Config.NodeID) {
			log, err := dir.Open(t, topic.Name, topic.ID, int32(i), storage.Config{RetentionMs: -1, RetentionBytes: -1})
			if err == nil {
				err = fillLog(t, log, state.LeaderEpoch, list, p.WrittenMs)
			}
			if err != nil {
				return errors.Join(fmt.Errorf("%s-%d: %w", topic.Name, i, err), dir.Close(t))
			}
		}
	}
	return dir.CloseClean(t, -1)
}

// fillLog commits the offsets at nowMs, so that they have their whole retention.
func fillLog(t *task.T, log *storage.Log, epoch int32, offsets []group.CommittedOffset, nowMs int64) error {
	if log.LogEndOffset() > 0 {
		if err := log.TruncateFullyAt(t, 0); err != nil {
			return err
		}
	}
	for len(offsets) > 0 {
		b := record.NewBuilder(record.NewOptions(0), nil)
		for bytes := 0; len(offsets) > 0 && bytes < batchBytes; offsets = offsets[1:] {
			o := offsets[0]
			o.Offset.CommitTimestampMs = nowMs
			r := o.Record()
			b.Append(record.Record{Timestamp: nowMs, Key: r.Key, Value: r.Value})
			bytes += len(r.Key) + len(r.Value)
		}
		batch, err := b.Build(nil)
		if err == nil {
			_, err = log.Append(t, epoch, batch, storage.Coordinator)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
