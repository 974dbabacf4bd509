package monitor

import "seedlog/node"

var (
	openConnections  = describe("connections", "Connections that count against the listener's limit.", "listener")
	connectionLimit  = describe("connections_limit", "The most connections that the listener may have now.", "listener")
	spareConnections = describe("connections_over_limit", "Connections beyond the limit: waiting clients and other nodes.", "listener")
)

func (s scrape) listeners(list []node.ListenerStats) {
	for _, l := range list {
		name := labelValue(l.Name)
		s.gauge(openConnections, float64(l.Connections), name)
		s.gauge(spareConnections, float64(l.Spare), name)
		if l.Limit > 0 {
			s.gauge(connectionLimit, float64(l.Limit), name)
		}
	}
}
