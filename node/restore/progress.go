package restore

// This file records how far a node has written its logs, so that an interrupted restore continues from there.

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/internal/remote/bucket"
	"seedlog/node/internal/remote/rebuild"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
)

const (
	// progressFile is in the first log directory. It holds a savedProgress, encoded like the cluster's objects.
	progressFile = "restore-progress"
	// saveEvery is the shortest time between two writes of progressFile.
	saveEvery = time.Second
)

type savedProgress struct {
	RestoreID string `json:"restoreId"`
	// Logs has the name of a log as its key.
	Logs map[string]logProgress `json:"logs"`
}

// logProgress says that a log durably holds its first Extents extents.
type logProgress struct {
	Extents int           `json:"extents"`
	Writer  rebuild.State `json:"writer"`
}

// progress tracks the logs of one node. Several tasks may use it, each for other logs.
type progress struct {
	disk            disk.Disk
	path, restoreID string
	logs            []*storage.Log

	mu      task.Mutex
	reached []logProgress
	// damaged marks the logs whose progress no longer advances, so that the next attempt reads the damaged
	// extent again. An operator may have put its object back.
	damaged []bool
	changed bool
}

func newProgress(t *task.T, spec *Spec, restoreID string, logs int) *progress {
	p := &progress{
		disk: spec.Disk, path: path.Join(spec.Format.LogDirs[0], progressFile), restoreID: restoreID,
		logs: make([]*storage.Log, logs), reached: make([]logProgress, logs), damaged: make([]bool, logs), changed: true,
	}
	p.mu.Init(t.Runtime(), "restore.progress")
	return p
}

// load returns what an earlier attempt of this restore has saved. A damaged file only costs downloads.
func (p *progress) load(t *task.T) (map[string]logProgress, error) {
	text, err := readFile(t, p.disk, p.path)
	var saved savedProgress
	if err != nil || bucket.Decode([]byte(text), &saved) != nil || saved.RestoreID != p.restoreID {
		return nil, err
	}
	return saved.Logs, nil
}

// advance notes that w has written the given number of extents. intact is false if the last one could not be read.
func (p *progress) advance(log, extents int, w *rebuild.Writer, intact bool) {
	state := w.State()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.damaged[log] = p.damaged[log] || !intact; !p.damaged[log] {
		p.reached[log], p.changed = logProgress{extents, state}, true
	}
}

// extents returns how many extents a log holds.
func (p *progress) extents(log int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reached[log].Extents
}

// save syncs the logs, and then writes progressFile. Only one task at a time may call it.
func (p *progress) save(t *task.T) error {
	saved := savedProgress{p.restoreID, map[string]logProgress{}}
	p.mu.Lock()
	reached, changed := slices.Clone(p.reached), p.changed
	p.changed = false
	p.mu.Unlock()
	if !changed {
		return nil
	}
	for i, log := range p.logs {
		saved.Logs[log.Name()] = reached[i]
	}
	if err := each(t, len(p.logs), func(t *task.T, i int) error { return p.logs[i].SyncTo(t, reached[i].Writer.LogEnd) }); err != nil {
		return err
	}
	if err := checkpoint.Replace(t, p.disk, p.path, bucket.Encode(saved)); err != nil {
		return fmt.Errorf("saving the progress: %w", err)
	}
	return nil
}

// saveDuring saves the progress before, during and after fn, even if fn fails. The first save withdraws what an
// earlier attempt has recorded for the logs that begin anew.
func (p *progress) saveDuring(t *task.T, fn func() error) error {
	saveErr := p.save(t)
	if saveErr != nil {
		return saveErr
	}
	var done task.Event
	done.Init(t.Runtime(), "restore.written")
	saver := t.Group().Sub("restore progress")
	defer saver.Stop()
	saver.Go("restore progress", func(t *task.T) {
		least := task.Knob(t.Runtime(), "restore-save-progress", time.Millisecond, saveEvery)
		for pause := least; saveErr == nil && !done.IsSet() && !t.Stopping(); {
			done.Wait(t, t.Now().Add(pause))
			began := t.Now()
			saveErr = p.save(t)
			pause = max(least, 10*t.Now().Sub(began)) // syncing many logs is slow
		}
	})
	err := fn()
	done.Set()
	if saver.Wait(t); saveErr == nil {
		saveErr = p.save(t)
	}
	return errors.Join(err, saveErr)
}
