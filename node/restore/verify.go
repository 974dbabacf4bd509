package restore

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/catalog"
	"seedlog/node/internal/remote/records"
)

// verify reads all extents of contents, and marks the unreadable ones as stale. If the whole backup is being checked,
// verify also reads the deleted records and the earlier catalogs, and returns the keys of those that are unreadable.
// Without Spec.Verify, it reads only the packs whose size is wrong.
func (b *recordBackup) verify(t *task.T, spec *Spec, s objstore.Store, contents *catalog.Catalog) (keys []string, err error) {
	d := downloader{store: s, contents: contents, progress: spec.Progress}
	if !spec.Verify {
		d.only, d.progress = b.resized, nil
	}
	for _, p := range contents.Partitions {
		d.logs = append(d.logs, p.Extents)
	}
	whole := spec.Verify && len(spec.Topics) == 0 && spec.AtMs == 0
	for entry, p := range b.Partitions {
		if !whole {
			break
		}
		var kept []catalog.Extent
		for _, x := range p.Deleted {
			kept = append(kept, x.Extent)
		}
		if !entry.Current() {
			// Also check the extents of deleted or lost topics, but skip the stale ones. Those were already known to be
			// unreadable, and no broker can upload them again.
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
	restored := 0
	var lost []string
	for _, p := range contents.Partitions {
		p.Extents = d.result(restored)
		lost = appendStaleKeys(lost, contents, p.Extents)
		restored++
	}
	if !whole {
		return nil, nil
	}
	for _, extents := range d.logs[restored:] {
		keys = appendStaleKeys(keys, contents, extents)
	}
	expired, err := expiredPacks(t, s, append(lost, keys...))
	if err != nil {
		return nil, err
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return expired[key] })
	for _, p := range contents.Partitions {
		for i := range p.Extents {
			if e := &p.Extents[i]; e.Stale && e.Pack != 0 && expired[packKey(contents, e.Pack)] {
				e.Stale = false
			}
		}
	}
	for _, name := range b.found.Copies {
		err := withRetries(t, func() error { _, _, err := records.ReadCatalog(t, s, name.Key()); return err })
		if errors.Is(err, catalog.ErrDamaged) {
			keys = append(keys, name.Key())
		} else if err != nil && !errors.Is(err, objstore.ErrNotExist) { // a running cluster deletes old catalogs
			return nil, err
		}
	}
	return keys, nil
}

// expiredPacks returns those of the given packs in which the newest catalog has no extents. A running cluster deletes
// them, so their absence is no damage.
func expiredPacks(t *task.T, s objstore.Store, keys []string) (map[string]bool, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	var found records.Catalogs
	if err := withRetries(t, func() (err error) { found, err = records.ReadCatalogs(t, s); return err }); err != nil || found.Newest == nil {
		return nil, err
	}
	expired := map[string]bool{}
	for _, key := range keys {
		expired[key] = true
	}
	for _, p := range found.Newest.Partitions {
		for _, e := range p.Extents {
			delete(expired, packKey(found.Newest, e.Pack))
		}
		for _, e := range p.Deleted {
			delete(expired, packKey(found.Newest, e.Pack))
		}
	}
	return expired, nil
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
