package insync

import "errors"

// Controller describes a controller's place in the metadata quorum.
type Controller struct {
	// Registered is set if the node has replayed the registration of its own process. The node then has every
	// record that was committed before the process started.
	Registered bool
	// CatchingUp is set while the node's vote does not count, because the node has lost its log.
	CatchingUp bool
	// Voter is set if the voter set has the node with its present directory ID.
	Voter bool
	// Replaced is set if the voter set has the node's ID with the directory ID of another disk.
	Replaced bool
	// AutoJoin is set if the node adds itself to the voters.
	AutoJoin bool
}

// Check returns nil if the controller has caught up, and otherwise an error with the reason. A new controller
// that waits for an operator to add it to the voters passes the check, because the quorum does not depend on it.
func (c Controller) Check() error {
	switch {
	case !c.Voter && c.AutoJoin:
		return errors.New("not a voter yet")
	case !c.Voter && c.Replaced:
		return errors.New("not a voter: remove the voter with this node's former directory ID, and add this node")
	case !c.Registered || c.CatchingUp:
		return errors.New("catching up with the metadata log")
	}
	return nil
}
