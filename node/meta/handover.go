package meta

// HandOverNotice tells a partition's leader that the controller is about to elect another one. It changes nothing in
// an Image, so only the Delta has it, and a snapshot does not.
type HandOverNotice struct {
	// ID is what the leader reports once it is ready. The notices of one decision share it, and later ones have a higher ID.
	ID          int64
	Leader      int32
	TopicID     UUID
	PartitionID int32
}

func (n *HandOverNotice) walk(c *codec) {
	c.int64(&n.ID)
	c.int32(&n.Leader)
	c.uuid(&n.TopicID)
	c.int32(&n.PartitionID)
}
