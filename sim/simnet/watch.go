package simnet

// Watch registers a function that sees all bytes that enter a connection, in order, as the Head of
// a Write. It must not wait.
func (n *Net) Watch(fn func(Write)) { n.watch = fn }

func (e *end) sent(b []byte) {
	if e.n.watch != nil {
		e.n.watch(e.describe(b))
	}
}
