package node

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/storage"
)

// dirPaths lists log.dirs and the metadata log directory, each once.
func (l *life) dirPaths() []string {
	paths := slices.Clone(l.cfg.LogDirs)
	if !slices.Contains(paths, l.cfg.MetadataLogDir) {
		paths = append(paths, l.cfg.MetadataLogDir)
	}
	return paths
}

// Check runs the checks with which a node starts, without binding a port or locking or changing a
// directory. What is wrong with the limits, the security settings or the metadata is among the
// obstacles. The error means that the directories cannot be inspected.
func Check(t *task.T, h Host, cfg config.Config) (*quorum.Inspection, error) {
	h.Format = false
	n := New(h, cfg)
	l := &life{n: n, h: n.h, cfg: n.cfg}
	failures := []error{l.budgetDescriptors(t), l.loadSecurity(t)}
	in, err := l.inspect(t)
	for _, dir := range l.dirPaths() {
		err = cmp.Or(err, l.unreadable[dir]) // a node would start without it, but its contents are unchecked
	}
	if err != nil {
		return nil, errors.Join(append(failures, err)...)
	}
	if l.authn != nil {
		failures = append(failures, l.checkSecurity(t, in))
	}
	in.Obstacles = append(in.Obstacles, slices.DeleteFunc(failures, func(err error) bool { return err == nil })...)
	return in, nil
}

// check decides whether the node can use its directories. It only reads, so a refused directory
// stays exactly as it was.
func (l *life) check(t *task.T) error {
	in, err := l.inspect(t)
	if in == nil {
		return err
	}
	if err := l.checkSecurity(t, in); err != nil {
		return err
	}
	if err := in.Err(); err != nil {
		return l.unchanged(err)
	}
	l.storedTopics = slices.AppendSeq(in.Deleted, in.Image.Topics())
	return nil
}

// inspect reads the directories. It returns neither result if the node may format them.
func (l *life) inspect(t *task.T) (*quorum.Inspection, error) {
	paths := l.dirPaths()
	found, err := quorum.Load(t, l.h.Disk, l.cfg.NodeID, paths)
	if err != nil {
		return nil, err
	}
	if len(found.Missing) > 0 {
		return nil, l.mayFormat(t, paths, found.Missing)
	}
	for _, dir := range paths {
		if err := found.Unreadable[dir]; err != nil && (dir == l.cfg.MetadataLogDir || errors.Is(err, disk.ErrTooManyFiles)) {
			return nil, err
		}
	}
	l.unreadable = found.Unreadable
	in, err := quorum.Inspect(t, l.h.Disk, l.cfg.MetadataLogDir, l.quorumConfig())
	if err = withMetadataRemedy(err); err == nil {
		err = InspectTakeover(t, l.h.Disk, in, l.cfg.NodeID, nil)
	}
	if err == nil && len(in.Obstacles) == 0 {
		readable := slices.DeleteFunc(paths, func(dir string) bool { return l.unreadable[dir] != nil })
		err = in.CheckLogDirs(t, l.h.Disk, l.cfg.MetadataLogDir, readable, l.quorumConfig())
	}
	if err != nil {
		return nil, l.unchanged(err)
	}
	return in, nil
}

// withMetadataRemedy says what to do about a metadata log that is damaged or lacks files.
func withMetadataRemedy(err error) error {
	if !errors.Is(err, quorum.ErrLost) && !errors.Is(err, quorum.ErrSnapshot) && !errors.Is(err, storage.ErrCorrupt) {
		return err
	}
	return fmt.Errorf(`%w; put its files back, or move %s-0 out of the log directory, and the node fetches it from the other voters; if none has it, run "seedlog quorum recover" instead`,
		err, quorum.ClusterMetadata)
}

func (l *life) unchanged(cause error) error {
	return fmt.Errorf("log directory %s was not changed: %w", l.cfg.MetadataLogDir, cause)
}

// mayFormat returns ErrNotFormatted unless the node may format the directories that have no
// meta.properties: the host allows it, the node is alone, and all of its directories are empty.
func (l *life) mayFormat(t *task.T, paths, missing []string) error {
	if len(missing) < len(paths) || !l.h.Format || !l.cfg.Alone() {
		return fmt.Errorf(`%w: %s has no meta.properties; mount its disk, or run "seedlog storage format" if the node or the disk is new`, ErrNotFormatted, strings.Join(missing, ", "))
	}
	for _, dir := range paths {
		names, err := quorum.Contents(t, l.h.Disk, dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			nested := func(p string) bool { return strings.HasPrefix(path.Clean(p)+"/", path.Join(dir, name)+"/") }
			if !slices.ContainsFunc(paths, nested) {
				return fmt.Errorf(`%w: %s has no meta.properties and contains %q; use an empty directory, or run "seedlog storage format"`, ErrNotFormatted, dir, name)
			}
		}
	}
	return nil
}

// catalog implements storage.Catalog.
type catalog struct {
	byID       map[meta.UUID]*meta.Topic
	partitions map[string]int // the most that a topic of the name had
}

// newCatalog lists the topics of the image and those that the node knew before its start.
func newCatalog(stored []*meta.Topic, image *meta.Image) catalog {
	c := catalog{map[meta.UUID]*meta.Topic{}, map[string]int{}}
	for _, topic := range slices.AppendSeq(slices.Clip(stored), image.Topics()) {
		c.byID[topic.ID] = topic
		c.partitions[topic.Name] = max(c.partitions[topic.Name], len(topic.Partitions))
	}
	return c
}

func (c catalog) HasName(topic string, partition int32) bool {
	return int(partition) < c.partitions[topic]
}

// Replicated tells recovery that another replica can repair the partition.
func (c catalog) Replicated(id [16]byte, partition int32) bool {
	p := c.byID[id].Partition(partition)
	return p != nil && len(p.Replicas) > 1
}

func (c catalog) Contradicts(id [16]byte, topic string, partition int32) bool {
	known := c.byID[id]
	return known != nil && (known.Name != topic || !c.HasName(topic, partition))
}
