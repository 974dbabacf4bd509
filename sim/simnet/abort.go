package simnet

// Abort resets the connection, and discards all data that the peer has not read yet.
func (e *end) Abort() {
	if e.ifc.dead() {
		return
	}
	e.out.arrived = 0
	e.out.discard()
	e.reset()
	e.peer.reset()
	e.shut()
}
