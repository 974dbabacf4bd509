package quorum

// A node must not start a new metadata log beside partitions that belong to the old one: it would set them
// aside as strays. These checks only read.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
)

// checkMoved refuses a metadata directory without a log if one of the other directories has it.
func checkMoved(t *task.T, d disk.Disk, metadataLogDir string, logDirs []string) error {
	for _, dir := range logDirs {
		if dir == metadataLogDir {
			continue
		}
		if there, _ := holdsMetadata(t, d, dir); !there { // a broker starts without a failed data directory
			continue
		}
		if here, err := holdsMetadata(t, d, metadataLogDir); here || err != nil {
			return err
		}
		return fmt.Errorf("the metadata log is in %s, but metadata.log.dir, or else the first entry of log.dirs, is %s: set metadata.log.dir=%[1]s", dir, metadataLogDir)
	}
	return nil
}

// holdsMetadata reports whether a log directory has metadata records, in a segment or in a snapshot.
func holdsMetadata(t *task.T, d disk.Disk, dir string) (bool, error) {
	files, err := d.ReadDir(t, dir+"/"+ClusterMetadata+"-0")
	if errors.Is(err, disk.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(files, func(f disk.Info) bool {
		_, ok := retainedAt(f.Name)
		return ok && f.Size > 0 && f.Name != SnapshotName(0, 0)
	}), err
}

// CheckLogDirs returns an error if the inspected metadata log is not the one that the log directories were last
// used with, and no other voter can supply that. Of cfg it uses NodeID, StaticVoters and Bootstrap.
func (in *Inspection) CheckLogDirs(t *task.T, d disk.Disk, metadataLogDir string, logDirs []string, cfg Config) error {
	if err := checkMoved(t, d, metadataLogDir, logDirs); err != nil {
		return err
	}
	known, err := readOnlyHistory(d, metadataLogDir, logDirs).read(t)
	voters := cfg.StaticVoters
	if in.voters != nil {
		voters = raftVoters(in.voters)
	}
	if err != nil || !soleVoter(voters, cfg.NodeID) && len(voters)+len(cfg.Bootstrap) > 0 {
		return err
	}
	const restore = "no other voter has a copy: check log.dirs and metadata.log.dir, or put the log back"
	path, committed := metadataLogDir+"/"+ClusterMetadata+"-0", known.Last().To
	if fetching, err := isCatchingUp(t, d, path); err != nil || fetching && len(cfg.Bootstrap) > 0 {
		return err // the rest of the log may name more voters
	}
	switch {
	case in.end.end == 0 && (committed > 0 || in.Image.RestoreID() == "" && holdsPartitions(t, d, logDirs)):
		return fmt.Errorf(`%w: %s has no records, but the log directories were used before, and %s; if a broker of this cluster survives, run "seedlog quorum recover" with its export; a new cluster needs empty directories`,
			ErrLost, path, restore)
	case in.end.end < committed:
		return fmt.Errorf(`%w: %s is readable up to offset %d, but offsets below %d were committed, and %s; to go on without the later changes, run "seedlog quorum recover"`,
			ErrLost, path, in.end.end, committed, restore)
	}
	return nil
}

// holdsPartitions reports whether a log directory has a replica with a topic ID.
func holdsPartitions(t *task.T, d disk.Disk, logDirs []string) bool {
	for _, dir := range logDirs {
		list, _ := d.ReadDir(t, dir) // loading it reports the error
		for _, f := range list {
			if !f.Dir || f.Name == ClusterMetadata+"-0" || !strings.HasSuffix(strings.TrimRight(f.Name, "0123456789"), "-") {
				continue
			}
			if _, err := checkpoint.ReadPartitionMetadata(t, d, dir+"/"+f.Name+"/"+checkpoint.PartitionMetadataFile); err == nil {
				return true
			}
		}
	}
	return false
}
