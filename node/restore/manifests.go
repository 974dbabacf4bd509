package restore

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/bucket"
	"seedlog/node/internal/remote/remotelog"
)

const (
	manifestMaxBytes = 64 << 20
	manifestTimeout  = 30 * time.Second
)

// remoteLogs are the partitions' objects in the store.
type remoteLogs struct {
	store objstore.Store
	keys  []string // sorted
}

func (r *remoteLogs) listed(key string) bool {
	_, ok := slices.BinarySearch(r.keys, key)
	return ok
}

// locations returns the location of each partition that has a manifest in the store.
func (r *remoteLogs) locations() (list []remotelog.Location) {
	for _, key := range r.keys {
		if o, ok := remotelog.ParseKey(key); ok && o.Kind == remotelog.ManifestObject {
			list = append(list, o.Location)
		}
	}
	return list
}

// read returns a partition's manifest and its object version, or the zero Manifest if there is none.
func (r *remoteLogs) read(t *task.T, at remotelog.Location) (m remotelog.Manifest, version objstore.Version, err error) {
	get := func(key string) ([]byte, objstore.Info, error) {
		data, info, err := objstore.ReadAll(t, r.store, key, manifestMaxBytes, t.Now().Add(manifestTimeout))
		if errors.Is(err, objstore.ErrNotExist) && r.listed(key) {
			err = fmt.Errorf("%s: %w", key, errVanished)
		}
		return data, info, err
	}
	data, info, err := get(at.ManifestKey())
	if errors.Is(err, objstore.ErrNotExist) {
		return m, "", nil
	} else if err != nil {
		return m, "", err
	}
	if m, err = remotelog.DecodeManifest(data, at); err != nil {
		return m, "", fmt.Errorf("%s: %w", at.ManifestKey(), err)
	}
	err = m.AddPages(new(remotelog.Manifest), func(key string) ([]byte, error) {
		data, _, err := get(key)
		return data, err
	})
	return m, info.Version, err
}

// fence rewrites or creates a manifest, so that no in-flight write of the old cluster can replace it. It
// returns the manifest as the old cluster left it.
func (r *remoteLogs) fence(t *task.T, at remotelog.Location, topic string, attempt uint64) (remotelog.Manifest, error) {
	old, version, err := r.read(t, at)
	if err != nil {
		return old, err
	}
	m := old
	m.Location, m.TopicName, m.ID.Sequence, m.ID.Attempt = at, topic, m.ID.Sequence+1, attempt
	_, err = r.store.Put(t, at.ManifestKey(), objstore.Bytes(m.Encode()), objstore.IfVersion(version), t.Now().Add(manifestTimeout))
	return old, err
}

// missing returns the entries of m whose segment or index object is not in the store.
func (r *remoteLogs) missing(t *task.T, m *remotelog.Manifest) (entries []remotelog.Entry, err error) {
	for _, e := range m.Entries {
		for _, kind := range []remotelog.Kind{remotelog.SegmentObject, remotelog.IndexObject} {
			key := m.Location.Key(kind, e.Base, e.ID)
			if r.listed(key) {
				continue
			}
			// Check the object directly, because the old cluster may have written it after the listing.
			if _, _, err := r.store.Get(t, key, 0, nil, t.Now().Add(bucket.RequestTimeout)); errors.Is(err, objstore.ErrNotExist) {
				entries = append(entries, e)
				break
			} else if err != nil {
				return nil, err
			}
		}
	}
	return entries, nil
}
