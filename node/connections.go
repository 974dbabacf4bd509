package node

import (
	"fmt"

	"seedlog/node/conn"
	"seedlog/node/event"
)

// nearlyFullPercent is the use of a listener's limit from which the node reports it.
const nearlyFullPercent = 90

// ListenerStats counts the connections of one listener.
type ListenerStats struct {
	Name string
	// Connections count against Limit, which is 0 if there is none. It follows from max.connections, the limit
	// of open files and the other listeners' connections.
	Connections, Limit int
	// Spare connections are beyond the limit. They are those of waiting clients and of other nodes.
	Spare int
}

// limit returns how many connections listener i may have now, or 0 if there is no limit. It takes no lock.
func (l *listeners) limit(i int) int {
	limit := l.descriptors.perControllerListener
	if l.kind(i) == brokerListener {
		others := make([]int, 0, 8)
		for j := range l.gauges {
			if j != i && l.kind(j) == brokerListener {
				others = append(others, l.gauges[j].Open())
			}
		}
		limit = l.descriptors.brokerListenerLimit(others)
	}
	if configured := int(l.env.settings.Load().MaxConnections); limit == 0 || (configured > 0 && configured < limit) {
		return configured
	}
	return limit
}

func (l *listeners) stats() (stats []ListenerStats) {
	for i := range l.gauges {
		stats = append(stats, ListenerStats{l.env.cfg.Listeners[i].Name, l.gauges[i].Open(), l.limit(i), l.gauges[i].Spare()})
	}
	return stats
}

// failures is a stuck.Probe that yields the listeners that are full or nearly so.
func (l *listeners) failures(yield func(event.Event) bool) {
	for i, s := range l.stats() {
		if s.Limit == 0 || 100*s.Connections < nearlyFullPercent*s.Limit {
			continue
		}
		if !yield(listenerFull{s, l.gauges[i].Largest(), s.Limit == int(l.env.settings.Load().MaxConnections)}) {
			return
		}
	}
}

// listenerFull is the event for a listener that is at or near its limit of connections.
type listenerFull struct {
	ListenerStats
	largest    conn.Client
	configured bool // the limit is max.connections
}

func (listenerFull) Name() string       { return "listener-full" }
func (listenerFull) Level() event.Level { return event.Warn }
func (e listenerFull) Refusing() bool   { return e.Connections >= e.Limit }
func (e listenerFull) Fields(f *event.Fields) {
	limit := "the node's limit of open files"
	if e.configured {
		limit = "max.connections"
	}
	f.Str("listener", e.ListenerStats.Name)
	f.Str("detail", fmt.Sprintf("%d of %d connections are in use, and %d more wait or belong to nodes; %.200q has %d, mostly from %s with client ID %.200q",
		e.Connections, e.Limit, e.Spare, e.largest.Owner, e.largest.Connections, e.largest.Host, e.largest.ClientID))
	f.Str("remedy", "New clients wait at the limit. Fix a client that leaks connections, set max.connections.per.ip, or raise "+limit+".")
}
