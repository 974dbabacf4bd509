package task

// Gate is a lock that parks its waiters in FIFO order and may be held across calls that wait, for example to
// order the writes to a log. Stopping a group does not interrupt Enter, so every holder must call Leave within
// a bounded time.
type Gate struct {
	mu      Mutex
	holder  *T
	waiters waiters
}

// Init initializes an embedded Gate.
func (g *Gate) Init(rt Runtime, class string) { g.mu.Init(rt, class) }

// NewGate returns a gate that nobody holds.
func NewGate(rt Runtime, class string) *Gate {
	g := new(Gate)
	g.Init(rt, class)
	return g
}

// Enter acquires the gate, waiting behind earlier callers.
func (g *Gate) Enter(t *T) {
	g.mu.Lock()
	switch g.holder {
	case nil:
		g.holder = t
		g.mu.Unlock()
		return
	case t:
		g.mu.Unlock()
		panic("task: " + t.name + " enters a Gate that it holds: " + g.mu.class)
	}
	g.waiters.add(t)
	for g.holder != t {
		g.mu.Unlock()
		t.ParkHard()
		g.mu.Lock()
	}
	g.mu.Unlock()
}

// TryEnter acquires the gate if it is free, and reports whether it did.
func (g *Gate) TryEnter(t *T) bool {
	g.mu.Lock()
	ok := g.holder == nil
	if ok {
		g.holder = t
	}
	g.mu.Unlock()
	return ok
}

// Leave releases the gate, and hands it to the task that has waited longest, if any.
func (g *Gate) Leave(t *T) {
	g.mu.Lock()
	if g.holder != t {
		g.mu.Unlock()
		panic("task: " + t.name + " leaves a Gate that it does not hold: " + g.mu.class)
	}
	g.holder = g.waiters.head
	g.waiters.wakeOne()
	g.mu.Unlock()
}

// Waiting is the number of tasks that wait for their turn.
func (g *Gate) Waiting() int {
	n := 0
	g.mu.Lock()
	for t := g.waiters.head; t != nil; t = t.next {
		n++
	}
	g.mu.Unlock()
	return n
}

// Held reports whether t holds the gate.
func (g *Gate) Held(t *T) bool {
	g.mu.Lock()
	held := g.holder == t
	g.mu.Unlock()
	return held
}
