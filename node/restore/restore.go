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
//
// If the old cluster had the backup of records enabled, each node also downloads the records of its replicas. A
// rehearsal takes an empty prefix instead of the old cluster's, and only reads the old cluster's objects.
package restore

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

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
	// Objects is the new cluster's store, with its prefix applied. It is also the old cluster's, unless Source is set.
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

	// Source, if not nil, is the old cluster's store. The restore only reads it, so that cluster may keep running.
	// Objects must then be empty, and From may be omitted.
	Source objstore.Store
	// Topics selects the topics to restore; none means all. A name that no topic has selects the last deleted topic
	// of that name. A [Recoverable].Name is accepted too. Run accepts Topics, Deleted and AtMs only with a Source.
	Topics []string
	// Deleted also restores the deleted topics and records that the backup still has.
	Deleted bool
	// AtMs, if not 0, selects the last state of the backup from that time or before.
	AtMs int64
	// PartialTransactions keeps the transactions that committed after Report.CutMs, although they may be incomplete.
	PartialTransactions bool
	// Verify makes Preview read and check every object.
	Verify bool
	// Progress, if not nil, is told how many bytes have been read. Several tasks may call it at once.
	Progress func(done, total int64)
	// Waiting, if not nil, is called at intervals while requests to a store fail. left is the time until the restore
	// gives up.
	Waiting func(cause error, left time.Duration)
	// Strict makes Run fail with ErrIncomplete if [Report.Losses] is not empty. The node is then not formatted.
	Strict bool
}

// ErrIncomplete means that a restore with Spec.Strict has found losses.
var ErrIncomplete = errors.New("the restore would be incomplete")

// Preview returns what Run would restore, and writes nothing. It does not use Disk, Format, From and Join.
func Preview(t *task.T, spec Spec) (*Report, error) {
	retryRequests(t, &spec)
	source := cmp.Or(spec.Source, spec.Objects)
	owner, err := sourceOwner(t, source, spec.From)
	if err != nil {
		return nil, err
	}
	spec.From = owner.ClusterID
	p, err := newPlan(t, &spec, readOnly(source), previewing)
	if err != nil {
		return nil, err
	}
	p.Report.From = owner.ClusterID
	return p.plannedReport(&spec)
}

// Run restores one node into empty directories. Unless spec.Source is set, the old cluster cannot use the object
// store from then on.
func Run(t *task.T, spec Spec) (*Report, error) {
	objects, claim := spec.Objects, takeOver
	retries := retryRequests(t, &spec)
	if spec.Source != nil {
		spec.Source, claim = readOnly(spec.Source), claimEmpty
	} else if len(spec.Topics) > 0 || spec.Deleted || spec.AtMs != 0 {
		return nil, errors.New("--topic, --deleted and --at need a restore into another prefix, because the new cluster would replace the rest of the backup")
	}
	if spec.Format.ClusterID == "" || spec.Format.ClusterID == spec.From {
		return nil, errors.New("the restored cluster needs a new cluster ID, so that nodes of the old one cannot join it")
	}
	dirs, err := inspectDirs(t, &spec)
	if err != nil {
		return nil, err
	}
	var owner bucket.Owner
	if err := withRetries(t, func() (err error) {
		owner, err = claim(t, &spec)
		return err
	}); err != nil {
		return nil, err
	}
	fenced := bucket.Fenced{Store: objects, Allow: func(t *task.T, changes bool, until clock.Instant) error {
		if !changes {
			return nil
		}
		now, _, err := bucket.ReadOwner(t, objects, until)
		if err == nil && now.RestoreID != owner.RestoreID {
			return retries.giveUp(fmt.Errorf("cluster %q has taken the prefix meanwhile", now.ClusterID))
		}
		return err
	}}
	store := retrying{fenced, retries} // each attempt of a write checks the owner
	p, err := agreeOnPlan(t, &spec, store, owner)
	if err != nil {
		return nil, err
	}
	image, err := p.check(&spec)
	if err != nil {
		return nil, err
	}
	if owner.InstanceID == "" { // only before the new cluster starts: afterwards, this could bring back manifests that it has deleted
		if err := p.storeManifests(t, store); err != nil {
			return nil, err
		}
	}
	if err := p.replaceBackups(t, store, image); err != nil {
		return nil, err
	}
	contents, err := p.contents()
	if err != nil {
		return nil, err
	}
	w := &replicaWriter{&spec, p, image, contents, store, p.lossesIn(contents)}
	if err = spec.accept(w.report()); err == nil {
		err = dirs.write(t, w)
	}
	return w.report(), err
}

// takeOver records the new cluster as the owner of the object store, unless it is the owner already.
func takeOver(t *task.T, spec *Spec) (bucket.Owner, error) {
	owner, version, recorded, err := currentOwner(t, spec.Objects, spec.From)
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
	return becomeOwner(t, spec, version)
}

// becomeOwner checks that the restore can succeed, and then replaces the given version of the owner object.
func becomeOwner(t *task.T, spec *Spec, version objstore.Version) (owner bucket.Owner, err error) {
	if err := checkPlan(t, spec); err != nil {
		return owner, final{err}
	}
	var random meta.UUID
	spec.Format.Entropy(random[:])
	owner = bucket.Owner{ClusterID: spec.Format.ClusterID, RestoreID: meta.UUIDString(random)}
	if err := bucket.Probe(t, spec.Objects, fmt.Sprintf("restore-%d", spec.Config.NodeID), spec.Format.Entropy); err != nil {
		return owner, err
	}
	return owner, bucket.Write(t, spec.Objects, bucket.OwnerKey, owner, version)
}

// checkPlan returns an error if the node could not start, or if Spec.Strict forbids the losses that a dry run finds.
func checkPlan(t *task.T, spec *Spec) error {
	why := checking
	if spec.Strict {
		why = previewing
	}
	p, err := newPlan(t, spec, spec.Objects, why)
	if err != nil {
		return err
	}
	if _, err = p.check(spec); err != nil {
		return err
	}
	report, err := p.plannedReport(spec)
	if err != nil {
		return err
	}
	return spec.accept(report)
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
