package disaster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/remote"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/event"
	"seedlog/node/quorum/offline"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/world"
	"seedlog/sim/simstore"
)

const metadataKey = "cluster/metadata"

// Rollback is the [harness.Check] that makes the disks and the object store disagree. It copies both during the run.
// After the run, it starts a separate sim.World in one of these states:
//
//   - The disks are current. The store is the copy, or has single objects that are old, missing or damaged.
//   - The disks are empty, and are restored from such a store.
//   - The disks are the copy, with or without a recovery of the quorum. The store is current.
//   - The disks and the store are current, but sole replicas lack their segments or topic IDs.
//   - The disks are put back after they have run once, so they reuse the leader epochs of the store's newest records.
//
// The nodes then take writes, sweep, and crash together. No record may be erased (I36). After a restore or a repair,
// a consumer must get every record that is left.
type Rollback struct {
	rng      *rand.Rand // nil if the run has no rollback
	disks    map[int32]*survivor
	bucket   bucket
	versions map[string][][]byte // the earlier contents of the replaced objects
}

// Start implements harness.Check.
func (c *Rollback) Start(r *harness.Run) {
	if !r.Profile.Has(harness.Rollback) {
		return
	}
	c.rng = r.Rand("rollback")
	c.versions = map[string][][]byte{}
	r.World.Store.Watch(func(x simstore.Change) {
		if !x.Created && !x.Deleted {
			c.versions[x.Key] = append(c.versions[x.Key], x.Old)
		}
	})
	uploads := 0
	r.Observe(func(_ *harness.Server, e event.Event) {
		if e.Name() != "segment-uploaded" {
			return
		}
		uploads++
		if c.rng.IntN(uploads) == 0 { // reservoir sampling: the copy that survives was taken at a uniformly random upload
			c.disks = copyAllDisks(r)
			c.bucket = copyBucket(r)
		}
	})
}

func copyAllDisks(r *harness.Run) map[int32]*survivor {
	disks := map[int32]*survivor{}
	for _, s := range r.Servers {
		disks[s.ID] = &survivor{files: copyOf(s.Disk)}
	}
	return disks
}

// Verify implements harness.Check.
func (c *Rollback) Verify(r *harness.Run) {
	if c.disks == nil || r.Aborted() || !r.Verdict.OK() || slices.ContainsFunc(r.Servers, hadDamage) {
		return
	}
	state := &Check{r: r, rng: c.rng, survivors: copyAllDisks(r), bucket: copyBucket(r)}
	d := &rollbackDrill{partitions: committedLogs(state), lastBatches: map[*expectedLog][][]client.Record{}}
	var kind string
	var steps []func() error
	switch c.rng.IntN(9) {
	case 0, 1:
		kind = "older-bucket"
		steps = []func() error{d.start, d.workLosingUploads, d.requireReports, d.repair, d.readAll}
		c.ageBucket(&state.bucket)
	case 2, 3:
		kind = "restore-from-older-bucket"
		steps = []func() error{d.restore, d.start, d.readAll, d.work, d.readAll}
		c.ageBucket(&state.bucket)
		for _, s := range r.Servers {
			state.survivors[s.ID].files = nil
		}
	case 4:
		kind = "older-disks"
		steps = []func() error{d.start, d.work}
		state.survivors = c.disks
	case 5, 6:
		recoverQuorum := func() error {
			return runSteps(d.makePlan, d.recoverSurvivors, func() error { return d.keepRestored(c.bucket) })
		}
		kind = "older-disks-recovered"
		steps = []func() error{recoverQuorum, d.work}
		state.survivors = c.disks
	case 7:
		kind = "lost-sole-files"
		steps = []func() error{d.start, d.requireNoReuse}
		d.loseSoleFiles(state)
	case 8:
		kind = "same-disks-twice"
		steps = []func() error{d.start, d.work, d.putDisksBack, d.start, d.work}
	}
	d.drill = newDrill(state)
	defer func() { d.world.Close() }()
	defer harness.LeaveWorld(r)
	d.settings = map[string]string{
		"remote.log.sweep.interval.ms": "2000", "log.retention.check.interval.ms": "500", "remote.log.manager.task.retry.backoff.max.ms": "1000",
	}
	d.keepHeld(kind == "older-bucket")
	if !slices.ContainsFunc(d.partitions, func(l *expectedLog) bool { return len(l.batches) > 0 }) {
		return // there is no record to keep
	}
	r.EnableFault("rollback")
	r.CountFault("rollback", true)
	if err := cmp.Or(d.configureAll(), runSteps(append(steps, d.requireHeld)...)); err != nil {
		r.Failf(checker.TieredLogComplete, kind, "%v", err)
	}
}

// ageBucket either replaces *b with c.bucket, the copy that was taken during the run, or makes some objects of
// b old, missing or damaged.
func (c *Rollback) ageBucket(b *bucket) {
	if c.rng.IntN(4) == 0 {
		*b = c.bucket
		return
	}
	oneIn := 4 << c.rng.IntN(5)
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		odds := oneIn
		data := slices.Clone(b.objects[key])
		if _, kind, ok := remote.ParseKey(key); !ok || kind == remote.ManifestKind {
			odds = 2
		}
		switch old, how := c.versions[key], c.rng.IntN(3); {
		case c.rng.IntN(odds) > 0 || len(data) == 0:
		case how == 0 && len(old) > 0:
			b.objects[key] = old[c.rng.IntN(len(old))]
		case how == 1:
			b.objects[key] = data[:c.rng.IntN(len(data))]
		default:
			delete(b.objects, key)
		}
	}
}

// rollbackDrill is the separate simulation of a [Rollback].
type rollbackDrill struct {
	*drill
	// partitions holds the batches that must not be erased.
	partitions []*expectedLog
	// usedOffsets holds the former end offsets of the sole replicas that have lost files.
	usedOffsets map[*expectedLog]int64
	// lastBatches holds what writeSome has last produced to each partition.
	lastBatches map[*expectedLog][][]client.Record
}

// start kills the nodes that run, and starts all nodes.
func (d *rollbackDrill) start() error {
	for _, m := range d.nodes {
		if m.Incarnation() != nil {
			m.Kill()
		}
		m.Boot(m.config)
	}
	return d.awaitReady(d.nodes)
}

// putDisksBack replaces the world with one that has the drill's first disks and its current store. The store keeps
// its first backup of the metadata, as if that backup lagged, and so cannot reveal that the disks are older.
func (d *rollbackDrill) putDisksBack() error {
	objects := world.Objects(d.world.World)
	settings := d.settings
	if old := d.bucket.objects[metadataKey]; old != nil {
		objects[metadataKey] = old
	}
	d.world.Close()
	d.bucket.objects = objects
	d.drill = newDrill(d.Check)
	d.settings = settings
	d.keepOnly(d.inStore(func(string) bool { return true }))
	return d.configureAll()
}

// work writes to each partition, and gives the nodes time to upload, evict and sweep, before and after a crash.
func (d *rollbackDrill) work() error {
	pause := func() error { d.world.Run(nil, harness.LogUniform(d.rng, 3*time.Second, 10*time.Second)); return nil }
	return runSteps(pause, d.writeSome, pause, d.start, pause, d.requireHeld)
}

// workLosingUploads is like work, but the store loses some segments as soon as they are uploaded.
func (d *rollbackDrill) workLosingUploads() error {
	losing := true
	defer func() { losing = false }()
	d.world.Store.Watch(func(c simstore.Change) {
		if _, kind, ok := remote.ParseKey(c.Key); losing && c.Created && ok && kind == remote.SegmentKind && d.rng.IntN(3) == 0 {
			d.world.Store.Remove(c.Key)
		}
	})
	return d.work()
}

// repair follows the manual's procedure for a store that has lost objects.
func (d *rollbackDrill) repair() error {
	d.settings["remote.storage.repair.enable"] = "true"
	return runSteps(d.configureAll, d.start)
}

// restore restores every node from the store.
func (d *rollbackDrill) restore() error {
	var from string
	var brokers []int32
	for _, m := range d.nodes {
		brokers = append(brokers, m.server.ID)
	}
	for _, m := range d.nodes {
		err := errors.Join(d.configure(m, true), d.tool(m, stepTimeout, func(t *task.T, fs disk.Disk, _ offline.StoppedNode) error {
			spec := d.world.RestoreSpec(t, fs, m.config, brokers)
			spec.From = from
			_, err := world.Restore(t, &spec)
			from = spec.From
			return err
		}))
		if err != nil {
			return fmt.Errorf("restoring %s: %w", m.Name, err)
		}
	}
	return nil
}
