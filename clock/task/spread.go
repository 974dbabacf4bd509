package task

// DiskTasks is how many tasks a loop over logs uses once it has to wait for syncs. It is half of the calls that
// disk/osfs admits to a log directory, so that one loop does not keep other reads and writes waiting.
const DiskTasks = 16

// NoteSync records that t waits for a disk sync. If t is running a step of [Spread], [Overlap] or [OverlapByKey],
// the remaining steps will run concurrently.
func (t *T) NoteSync() { t.syncs++ }

// Overlap calls step for every i in [0, n), and returns when all calls have returned. The calls run in t, in
// order, until one of them has waited for a sync (see [T.NoteSync]). The others then run on up to DiskTasks tasks,
// in any order. A loop without syncs thus starts no task and allocates nothing.
//
// The tasks have the given name, and are stopped with t's group. Stopping skips no step.
func Overlap(t *T, name string, n int, step func(t *T, i int)) {
	if done := untilSync(t, n, step); done < n {
		spread(t, name, DiskTasks, DiskTasks, done, n, step)
	}
}

// OverlapByKey is like Overlap, but steps with the same key run one after another, in order.
func OverlapByKey[K comparable](t *T, name string, n int, key func(i int) K, step func(t *T, i int)) {
	done := untilSync(t, n, step)
	if done == n {
		return
	}
	var lanes [][]int
	laneOf := map[K]int{}
	for i := done; i < n; i++ {
		k := key(i)
		lane, known := laneOf[k]
		if !known {
			lane = len(lanes)
			laneOf[k] = len(lanes)
			lanes = append(lanes, nil)
		}
		lanes[lane] = append(lanes[lane], i)
	}
	spread(t, name, DiskTasks, DiskTasks, 0, len(lanes), func(t *T, lane int) {
		for _, i := range lanes[lane] {
			step(t, i)
		}
	})
}

// Spread is like Overlap, but begins with `least` tasks, and goes on with `most` after a sync. Both counts include t.
func Spread(t *T, name string, least, most, n int, step func(t *T, i int)) {
	done := 0
	if least <= 1 {
		done = untilSync(t, n, step)
		least = most
	}
	if done < n {
		spread(t, name, least, most, done, n, step)
	}
}

// untilSync runs steps until one has waited for a sync, and returns how many it has run.
func untilSync(t *T, n int, step func(t *T, i int)) (done int) {
	if n > 1 && Buggify(t.rt, "overlap-without-sync") {
		return 0
	}
	for before := t.syncs; done < n && t.syncs == before; done++ {
		step(t, done)
	}
	return done
}

// sharedLoop is a loop whose steps several tasks take.
type sharedLoop struct {
	step    func(t *T, i int)
	next    Int64
	end     int64
	helpers *Group
	reserve Int64 // how many more helpers start after the first sync
}

// spread runs the steps [from, end).
func spread(t *T, name string, least, most, from, end int, step func(t *T, i int)) {
	l := &sharedLoop{step: step, end: int64(end), helpers: t.group.Sub(name)}
	defer l.helpers.Stop()
	l.next.Store(int64(from))
	l.reserve.Store(int64(most - least))
	l.addHelpers(int64(least - 1))
	l.work(t)
	l.helpers.Wait(t)
}

// addHelpers starts up to n tasks. It leaves one of the remaining steps to its caller.
func (l *sharedLoop) addHelpers(n int64) {
	for range min(n, l.end-l.next.Load()-1) {
		l.helpers.Go(l.helpers.name, l.work)
	}
}

func (l *sharedLoop) work(t *T) {
	before := t.syncs
	for i := l.next.Add(1) - 1; i < l.end; i = l.next.Add(1) - 1 {
		l.step(t, int(i))
		if n := l.reserve.Load(); t.syncs != before && n > 0 && l.reserve.CompareAndSwap(n, 0) {
			l.addHelpers(n)
		}
	}
}
