package quorum

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/raft"
)

// localNode is this node's identity in the quorum. Any task may read it without a lock, because the only field
// that changes after Open is the atomic lastRecovery.
type localNode struct {
	key       raft.ReplicaKey
	clusterID string
	listener  string // the name of the listener that quorum members use; from Config.Listener
	endpoints []raft.Endpoint
	features  meta.Levels
	// lastRecovery is the latest quorum recovery (see PlanRecovery), according to the snapshot that was last
	// loaded or installed. It is nil without a snapshot.
	lastRecovery task.Published[meta.Recovery]
}

// resolveEndpoints returns the endpoints that this node advertises to the quorum, normally n.endpoints. The
// argument `guessed` says that the host names in n.endpoints were guessed rather than configured. This node's
// entry in the latest voter set is used instead in two cases:
//   - n.endpoints is empty;
//   - the host names were guessed, and the entry has the same listeners and ports.
//
// If `guessed` is set, the result also replaces n.endpoints.
func (n *localNode) resolveEndpoints(guessed bool, sets []raft.VoterSet) []raft.Endpoint {
	endpoints := n.endpoints
	if (len(endpoints) == 0 || guessed) && len(sets) > 0 {
		samePort := func(a, b raft.Endpoint) bool { return a.Name == b.Name && a.Port == b.Port }
		for _, v := range sets[len(sets)-1].Voters {
			if v.Key == n.key && (len(endpoints) == 0 || slices.EqualFunc(v.Endpoints, endpoints, samePort)) {
				endpoints = v.Endpoints
			}
		}
	}
	if guessed {
		n.endpoints = endpoints
	}
	return endpoints
}

// address returns the "host:port" to dial for a member. It prefers the endpoint of the quorum's listener,
// falls back to the first, and returns "" if there is none.
func (n *localNode) address(endpoints []raft.Endpoint) string {
	if len(endpoints) == 0 {
		return ""
	}
	at := endpoints[0]
	for _, e := range endpoints {
		if e.Name == n.listener {
			at = e
			break
		}
	}
	return hostPort(at)
}

func hostPort(e raft.Endpoint) string { return meta.Endpoint{Host: e.Host, Port: e.Port}.Addr() }

// reachable reports whether the given endpoints include one for the quorum's listener that has both a host and
// a port. It does not try to connect.
func (n *localNode) reachable(endpoints []raft.Endpoint) bool {
	for _, e := range endpoints {
		if e.Name == n.listener && e.Host != "" && e.Port != 0 {
			return true
		}
	}
	return false
}

// checkKRaftVersion returns an error if this node does not support a level of kraft.version.
func (n *localNode) checkKRaftVersion(level int16) error {
	return n.features.Check(meta.KRaftVersionFeature, level)
}

// isOtherCluster reports whether a request names another cluster. The cluster ID is optional.
func (n *localNode) isOtherCluster(clusterID *string) bool {
	return clusterID != nil && *clusterID != n.clusterID && *clusterID != *n.wireClusterID()
}

func (n *localNode) otherClusterError(id string) (int16, *string) {
	return kerr.InconsistentClusterID.Code, text(fmt.Sprintf("The given id %.200q doesn't match the cluster id %q", id, n.clusterID))
}
