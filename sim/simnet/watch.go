package simnet

// Watch registers fn to be called with all bytes sent on any connection, in order. The bytes are in
// Write.Head. fn must not wait.
func (n *Net) Watch(fn func(Write)) { n.watch = fn }

func (e *end) sent(b []byte) {
	if e.n.watch != nil {
		w := e.describe(b)
		w.Blocked = e.blocked
		e.n.watch(w)
	}
	e.blocked = false
}
