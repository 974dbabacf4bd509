package restore

import (
	"errors"
	"fmt"
	"strings"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/bucket"
)

// readOnly returns a store that refuses writes and deletions.
func readOnly(s objstore.Store) objstore.Store {
	return bucket.Fenced{Store: s, Allow: func(_ *task.T, changes bool, _ clock.Instant) error {
		if changes {
			return errors.New("the source of a restore is read-only")
		}
		return nil
	}}
}

// claimEmpty is takeOver for a restore into another prefix. It makes the new cluster the owner of spec.Objects,
// which must be empty unless another node of this restore has claimed it.
func claimEmpty(t *task.T, spec *Spec) (owner bucket.Owner, err error) {
	source, err := sourceOwner(t, spec.Source, spec.From)
	switch id := spec.Format.ClusterID; {
	case err != nil:
		return owner, final{fmt.Errorf("the source: %w", err)}
	case spec.From != "" && spec.From != source.ClusterID:
		return owner, fmt.Errorf("the source belongs to cluster %q, not %q", source.ClusterID, spec.From)
	case id == source.ClusterID:
		return owner, fmt.Errorf("%q is the ID of the old cluster: the restored cluster needs a new one", id)
	}
	spec.From = source.ClusterID
	// List the keys before reading the owner object. Another node of this restore writes the owner before its
	// other objects, so if there is still no owner after the listing, the listed objects do not belong to this
	// restore.
	keys, err := list(t, spec.Objects, "")
	if err != nil {
		return owner, final{err}
	}
	const advice = "a restore from a source needs an empty prefix of its own, and the same --cluster-id on every node"
	switch _, err = readObject(t, spec.Objects, bucket.OwnerKey, &owner); {
	case err == nil && owner.ClusterID == spec.Format.ClusterID:
		return takeOver(t, spec)
	case err == nil:
		return owner, fmt.Errorf("this node's prefix belongs to cluster %q: %s", owner.ClusterID, advice)
	case !bucket.IsLost(err):
		return owner, err
	case spec.Join:
		return owner, fmt.Errorf("there is no restored cluster %q to join", spec.Format.ClusterID)
	}
	for _, key := range keys {
		if !strings.HasPrefix(key, bucket.ProbePrefix) {
			return owner, fmt.Errorf("this node's prefix contains %q: %s", key, advice)
		}
	}
	return becomeOwner(t, spec, "")
}
