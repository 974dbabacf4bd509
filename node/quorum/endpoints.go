package quorum

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/raft"
)

// kmsg declares a separate endpoint type for each message. These constraints and structs convert between the
// types that have the same fields.
type (
	listenerFields interface {
		~struct {
			Name        string
			Host        string
			Port        uint16
			UnknownTags kmsg.Tags
		}
	}
	nodeFields interface {
		~struct {
			NodeID      int32
			Host        string
			Port        uint16
			UnknownTags kmsg.Tags
		}
	}
	anyListener struct {
		Name        string
		Host        string
		Port        uint16
		UnknownTags kmsg.Tags
	}
	anyNode struct {
		NodeID      int32
		Host        string
		Port        uint16
		UnknownTags kmsg.Tags
	}
)

// endpointsOf converts a message's listeners to endpoints.
func endpointsOf[L listenerFields](listeners []L) []raft.Endpoint {
	var out []raft.Endpoint
	for _, l := range listeners {
		e := anyListener(l)
		out = append(out, raft.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return out
}

// listenersOf is the inverse of endpointsOf.
func listenersOf[L listenerFields](endpoints []raft.Endpoint) []L {
	var out []L
	for _, e := range endpoints {
		out = append(out, L(anyListener{Name: e.Name, Host: e.Host, Port: e.Port}))
	}
	return out
}

// leaderAmong returns the leader's endpoint from the nodes that a response lists, or nil.
func leaderAmong[N nodeFields](c *codec, leader int32, nodes []N) []raft.Endpoint {
	for _, n := range nodes {
		if e := anyNode(n); e.NodeID == leader {
			return c.endpoint(e.Host, int32(e.Port))
		}
	}
	return nil
}

// leaderNode returns the leader's endpoint for the response to a request that arrived on listener. It returns
// nil if the leader is unknown.
func leaderNode[N nodeFields](listener string, reply raft.Reply) []N {
	e, ok := endpointFor(listener, reply.Endpoints)
	if !ok || reply.LeaderID < 0 {
		return nil
	}
	return []N{N(anyNode{NodeID: reply.LeaderID, Host: e.Host, Port: e.Port})}
}

// endpoint converts a host and port from a response to an endpoint of the quorum's listener. It returns nil if
// they are invalid.
func (c *codec) endpoint(host string, port int32) []raft.Endpoint {
	if host == "" || port <= 0 || port > 65535 {
		return nil
	}
	return []raft.Endpoint{{Name: c.self.listener, Host: host, Port: uint16(port)}}
}

// endpointFor returns the endpoint of the named listener, or else the first endpoint.
func endpointFor(listener string, endpoints []raft.Endpoint) (raft.Endpoint, bool) {
	for _, e := range endpoints {
		if e.Name == listener {
			return e, true
		}
	}
	if len(endpoints) == 0 {
		return raft.Endpoint{}, false
	}
	return endpoints[0], true
}
