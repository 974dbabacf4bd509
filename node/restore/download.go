package restore

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/catalog"
	"seedlog/node/internal/remote/rebuild"
	"seedlog/node/internal/remote/records"
	"seedlog/node/internal/remote/remotelog"
	"seedlog/node/internal/remote/salvage"
	"seedlog/node/internal/remote/tiering"
)

// downloader reads and verifies extents with several requests at a time. It marks an extent as stale if it cannot be
// read.
type downloader struct {
	store    objstore.Store
	contents *catalog.Catalog
	// logs holds the extents of each log, and writers the log's writer. writers is nil if nothing is to be written.
	logs     [][]catalog.Extent
	writers  []*rebuild.Writer
	progress func(done, total int64)

	// written counts, for each log, the extents that have been passed to its writer.
	written []task.Int64
	failed  task.Int64
	changed task.Signal // raised after written or failed has changed
}

func (d *downloader) run(t *task.T) error {
	downloads, total := rebuild.Schedule(d.logs), int64(0)
	for _, x := range downloads {
		total += x.Bytes
	}
	d.written = make([]task.Int64, len(d.logs))
	d.changed.Init(t.Runtime(), "restore.downloader")
	buffers := task.NewQueue[[]byte](t.Runtime(), "restore.buffers", parallelism)
	var done task.Int64
	// The function each starts the downloads in order, so the oldest running one never waits for another.
	return each(t, len(downloads), func(t *task.T, i int) error {
		x := &downloads[i]
		buf, _ := buffers.TryPop()
		buf = slices.Grow(buf[:0], int(x.Bytes))[:x.Bytes]
		defer buffers.TryPush(buf)
		defer d.changed.Raise()
		parts, err := d.fetch(t, x, buf)
		if err == nil && d.writers != nil {
			err = d.write(t, x, parts)
		}
		if err != nil {
			d.failed.Store(1)
			return final{err}
		}
		if d.progress != nil {
			d.progress(done.Add(x.Bytes), total)
		}
		return nil
	})
}

// fetch reads a download into buf, and returns the bytes of each of its items.
func (d *downloader) fetch(t *task.T, x *rebuild.Download, buf []byte) ([][]byte, error) {
	parts := make([][]byte, len(x.Items))
	extent := func(i int) *catalog.Extent { return &d.logs[x.Items[i].Log][x.Items[i].Extent] }
	var err error
	if key := packKey(d.contents, x.Pack); key != "" && !extent(0).Stale {
		err = salvage.Read(t, d.store, key, func() error {
			n, err := tiering.ReadRange(t, d.store, key, x.Pos, buf)
			if err != nil {
				return err
			}
			for i := range parts {
				e := extent(i)
				from := int(int64(e.Pos) - x.Pos)
				if to := from + int(e.Bytes); parts[i] == nil && to <= n && catalog.UpdateCRC(0, buf[from:to]) == e.CRC {
					parts[i] = buf[from:to]
				} else if parts[i] == nil {
					err = fmt.Errorf("%s: %w", key, remotelog.ErrDamaged)
				}
			}
			if err != nil {
				buf = make([]byte, len(buf)) // the next attempt must not overwrite the intact parts
			}
			return err
		})
	}
	if err != nil && !unreadable(err) {
		return nil, err
	}
	for i := range parts {
		if e := extent(i); parts[i] == nil && e.Bytes > 0 {
			e.Stale = true
		}
	}
	return parts, nil
}

// write passes each item of a download to its writer, after the earlier extents of the same log.
func (d *downloader) write(t *task.T, x *rebuild.Download, parts [][]byte) (err error) {
	for i, it := range x.Items {
		for seen := d.changed.Generation(); d.written[it.Log].Load() < int64(it.Extent); seen = d.changed.Generation() {
			if d.failed.Load() != 0 {
				return nil // the download that failed returns the error
			} else if d.changed.Wait(t, seen, clock.Never) != task.Woken {
				return objstore.ErrTimeout
			}
		}
		if e := d.logs[it.Log][it.Extent]; e.Stale {
			err = d.writers[it.Log].Skip(t, e)
		} else {
			err = d.writers[it.Log].Append(t, e, parts[i])
		}
		if err != nil {
			return err
		}
		d.written[it.Log].Add(1)
	}
	return nil
}

// packKey returns the key of a pack, or "" if the catalog has no pack with that ID.
func packKey(c *catalog.Catalog, id int64) string {
	if i, ok := c.PackIndex(id); ok {
		return c.Packs[i].Name.Key()
	}
	return ""
}

// verify reads all extents of contents, and marks the unreadable ones as stale. If the whole backup is being checked,
// verify also reads the deleted records and the earlier catalogs, and returns the keys of those that are unreadable.
func (b *recordBackup) verify(t *task.T, spec *Spec, s objstore.Store, contents *catalog.Catalog) (keys []string, err error) {
	d := downloader{store: s, contents: contents, progress: spec.Progress}
	for _, p := range contents.Partitions {
		d.logs = append(d.logs, p.Extents)
	}
	if len(spec.Topics) > 0 || spec.AtMs != 0 {
		return nil, d.run(t)
	}
	restored := len(d.logs)
	for entry, p := range b.Partitions {
		var kept []catalog.Extent
		for _, x := range p.Deleted {
			kept = append(kept, x.Extent)
		}
		if !entry.Current() {
			// A stale extent of such an entry was unreadable before, and no broker can upload it again.
			kept = slices.DeleteFunc(append(kept, p.Extents...), func(e catalog.Extent) bool { return e.Stale })
		}
		for i := range kept {
			kept[i].Stale = b.missing[kept[i].Pack]
		}
		d.logs = append(d.logs, kept)
	}
	if err := d.run(t); err != nil {
		return nil, err
	}
	for _, extents := range d.logs[restored:] {
		keys = appendStaleKeys(keys, contents, extents)
	}
	if keys, err = stillNeeded(t, s, keys); err != nil {
		return nil, err
	}
	for _, name := range b.found.Copies {
		err := withRetries(t, func() error { _, _, err := records.ReadCatalog(t, s, name.Key()); return err })
		if errors.Is(err, catalog.ErrDamaged) || errors.Is(err, objstore.ErrDenied) {
			keys = append(keys, name.Key())
		} else if err != nil && !errors.Is(err, objstore.ErrNotExist) { // a running cluster deletes old catalogs
			return nil, err
		}
	}
	return keys, nil
}

// stillNeeded returns those of the given packs in which the newest catalog has extents. A running cluster deletes
// the others, so their absence is no damage.
func stillNeeded(t *task.T, s objstore.Store, keys []string) ([]string, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	var found records.Catalogs
	if err := withRetries(t, func() (err error) { found, err = records.ReadCatalogs(t, s); return err }); err != nil || found.Newest == nil {
		return keys, err
	}
	needed := map[string]bool{}
	for _, p := range found.Newest.Partitions {
		for _, e := range p.Extents {
			needed[packKey(found.Newest, e.Pack)] = true
		}
		for _, e := range p.Deleted {
			needed[packKey(found.Newest, e.Pack)] = true
		}
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !needed[key] }), nil
}

// appendStaleKeys appends the keys of the packs of the stale extents.
func appendStaleKeys(keys []string, c *catalog.Catalog, extents []catalog.Extent) []string {
	for _, e := range extents {
		if e.Stale && e.Pack != 0 {
			keys = append(keys, packKey(c, e.Pack))
		}
	}
	return keys
}
