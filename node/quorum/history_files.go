package quorum

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum/internal/lineage"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
)

const (
	// historyFile holds a lineage.History. Every log directory has one, so that it outlives the metadata log.
	historyFile = "metadata-history"
	// historyRetry is the pause after a failed write.
	historyRetry = 10 * time.Second
)

// historyFiles writes the history to the log directories. Each has a task, so that a slow disk delays no other.
type historyFiles struct {
	dirs  []historyDir // the first is the metadata log's
	known *task.Published[lineage.History]
	emit  func(event.Event)

	wanted  task.Int64 // the files should reach this offset
	tried   task.Int64 // the first has reached it, or failed to
	due     task.Signal
	written task.Signal
}

type historyDir struct {
	disk disk.Disk
	path string
	data *storage.Dir // nil for the metadata log's
}

func (d historyDir) offline() bool { return d.data != nil && d.data.Err() != nil }

func (f *historyFiles) init(h *Host) {
	f.dirs, f.known, f.emit = []historyDir{{disk: h.env.Disk, path: parentOf(h.path)}}, &h.history.known, h.emit
	f.known.Init(h.env.RT, &lineage.History{})
	if h.env.DataDirs != nil {
		for _, d := range h.env.DataDirs() {
			f.dirs = append(f.dirs, historyDir{d.Disk(), d.Path(), d})
		}
	}
	f.due.Init(h.env.RT, "quorum.history.due")
	f.written.Init(h.env.RT, "quorum.history.written")
}

// readOnlyHistory returns the files of a node that does not run.
func readOnlyHistory(d disk.Disk, metadataLogDir string, logDirs []string) *historyFiles {
	f := &historyFiles{dirs: []historyDir{{disk: d, path: metadataLogDir}}, emit: func(event.Event) {}}
	for _, dir := range logDirs {
		if dir != metadataLogDir {
			f.dirs = append(f.dirs, historyDir{disk: d, path: dir})
		}
	}
	return f
}

// read merges the files. Kafka and earlier releases write none, so a missing one says nothing.
func (f *historyFiles) read(t *task.T) (all lineage.History, err error) {
	for i, dir := range f.dirs {
		if dir.offline() {
			continue
		}
		one, err := dir.read(t)
		switch {
		case err == nil, errors.Is(err, disk.ErrNotExist):
		case i > 0, errors.Is(err, lineage.ErrDamaged): // a broker starts with a failing data directory
			f.emit(historyFailed{dir.path, err})
		default:
			return all, err
		}
		var ok bool
		if all, ok = all.Merge(one); !ok {
			return all, fmt.Errorf("%w: %s/%s describes other metadata than this node's other log directories, although the cluster.id is the same; mount the right disk, or replace it with an empty one",
				ErrForeign, dir.path, historyFile)
		}
	}
	return all, nil
}

func (d historyDir) read(t *task.T) (lineage.History, error) {
	path := d.path + "/" + historyFile
	if info, err := d.disk.Stat(t, path); err != nil {
		return lineage.History{}, err
	} else if info.Size > lineage.MaxBytes {
		return lineage.History{}, lineage.ErrDamaged
	}
	b, err := readFile(t, d.disk, path)
	if err != nil {
		return lineage.History{}, err
	}
	return lineage.Decode(b)
}

// request has the files brought up to an offset that the history has reached. Only the raft task calls it.
func (f *historyFiles) request(end int64) {
	if end > f.wanted.Load() {
		f.wanted.Store(end)
		f.due.Raise()
	}
}

// awaitTopics waits until the first file covers the topics that a delta creates, or cannot be written. A replica
// must not be older than the knowledge that its topic is committed.
func (f *historyFiles) awaitTopics(t *task.T, d *meta.Delta) {
	if !slices.ContainsFunc(d.Topics, func(c meta.TopicDelta) bool { return c.Old == nil }) {
		return
	}
	for {
		seen := f.written.Generation()
		if f.tried.Load() > d.To.Offset || f.written.Wait(t, seen, clock.Never) == task.Stopping {
			return
		}
	}
}

func (f *historyFiles) start(t *task.T) {
	for _, dir := range f.dirs {
		t.Go("metadata-history", func(t *task.T) { f.keep(t, dir) })
	}
}

// keep writes one directory's file whenever that is requested, until t's group stops.
func (f *historyFiles) keep(t *task.T, dir historyDir) {
	stored, failing := int64(0), false
	for !dir.offline() {
		seen, retry, last := f.due.Generation(), clock.Never, t.Stopping()
		if f.wanted.Load() > stored {
			known := f.known.Load()
			err := checkpoint.Replace(t, dir.disk, dir.path+"/"+historyFile, known.Encode())
			if err == nil {
				stored = known.Last().To
			} else if retry = t.Now().Add(historyRetry); !failing {
				f.emit(historyFailed{dir.path, err})
			}
			if failing = err != nil; dir.data == nil {
				f.tried.Store(known.Last().To)
				f.written.Raise()
			}
		}
		if last {
			return
		}
		f.due.Wait(t, seen, retry)
	}
}

// historyFailed: a directory's history file could not be read or written.
type historyFailed struct {
	dir string
	err error
}

func (historyFailed) Name() string       { return "metadata-history-failed" }
func (historyFailed) Level() event.Level { return event.Warn }

func (e historyFailed) Fields(f *event.Fields) {
	f.Str("dir", e.dir)
	f.Err(e.err)
}
