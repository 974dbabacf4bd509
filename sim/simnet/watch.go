package simnet

// Watch registers fn to be called with all bytes sent on any connection, in order. The bytes are in
// Write.Head. fn must not wait.
func (n *Net) Watch(fn func(Write)) { n.watch = fn }

func (e *end) sent(b []byte) {
	if e.n.watch != nil {
		e.n.watch(e.describe(b))
	}
}
