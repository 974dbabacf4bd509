package client

// Partition is a partition of a topic.
type Partition struct {
	Topic *Topic
	Index int32
}

func (p Partition) String() string { return routeKey(p.Topic, p.Index) }
