package replica

import (
	"seedlog/node/meta"
	"seedlog/node/partition"
)

// registrations holds the registered brokers of one metadata image, by ID.
//
// An idle partition keeps the value that it has used last. If that were the image, each topic that was created by itself would
// keep an old version of all metadata alive.
type registrations map[int32]*meta.Broker

func registrationsOf(image *meta.Image) *registrations {
	all := registrations{}
	for b := range image.Brokers() {
		all[b.ID] = b
	}
	return &all
}

// brokerStates implements partition.Brokers for one partition.
type brokerStates struct {
	brokers registrations
	state   *meta.Partition
}

func (s *brokerStates) Standing(id int32) partition.BrokerState {
	b := s.brokers[id]
	if b == nil {
		return partition.BrokerState{}
	}
	return partition.BrokerState{Known: true, Fenced: b.Fenced, ShuttingDown: b.InControlledShutdown, DirLost: s.state.DirLost(b), Epoch: b.Epoch}
}

// racks implements partition.Racks. It knows only the brokers that have an endpoint for racks.listener.
type racks struct {
	image    *meta.Image
	listener string
}

func (r racks) Rack(id int32) (string, bool) {
	b := r.image.Broker(id)
	if b == nil || b.Fenced || b.Rack == nil {
		return "", false
	}
	_, ok := b.Endpoint(r.listener)
	return *b.Rack, ok
}

// brokerAddr returns a broker's address on a listener.
func brokerAddr(image *meta.Image, id int32, listener string) (addr string, ok bool) {
	b := image.Broker(id)
	if b == nil {
		return "", false
	}
	e, ok := b.Endpoint(listener)
	if !ok {
		return "", false
	}
	return e.Addr(), true
}
