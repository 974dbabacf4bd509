package task

// Group is a set of tasks that are stopped and awaited together. The zero Group is not
// usable; see [NewGroup].
type Group struct {
	rt       Runtime
	name     string
	parent   *Group
	stopping stopFlag

	mu       Mutex
	live     *T // the head of a linked list of the tasks that have not ended, in start order
	liveTail *T
	n        int
	started  uint32
	children []*Group
	waiters  waiters
}

// NewGroup returns an empty group.
func NewGroup(rt Runtime, name string) *Group {
	g := &Group{rt: rt, name: name}
	g.mu.Init(rt, "task.Group")
	return g
}

// Runtime returns the runtime of the group's tasks.
func (g *Group) Runtime() Runtime { return g.rt }

// Name returns the group's name, as shown in task dumps.
func (g *Group) Name() string { return g.name }

// Sub returns a child group that stops when g stops, but that g.Wait does not wait for. The parent keeps a
// reference to the child until the child is stopped, so stop the child even if all its tasks have ended.
func (g *Group) Sub(name string) *Group {
	c := NewGroup(g.rt, name)
	c.parent = g
	g.mu.Lock()
	stopping := g.stopping.Load()
	if !stopping {
		g.children = append(g.children, c)
	}
	g.mu.Unlock()
	if stopping {
		c.Stop()
	}
	return c
}

// Go starts fn as a task of the group. If the group is stopping, the task still runs, and its first [T.Park]
// returns Stopping.
func (g *Group) Go(name string, fn func(t *T)) *T {
	t := &T{rt: g.rt, group: g, name: name, fn: fn}
	// Add t to the list and start it in one critical section. Stop wakes every task in the list, so it must not
	// find one that has not been started.
	g.mu.Lock()
	t.livePrev = g.liveTail
	if g.liveTail == nil {
		g.live = t
	} else {
		g.liveTail.liveNext = t
	}
	g.liveTail = t
	g.n++
	g.started++
	t.number = g.started
	g.rt.Start(t, run)
	g.mu.Unlock()
	return t
}

func run(t *T) {
	fn := t.fn
	t.fn = nil
	fn(t)
	t.group.ended(t)
}

func (g *Group) ended(t *T) {
	g.mu.Lock()
	if t.livePrev == nil {
		g.live = t.liveNext
	} else {
		t.livePrev.liveNext = t.liveNext
	}
	if t.liveNext == nil {
		g.liveTail = t.livePrev
	} else {
		t.liveNext.livePrev = t.livePrev
	}
	t.livePrev, t.liveNext = nil, nil
	g.n--
	if g.n == 0 {
		g.waiters.wakeAll()
	}
	g.mu.Unlock()
}

// Stop signals the tasks of the group and its sub-groups to stop: from now on, [T.Park] returns Stopping. It
// does not wait. A second call has no effect.
func (g *Group) Stop() {
	g.mu.Lock()
	if g.stopping.Load() {
		g.mu.Unlock()
		return
	}
	g.stopping.Store(true)
	for t := g.live; t != nil; t = t.liveNext {
		t.Wake()
	}
	children := g.children
	g.children = nil
	g.mu.Unlock()
	for _, c := range children {
		c.Stop()
	}
	if g.parent != nil {
		g.parent.forget(g)
	}
}

func (g *Group) forget(c *Group) {
	g.mu.Lock()
	for i, o := range g.children {
		if o == c {
			last := len(g.children) - 1
			copy(g.children[i:], g.children[i+1:])
			g.children[last] = nil
			g.children = g.children[:last]
			break
		}
	}
	g.mu.Unlock()
}

// Stopping reports whether Stop was called.
func (g *Group) Stopping() bool { return g.stopping.Load() }

// Len is the number of tasks that have not ended.
func (g *Group) Len() int {
	g.mu.Lock()
	n := g.n
	g.mu.Unlock()
	return n
}

// Wait blocks t until every task of g has ended, even if t's own group stops. It does not wait for the tasks
// of sub-groups. t must not belong to g.
func (g *Group) Wait(t *T) {
	if t.group == g {
		panic("task: " + t.name + " waits for its own group: " + g.name)
	}
	g.mu.Lock()
	for g.n > 0 {
		g.waiters.add(t)
		g.mu.Unlock()
		t.ParkHard()
		g.mu.Lock()
		g.waiters.remove(t)
	}
	g.mu.Unlock()
}
