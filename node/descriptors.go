package node

import (
	"cmp"
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
)

// descriptorBudget divides RLIMIT_NOFILE, so that neither connections nor log files can take the
// descriptors that the other needs. Zero means no limit.
type descriptorBudget struct {
	perDir                int
	perBrokerListener     int
	perControllerListener int
	sparePerListener      int
}

const (
	// minDescriptors is the lowest limit that a node starts with.
	minDescriptors = 128
	// brokerListenerWeight is the share of a broker listener relative to a controller listener.
	brokerListenerWeight = 4
	// spareConnectionsMax is how many connections a full listener accepts to find those of other nodes.
	spareConnectionsMax = 256
)

// budgetDescriptors sets aside descriptors for outgoing connections and short-lived files. It gives
// half of the rest to the log directories and half to the listeners.
func (l *life) budgetDescriptors(*task.T) error {
	limited, ok := l.h.Disk.(disk.DescriptorLimiter)
	if !ok || limited.DescriptorLimit() <= 0 {
		return nil
	}
	limit := limited.DescriptorLimit()
	if limit < minDescriptors {
		return fmt.Errorf("the limit of open files is %d and must be at least %d: raise it with ulimit -n or LimitNOFILE", limit, minDescriptors)
	}
	half := (limit - 32 - limit/16) / 2
	shares := 0
	for i := range l.cfg.Listeners {
		if l.governs(i) {
			shares++
		} else {
			shares += brokerListenerWeight
		}
	}
	share := max(half/max(shares, 1), 1)
	spare := max(limit/32/max(len(l.cfg.Listeners), 1), 1) // half of what grows with the limit and is set aside
	l.descriptors = descriptorBudget{max(half/len(l.dirPaths()), 4), share * brokerListenerWeight, share, spare}
	return nil
}

func (b descriptorBudget) spareConnections() int {
	return min(cmp.Or(b.sparePerListener, spareConnectionsMax), spareConnectionsMax)
}

// connections lowers a listener's connection limit, where 0 means none, to its share.
func (b descriptorBudget) connections(configured int, controller bool) int {
	share := b.perBrokerListener
	if controller {
		share = b.perControllerListener
	}
	if share > 0 && (configured == 0 || configured > share) {
		return share
	}
	return configured
}
