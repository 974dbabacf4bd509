// Package disaster tests the procedure "Recover the quorum" of docs/quorum-recovery.md, and checks I42. It
// does so after each run whose [harness.Profile] asks for it.
//
// During the run's faults, it picks a majority of the voters to treat as lost. It copies the disks of the
// other nodes, the survivors, at once or one after the other. The run continues, so the lost nodes' logs end
// up with many records that the copies lack. After the run, the disks go into a separate sim.World, where
// these steps follow:
//
//  1. The recovery tool's export, plan and apply steps run on the survivors, with power losses.
//  2. The survivors start and serve.
//  3. The lost nodes return, and must be refused.
//  4. Each lost node is wiped or has the recovery plan applied.
//  5. All replicas must get in sync.
//
// [Rollback] uses the same means to make the disks and the object store disagree.
package disaster

import (
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/checker/remote"
	"seedlog/node/event"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/world"
	"seedlog/sim/simdisk"
	"seedlog/storage"
)

// Check is the [harness.Check] that copies the survivors' disks during one run, and tests the recovery after
// that run.
type Check struct {
	r   *harness.Run
	rng *rand.Rand // nil if the run has no disaster
	// strikesAt is the number of client operations after which the survivors are chosen.
	strikesAt int
	survivors map[int32]*survivor
	// moved means that all nodes get new addresses. newerBucket means that the recovery uses the object store as
	// it was at the end of the run, instead of an earlier copy.
	moved, newerBucket bool
	bucket             bucket
}

type survivor struct {
	copyAt int
	files  world.Files // the survivor's disk; nil until it is copied
}

// bucket is a copy of the object store, with its remote logs.
type bucket struct {
	objects world.Files
	logs    []remote.Log
}

// Start implements harness.Check.
func (c *Check) Start(r *harness.Run) {
	rng := r.Rand("disaster")
	if !r.Profile.Has(harness.QuorumRecovery) {
		return
	}
	c.r = r
	c.rng = rng
	c.strikesAt = int(harness.LogUniform[int64](rng, 2, 200))
	c.moved = rng.IntN(3) == 0
	c.newerBucket = rng.IntN(2) == 0
	r.Observe(func(*harness.Server, event.Event) {
		if len(r.Servers) > 1 && r.Rec.Ops() >= c.strikesAt {
			c.copyDisks(r.Rec.Ops())
		}
	})
}

// copyDisks copies the disk of each survivor that has no copy yet and whose copyAt has been reached. The
// argument is the number of client operations so far.
func (c *Check) copyDisks(ops int) {
	if c.survivors == nil {
		c.chooseSurvivors()
	}
	for _, s := range c.r.Servers {
		if x := c.survivors[s.ID]; x != nil && x.files == nil && ops >= x.copyAt && !s.Formatting {
			x.files = copyOf(s.Disk)
			c.bucket = copyBucket(c.r)
		}
	}
}

func (c *Check) chooseSurvivors() {
	voters := slices.Clone(c.r.Monitor.Quorum.Voters())
	c.rng.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	lost := voters[:len(voters)/2+1]
	if c.moved {
		lost = lost[:c.rng.IntN(len(lost)+1)]
	}
	c.survivors = make(map[int32]*survivor)
	spread := 1 + c.rng.IntN(2)*100
	for _, s := range c.r.Servers {
		c.survivors[s.ID] = &survivor{copyAt: c.strikesAt + c.rng.IntN(spread)}
	}
	for _, v := range lost {
		delete(c.survivors, v.ID)
	}
}

func copyOf(d *simdisk.Disk) world.Files {
	out := world.Files{}
	d.Walk(func(name string, size int64) {
		// Leave out the indexes of active segments. They are sparse files of several megabytes, and recovery rebuilds
		// them anyway.
		preallocated := strings.HasSuffix(strings.TrimSuffix(name, ".deleted"), "index") && size > 64<<10
		if !preallocated && !storage.IsSystemFile(path.Base(name)) {
			out[name], _ = d.ReadFile(name)
		}
	})
	return out
}

func copyBucket(r *harness.Run) bucket {
	b := bucket{objects: world.Objects(r.World)}
	for _, key := range r.World.Store.Keys("") {
		if at, kind, ok := remote.ParseKey(key); ok && kind == remote.ManifestKind {
			b.logs = append(b.logs, *r.Bucket.Log(at))
		}
	}
	return b
}

// Verify implements harness.Check.
func (c *Check) Verify(r *harness.Run) {
	if c.survivors == nil || r.Aborted() || !r.Verdict.OK() || slices.ContainsFunc(r.Servers, hadDamage) {
		return
	}
	c.copyDisks(1 << 30)
	if c.newerBucket {
		c.bucket = copyBucket(r)
	}
	d := newDrill(c)
	defer d.world.Close()
	defer harness.LeaveWorld(r)
	r.EnableFault("quorum-recovery")
	r.CountFault("quorum-recovery", true)
	if err := d.run(); errors.Is(err, errNoSurvivor) {
		r.World.Probe("recovery-without-survivor")
	} else if err != nil {
		r.Failf(checker.QuorumRecoverySafe, "quorum recovery", "%v (moved: %v, plan: %s)", err, c.moved, d.planText())
	}
}

// hadDamage reports whether a copy of the node's disk may have damaged files.
func hadDamage(s *harness.Server) bool {
	return len(s.Disk.Damages()) > 0 || slices.ContainsFunc(s.Recovery.LogDirs, s.Disk.HadFlaws)
}
