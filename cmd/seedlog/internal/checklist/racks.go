package checklist

import "slices"

// Racks says where the brokers are. `cluster check` and `cluster health` both use it to find the partitions
// that could be in more racks than they are.
type Racks struct {
	// Of has the broker.rack of each broker. The rack of any other broker, and an empty one, is unknown.
	Of map[int32]string
	// Cordoned lists the brokers that may not receive replicas.
	Cordoned []int32
}

// CouldSpread reports whether a partition has two replicas in one rack, and none in another rack that could take one.
// A replica in an unknown rack is taken to be alone there.
func (r Racks) CouldSpread(replicas []int32) bool {
	var used []string
	shared := false
	for _, id := range replicas {
		if rack := r.Of[id]; rack != "" {
			shared = shared || slices.Contains(used, rack)
			used = append(used, rack)
		}
	}
	if !shared {
		return false
	}

	for id, rack := range r.Of {
		open := rack != "" && !slices.Contains(r.Cordoned, id)
		if open && !slices.Contains(used, rack) {
			return true
		}
	}
	return false
}
