package simnet

// Watch registers a function that is called with all bytes sent on any connection, in order. It receives them
// in Write.Head, and must not wait.
func (n *Net) Watch(fn func(Write)) { n.watch = fn }

func (e *end) sent(b []byte) {
	if e.n.watch != nil {
		e.n.watch(e.describe(b))
	}
}
