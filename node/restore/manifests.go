package restore

import (
	"errors"
	"fmt"
	"time"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/remotelog"
	"seedlog/node/internal/remote/salvage"
)

const (
	manifestTimeout = 30 * time.Second
	// verifiedBytes is the size up to which a restore reads and checks all tiered records. Above that size it checks
	// that each object exists and has the right size.
	verifiedBytes = 1 << 30
)

// remoteLogs are the partitions' objects in the store.
type remoteLogs struct {
	store     objstore.Store
	locations []remotelog.Location
	objects   map[remotelog.Location][]objstore.Info
}

func listRemoteLogs(t *task.T, store objstore.Store) (*remoteLogs, error) {
	all, err := listObjects(t, store, remotelog.Root)
	r := &remoteLogs{store: store, objects: map[remotelog.Location][]objstore.Info{}}
	for _, info := range all {
		if o, ok := remotelog.ParseKey(info.Key); ok {
			if r.objects[o.Location] == nil {
				r.locations = append(r.locations, o.Location)
			}
			r.objects[o.Location] = append(r.objects[o.Location], info)
		}
	}
	return r, err
}

// newestWrite returns the ID with the highest sequence number among id and the keys of a location.
func (r *remoteLogs) newestWrite(at remotelog.Location, id remotelog.ID) remotelog.ID {
	for _, info := range r.objects[at] {
		if o, _ := remotelog.ParseKey(info.Key); o.ID.Sequence > id.Sequence {
			id = o.ID
		}
	}
	return id
}

// survey returns a manifest without pages for each location. Its ID is that of the location's newest write. If the
// stored manifest cannot be read, only the ID and the location are set.
func (r *remoteLogs) survey(t *task.T) ([]remotelog.Manifest, error) {
	manifests := make([]remotelog.Manifest, len(r.locations))
	return manifests, each(t, len(manifests), func(t *task.T, i int) error {
		m, _, err := salvage.ReadManifest(t, r.store, r.locations[i])
		m.ID = r.newestWrite(m.Location, m.ID)
		if manifests[i] = m; err == nil || errors.Is(err, salvage.ErrUnreadable) {
			return nil
		}
		return fmt.Errorf("%s: %w", m.Location.ManifestKey(), err)
	})
}

// bytes returns the size of the partitions' objects.
func (r *remoteLogs) bytes(partitions []*partition) (n int64) {
	for _, p := range partitions {
		for _, info := range r.objects[p.location()] {
			n += info.Size
		}
	}
	return n
}

// recover gives p a manifest that lists all of its readable segments. Unless how.DryRun is set, recover also stores
// that manifest, after which no in-flight write of the old cluster can succeed.
func (r *remoteLogs) recover(t *task.T, p *partition, how salvage.Spec) error {
	at := p.location()
	how.Store, how.At, how.Objects = r.store, at, r.objects[at]
	how.ID.Cluster, how.ID.MetadataOffset = p.manifest.ID.Cluster, p.manifest.ID.MetadataOffset
	result, err := salvage.Rebuild(t, how)
	if p.unreadable = errors.Is(err, salvage.ErrUnreadable); p.unreadable {
		p.notes = []string{fmt.Sprintf("The partition is left as it is, and may have no leader until the store serves its objects: %v.", err)}
		return nil
	} else if err != nil {
		return err
	}
	result.Manifest.TopicName = p.topic.name
	if p.manifest, p.lost, p.notes = result.Manifest, result.Lost, result.Notes; how.DryRun {
		return nil
	}
	_, err = r.store.Put(t, at.ManifestKey(), objstore.Bytes(p.manifest.Encode()), objstore.IfVersion(result.Version), t.Now().Add(manifestTimeout))
	return err
}

// recoverLogs calls remoteLogs.recover for each tiered partition.
func (c *cluster) recoverLogs(t *task.T, spec *Spec, logs *remoteLogs, dryRun bool) error {
	tiered := c.tieredPartitions()
	how := salvage.Spec{ID: remotelog.ID{Attempt: spec.Rand.Uint64()}, DryRun: dryRun, Verify: spec.Verify || logs.bytes(tiered) <= verifiedBytes}
	if !how.Verify {
		c.warnf("The tiered records exceed %d GiB, so the sizes of their objects are checked but not the checksums.", verifiedBytes>>30)
	}
	return each(t, len(tiered), func(t *task.T, i int) error { return logs.recover(t, tiered[i], how) })
}
