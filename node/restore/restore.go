// Package restore creates the nodes of a new cluster from what another cluster stored in its object store.
//
// Each node is restored separately, in any order or concurrently. The first one makes the new cluster the owner of
// the old cluster's key prefix in the store, which locks the old cluster out. It rewrites the manifests, which list
// each partition's uploaded segments, so that the old cluster's in-flight writes fail. It then stores a plan: the new
// cluster's initial metadata and group offsets. All nodes are formatted from that plan, so they agree.
//
//	check ──> take the prefix ──> rewrite the manifests ──> store the plan ──> write the directories
//
// The check is a dry run: it builds and validates a plan without writing anything. Every later step can be repeated
// after an interruption.
package restore

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/disk/objstore"
	"seedlog/node/config"
	"seedlog/node/internal/remote/bucket"
	"seedlog/node/meta"
	"seedlog/node/quorum"
)

// Spec says what to restore, and where to.
type Spec struct {
	// Objects is the old cluster's store, with its prefix applied.
	Objects objstore.Store
	Disk    disk.Disk
	Rand    *rand.Rand
	// Config is the new node's settings.
	Config *config.Config
	// Format has the new cluster's ID and voters. Its Records are added to the restored ones.
	Format quorum.FormatSpec
	// From is the ID of the old cluster, which must be the current owner of Objects. Requiring it keeps a mistyped
	// key prefix from locking an unrelated cluster out of its store.
	From string
	// Brokers are the IDs of the new cluster's brokers. If nil, the old cluster's broker IDs are used.
	Brokers []int32
	// Join allows restoring a node after the new cluster has started.
	Join bool
}

// Report says what a restore brings back.
type Report struct {
	// From is the ID of the old cluster. MetadataMs is the time when that cluster last backed up a metadata
	// change.
	From       string `json:"from"`
	MetadataMs int64  `json:"metadataMs"`
	// Brokers lists the brokers with replicas. A partition gets its first leader when all of its brokers have
	// started.
	Brokers    []int32     `json:"brokers"`
	Partitions []Partition `json:"partitions"`
	ACLs       int         `json:"acls"`
	Groups     int         `json:"groups"`
	Offsets    int         `json:"offsets"`
	Rewound    []Rewound   `json:"rewoundOffsets"`
	Warnings   []string    `json:"warnings"`
	// Lost lists the offsets whose objects are missing or damaged. Warnings describes them too.
	Lost []Lost `json:"lostOffsets,omitempty"`
}

// Lost is the offsets [Start, End) of a restored partition, which consumers skip.
type Lost struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"startOffset"`
	End       int64  `json:"endOffset"`
}

// Partition is a restored partition with the offsets [Start, End). It is empty unless it is tiered.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Tiered    bool   `json:"tiered"`
	Start     int64  `json:"startOffset"`
	End       int64  `json:"endOffset"`
	Bytes     int64  `json:"bytes"`
	// NewestMs is the largest timestamp in the last segment, or -1.
	NewestMs int64 `json:"newestTimestamp"`
}

// Rewound describes a group's offset that was beyond the restored end of its partition, and was lowered to
// that end.
type Rewound struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

// Preview returns what Run would restore. It needs only Objects, Rand, Config and Brokers, and writes nothing.
func Preview(t *task.T, spec Spec) (*Report, error) {
	owner, _, _, err := currentOwner(t, &spec)
	if err != nil {
		return nil, err
	}
	spec.From = owner.ClusterID
	p, err := newPlan(t, &spec, spec.Objects, previewing)
	if err != nil {
		return nil, err
	}
	p.Report.From = owner.ClusterID
	return &p.Report, nil
}

// Run restores one node into empty directories. From then on the old cluster cannot use the object store.
func Run(t *task.T, spec Spec) (*Report, error) {
	if spec.Format.ClusterID == "" || spec.Format.ClusterID == spec.From {
		return nil, errors.New("the restored cluster needs a new cluster ID, so that nodes of the old one cannot join it")
	}
	dirs, err := inspectDirs(t, &spec)
	if err != nil {
		return nil, err
	}
	var owner bucket.Owner
	if err := withRetries(t, func() (err error) {
		owner, err = takeOver(t, &spec)
		return err
	}); err != nil {
		return nil, err
	}
	store := bucket.Fenced{Store: spec.Objects, Allow: func(t *task.T, changes bool, until clock.Instant) error {
		if !changes {
			return nil
		}
		now, _, err := bucket.ReadOwner(t, spec.Objects, until)
		if err == nil && now.RestoreID != owner.RestoreID {
			return fmt.Errorf("cluster %q has taken the prefix meanwhile", now.ClusterID)
		}
		return err
	}}
	p, err := agreeOnPlan(t, &spec, store, owner)
	if err != nil {
		return nil, err
	}
	image, err := p.check(&spec)
	if err != nil {
		return nil, err
	}
	if err := p.replaceBackups(t, store, image); err != nil {
		return nil, err
	}
	return &p.Report, dirs.write(t, &spec, p, image)
}

// takeOver records the new cluster as the owner of the object store, unless it is the owner already.
func takeOver(t *task.T, spec *Spec) (bucket.Owner, error) {
	owner, version, recorded, err := currentOwner(t, spec)
	id := spec.Format.ClusterID
	switch {
	case err != nil:
		return owner, final{err}
	case owner.ClusterID == id && owner.RestoreID == "":
		return owner, fmt.Errorf("%q is the ID of the old cluster: the restored cluster needs a new one", id)
	case owner.ClusterID == id && owner.InstanceID != "" && !spec.Join:
		return owner, fmt.Errorf("the restored cluster %q has already started: add this node to it with --join, or restore it again with --from and a new cluster ID", id)
	case owner.ClusterID == id && recorded:
		return owner, nil
	case owner.ClusterID == id:
		return owner, bucket.Write(t, spec.Objects, bucket.OwnerKey, owner, version)
	case spec.Join:
		return owner, fmt.Errorf("there is no restored cluster %q to join: the prefix belongs to cluster %q", id, owner.ClusterID)
	case owner.ClusterID != spec.From:
		return owner, fmt.Errorf("the prefix belongs to cluster %q, not %q: check the prefix, and use the same --cluster-id on every node", owner.ClusterID, spec.From)
	}
	p, err := newPlan(t, spec, spec.Objects, checking)
	if err == nil {
		_, err = p.check(spec)
	}
	if err != nil {
		return owner, final{err}
	}
	var random meta.UUID
	spec.Format.Entropy(random[:])
	owner = bucket.Owner{ClusterID: id, RestoreID: meta.UUIDString(random)}
	if err := bucket.Probe(t, spec.Objects, fmt.Sprintf("restore-%d", spec.Config.NodeID), spec.Format.Entropy); err != nil {
		return owner, err
	}
	return owner, bucket.Write(t, spec.Objects, bucket.OwnerKey, owner, version)
}

// agreeOnPlan returns the plan that all nodes of this restore share. It reads the plan from the object store,
// or creates and stores it if no node has yet.
func agreeOnPlan(t *task.T, spec *Spec, store objstore.Store, owner bucket.Owner) (p *plan, err error) {
	var own *plan
	err = withRetries(t, func() error {
		p = new(plan)
		version, err := readObject(t, store, bucket.RestoreKey, p)
		switch {
		case err == nil && p.RestoreID == owner.RestoreID:
			return nil
		case err != nil && !bucket.IsLost(err):
			return err
		case owner.InstanceID != "":
			return fmt.Errorf("%s is missing, so this node cannot be restored: format it with seedlog storage format", bucket.RestoreKey)
		}
		if own == nil {
			if own, err = newPlan(t, spec, store, restoring); err != nil {
				return final{err}
			}
			own.Owner, own.Report.From = owner, spec.From
		}
		p = own
		return bucket.Write(t, store, bucket.RestoreKey, own, version)
	})
	return p, err
}
