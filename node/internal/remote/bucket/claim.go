package bucket

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/remotelog"
	"seedlog/node/meta"
	"seedlog/storage/checkpoint"
)

// ErrForeign means that the prefix belongs to another cluster.
var ErrForeign = errors.New("the prefix in the object store belongs to another cluster")

var (
	errWaiting = errors.New("the cluster has not claimed its prefix in the object store")
	errEmpty   = errors.New("the prefix in the object store is empty, but this cluster has stored objects")
)

// MarkerFile is a local file that exists on a broker that has used an object store. If such a broker finds the
// store's prefix empty, it does not claim it: the likely cause is a wrong setting or an unmounted directory.
const MarkerFile = "remote-storage-used"

// Writer returns the broker that writes the cluster-wide objects: the active broker with the lowest ID, or -1
// if there is none.
func Writer(image *meta.Image) int32 {
	for b := range image.Brokers() {
		if b.Active() {
			return b.ID
		}
	}
	return -1
}

func foreignError(owner, self Owner) error {
	switch {
	case owner.ClusterID == self.ClusterID && owner.RestoreID != "" && self.RestoreID == "":
		return fmt.Errorf("%w: a controller was formatted instead of restored; empty the new directories and restore every node", ErrForeign)
	case owner.ClusterID == self.ClusterID:
		return fmt.Errorf("%w with the same cluster ID %q but other metadata, as after formatting all nodes anew or recovering the quorum without this node", ErrForeign, owner.ClusterID)
	case owner.RestoreID != "":
		return fmt.Errorf("%w: it was restored as cluster %q", ErrForeign, owner.ClusterID)
	}
	return fmt.Errorf("%w, whose ID is %q", ErrForeign, owner.ClusterID)
}

// check makes one attempt to verify the store and to claim the prefix. It writes nothing below another
// cluster's prefix.
func (g *Guard) check(t *task.T) (self Owner, err error) {
	owner, version, err := ReadOwner(t, g.env.Objects, clock.Never)
	if err != nil && !errors.Is(err, objstore.ErrNotExist) {
		return self, err
	}
	image := g.env.Image()
	self = Owner{g.env.ClusterID, image.InstanceID(), image.RestoreID()}
	switch {
	case self.InstanceID == "":
		return self, fmt.Errorf("%w: the controller has not enabled tiered storage", errWaiting)
	case version == "":
		if err := g.mayClaim(t, image, self); err != nil {
			return self, err
		}
	case owner != self && !precedes(owner, self, image):
		return self, foreignError(owner, self)
	}
	if err := g.checkRollback(t, self); err != nil {
		return self, err
	}
	if !g.probed {
		if err := Probe(t, g.env.Objects, fmt.Sprintf("%s-%d", self.InstanceID, g.env.Self), g.env.Entropy); err != nil {
			return self, err
		}
		g.probed = true
	}
	if owner == self {
		return self, nil
	}
	err = Write(t, g.env.Objects, OwnerKey, self, version)
	if errors.Is(err, objstore.ErrPrecondition) || errors.Is(err, objstore.ErrConflict) {
		return self, fmt.Errorf("%w: another broker is claiming it", errWaiting)
	}
	return self, err
}

// precedes reports whether owner is a predecessor whose prefix self may take over. A predecessor is the
// restore that created this cluster, or this cluster before a quorum recovery.
func precedes(owner, self Owner, image *meta.Image) bool {
	return owner.ClusterID == self.ClusterID && owner.RestoreID == self.RestoreID &&
		(owner.InstanceID == "" || slices.Contains(image.FormerInstanceIDs(), owner.InstanceID))
}

// mayClaim returns nil if this broker may claim a prefix that has no owner.
func (g *Guard) mayClaim(t *task.T, image *meta.Image, self Owner) error {
	var backup Backup
	switch _, err := Read(t, g.env.Objects, MetadataKey, &backup); {
	case err == nil && (backup.Owner == self || backup.InstanceID != "" && precedes(backup.Owner, self, image)):
		return nil // only the owner object was lost
	case err == nil:
		return foreignError(backup.Owner, self)
	case !errors.Is(err, objstore.ErrNotExist):
		return err
	}
	for _, prefix := range []string{ClusterPrefix, remotelog.Root} {
		key, err := anyKey(t, g.env.Objects, prefix)
		if err != nil {
			return err
		} else if key != "" {
			return fmt.Errorf("%w or program: it has no owner, and holds %s", ErrForeign, key)
		}
	}
	marker := path.Join(g.env.Dir, MarkerFile)
	if _, err := g.env.Disk.Stat(t, marker); err == nil || g.marked {
		return fmt.Errorf("%w (%s)", errEmpty, marker)
	} else if !errors.Is(err, disk.ErrNotExist) {
		return err
	}
	// Only one broker may claim an empty prefix. Otherwise a new broker with a wrong prefix would start a second
	// store.
	if writer := Writer(image); writer != g.env.Self {
		return fmt.Errorf("%w: waiting for the active broker with the lowest ID to claim it", errWaiting)
	}
	return nil
}

// anyKey returns a key that begins with prefix, or "".
func anyKey(t *task.T, s objstore.Store, prefix string) (string, error) {
	for token := ""; ; {
		page, next, err := s.List(t, prefix, token, t.Now().Add(RequestTimeout))
		if len(page) > 0 {
			return page[0].Key, nil
		}
		if token = next; err != nil || token == "" {
			return "", err
		}
	}
}

// mark writes MarkerFile. If that fails, the next start tries again.
func (g *Guard) mark(t *task.T) {
	marker := path.Join(g.env.Dir, MarkerFile)
	if _, err := g.env.Disk.Stat(t, marker); errors.Is(err, disk.ErrNotExist) {
		_ = checkpoint.Replace(t, g.env.Disk, marker, nil)
	}
	g.marked = true
}
