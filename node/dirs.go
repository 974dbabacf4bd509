package node

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/replica"
	"seedlog/storage"
)

// openDir is a log directory with its identity.
type openDir struct {
	*storage.Dir
	id       meta.UUID
	metadata bool // holds the metadata log
	data     bool // holds partitions: it is one of log.dirs, and the node is a broker
	lost     bool // offline since the start, before its logs and perhaps its id were read
}

// lose has the node start without the directory.
func (d *openDir) lose(err error) {
	d.lost = true
	d.Fail(err)
}

// open locks the directories. One that the disk does not let be opened is lost, unless it is
// the metadata log's; one that another process has locked is a mistake.
func (l *life) open(t *task.T) error {
	env := storage.Env{RT: l.h.RT, Disk: l.h.Disk, Events: observer{l.h.Events}}
	for _, path := range l.dirPaths() {
		metadata := path == l.cfg.MetadataLogDir
		cfg := storage.DirConfig{BallastBytes: ballastBytes, ReserveBytes: reserveBytes, DescriptorLimit: l.descriptors.perDir, ColdReadPercent: l.cfg.ColdReadPercent}
		cfg.SyncBytes, cfg.SyncMs = l.cfg.BackgroundSyncBytes, l.cfg.BackgroundSyncMs
		env.Rand = l.h.Rand("storage " + path)
		var d *storage.Dir
		err := l.unreadable[path]
		if err == nil {
			d, err = storage.OpenDir(t, env, path, cfg)
		}
		lost := err != nil && !metadata && !errors.Is(err, disk.ErrLocked)
		if lost {
			d = storage.LostDir(env, path, err)
		} else if err != nil {
			return fmt.Errorf("log directory %s: %w", path, err)
		}
		l.dirs = append(l.dirs, &openDir{Dir: d, metadata: metadata, data: l.cfg.IsBroker && slices.Contains(l.cfg.LogDirs, path), lost: lost})
	}
	return nil
}

const (
	// ballastBytes is the space that a directory holds in case another process fills the disk.
	ballastBytes = 16 << 20
	// reserveBytes is the free space that producers cannot use.
	reserveBytes = 64 << 20
)

// metadataDir is the directory of the metadata log.
func (l *life) metadataDir() *openDir {
	return l.dirs[slices.IndexFunc(l.dirs, func(d *openDir) bool { return d.metadata })]
}

// identify reads the directories' meta.properties, or formats them all if none has one, the
// host allows it and the node is alone. A directory whose file cannot be read is lost, as in
// Kafka; one that has none, a damaged one or somebody else's is a mistake to be put right.
func (l *life) identify(t *task.T) error {
	paths := l.dirPaths()
	found, err := quorum.Load(t, l.metadataDir().Disk(), l.cfg.NodeID, paths)
	if err != nil {
		return err
	}
	ids := found.IDs
	if len(found.Missing) > 0 {
		if err := l.mayFormat(t, paths, found.Missing); err != nil {
			return err
		}
		if ids, err = l.format(t, paths); err != nil {
			return err
		}
	}
	for _, d := range l.dirs {
		id := ids[d.Path()]
		d.id = id.DirectoryID
		if d.metadata {
			l.identity = id
		}
	}
	return l.loseDirs(found.Unreadable)
}

// loseDirs takes the directories that cannot be read offline. Without the metadata's, or
// without any for data, there is no node.
func (l *life) loseDirs(unreadable map[string]error) error {
	var lost error
	online := 0
	for _, d := range l.dirs {
		err := unreadable[d.Path()]
		if err != nil && d.metadata {
			return err
		}
		if err != nil {
			d.lose(err)
		}
		switch {
		case d.lost:
			lost = d.Err()
		case d.data:
			online++
		}
	}
	if l.cfg.IsBroker && online == 0 {
		return fmt.Errorf("no log directory can be read: %w", lost)
	}
	return nil
}

func (l *life) format(t *task.T, paths []string) (map[string]quorum.Identity, error) {
	adv := l.advertised(l.cfg.AdvertisedBrokers())
	spec := quorum.FormatSpec{
		LogDirs: paths, MetadataLogDir: l.cfg.MetadataLogDir, NodeID: l.cfg.NodeID,
		Entropy: l.h.Entropy, UnixMilli: t.UnixMilli(),
		ControllerListener: adv[0].Name, Host: adv[0].Host, Port: uint16(adv[0].Port),
	}
	l.n.event("formatting", int64(len(paths)), l.cfg.MetadataLogDir)
	return quorum.Format(t, l.metadataDir().Disk(), spec)
}

// openMetadata opens the metadata log. The logs of the directories are recovered later,
// under the settings that it holds for their topics.
func (l *life) openMetadata(t *task.T) error {
	for _, d := range l.dirs {
		if !d.metadata {
			continue
		}
		log, err := d.Open(t, quorum.ClusterMetadata, quorum.ClusterMetadataID(), 0, metadataLogConfig(l.cfg.MetadataLog()))
		if err != nil {
			return withMetadataRemedy(fmt.Errorf("metadata log in %s: %w", d.Path(), err))
		}
		env := quorum.Env{
			RT: l.h.RT, Disk: d.Disk(), Net: l.h.Net, Rand: l.h.Rand("quorum"), Events: l.h.Events, LeaderMoved: l.leaderMoved,
			Credentials: l.authn.ToControllers(),
			TagFetch:    l.n.reports.Send,
			DataDirs:    func() []*storage.Dir { return dataOnly(l.dirs) },
			DiskFull:    d.Full,
			DiskCalls:   &l.diskCalls,
			HeldBack:    func() bool { return l.cfg.IsBroker && !l.hosted.IsSet() },
		}
		l.quorum, err = quorum.Open(t, env, l.quorumConfig(), log, d.Path()+"/"+log.Name())
		if err != nil {
			return withMetadataRemedy(err)
		}
	}
	return nil
}

// dataOnly returns the directories that hold partitions and not the metadata log.
func dataOnly(dirs []*openDir) (out []*storage.Dir) {
	for _, d := range dirs {
		if d.data && !d.metadata {
			out = append(out, d.Dir)
		}
	}
	return out
}

// recoverLogs recovers the logs of all directories at once, when the first metadata is
// there: a log that is rebuilt under other settings than its own would not be the same.
func (l *life) recoverLogs(t *task.T, d *meta.Delta) {
	if d.From.Offset >= 0 {
		return
	}
	group := task.NewGroup(l.h.RT, "loading")
	failures := make([]error, len(l.dirs))
	for i, dir := range l.dirs {
		if dir.data && !dir.lost {
			group.Go("load "+dir.Path(), func(t *task.T) { failures[i] = l.loadDir(t, dir, d.To) })
		}
	}
	group.Wait(t)
	l.storedTopics = nil
	if err := l.lostDirs(failures); err != nil {
		l.n.fail(err)
		return
	}
	l.replicas.Adopt(quorum.ClusterMetadata)
	l.replicas.Start()
}

// lostDirs judges directories that failed while they were loaded, by position: without the
// metadata's, or without any for data, there is no node; else the others go on.
func (l *life) lostDirs(failures []error) error {
	online := 0
	for i, d := range l.dirs {
		switch {
		case failures[i] != nil && d.metadata:
			return failures[i]
		case failures[i] != nil:
			l.h.Events.Emit(event.PartitionFailed{Topic: d.Path(), Partition: -1, Err: failures[i]})
		case d.data && !d.lost:
			online++
		}
	}
	if online == 0 {
		return errors.Join(failures...)
	}
	return nil
}

func (l *life) loadDir(t *task.T, d *openDir, image *meta.Image) error {
	cfg := l.settings.Load()
	d.SetRecoveryThreads(cfg.NumRecoveryThreads)
	d.SetCatalog(newCatalog(l.storedTopics, image))
	defer d.SetCatalog(nil) // it holds old metadata
	logs, err := d.Load(t, func(topic string, _ [16]byte) storage.Config {
		settings := cfg.Topic(image.Config(meta.TopicResource, topic).Map())
		return replica.LogConfig(cfg, &settings)
	}, func(p storage.Progress) {
		l.h.Events.Emit(event.Loading{Dir: d.Path(), LogsDone: p.LogsDone, Logs: p.LogsTotal, SegmentsDone: p.SegmentsDone, Segments: p.SegmentsTotal})
	})
	if err != nil {
		return err
	}
	l.n.event("loaded", int64(len(logs)), d.Path())
	return nil
}

// metadataLogConfig is what Kafka gives the metadata log.
func metadataLogConfig(c config.MetadataLog) storage.Config {
	return storage.Config{
		SegmentBytes: int32(c.SegmentBytes), MaxMessageBytes: 8 << 20,
		SegmentMs: c.SegmentMs, RetentionMs: -1, RetentionBytes: -1,
	}
}
