package node

import (
	"cmp"
	"fmt"

	"seedlog/disk"
	"seedlog/node/config"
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
	// minDescriptors is the lowest RLIMIT_NOFILE at which a node will start.
	minDescriptors = 128
	// brokerListenerWeight is the ratio of a broker listener's descriptors to a controller listener's.
	brokerListenerWeight = 4
	// spareConnectionsMax is how many extra connections a full listener accepts, in case they come from other nodes.
	spareConnectionsMax = 256
)

// budgetDescriptors sets aside descriptors for outgoing connections and short-lived files. It gives
// half of the rest to the log directories and half to the listeners.
func budgetDescriptors(d disk.Disk, cfg *config.Config) (descriptorBudget, error) {
	limited, ok := d.(disk.DescriptorLimiter)
	if !ok || limited.DescriptorLimit() <= 0 {
		return descriptorBudget{}, nil
	}
	limit := limited.DescriptorLimit()
	if limit < minDescriptors {
		err := fmt.Errorf("the limit of open files is %d and must be at least %d: raise it with ulimit -n or LimitNOFILE", limit, minDescriptors)
		return descriptorBudget{}, inSettings(err)
	}
	half := (limit - 32 - limit/16) / 2
	shares := 0
	for _, c := range cfg.Listeners {
		if cfg.IsControllerListener(c.Name) {
			shares++
		} else {
			shares += brokerListenerWeight
		}
	}
	share := max(half/max(shares, 1), 1)
	spare := max(limit/32/max(len(cfg.Listeners), 1), 1) // the listeners' spare connections share half of the limit/16 descriptors that were set aside above
	return descriptorBudget{max(half/len(dirPaths(cfg)), 4), share * brokerListenerWeight, share, spare}, nil
}

func (b descriptorBudget) spareConnections() int {
	return min(cmp.Or(b.sparePerListener, spareConnectionsMax), spareConnectionsMax)
}

// brokerListenerLimit returns how many connections a broker listener may have, given those of the other broker
// listeners. Each listener lends its unused descriptors to the others, except for a quarter of its share.
func (b descriptorBudget) brokerListenerLimit(others []int) int {
	limit := b.perBrokerListener
	kept := b.perBrokerListener / 4
	for _, connections := range others {
		limit += b.perBrokerListener - max(connections, kept)
	}
	return max(limit, kept)
}
