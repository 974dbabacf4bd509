package quorum

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
)

// server handles the quorum's requests in the tasks of their connections. It validates a request, passes it to
// the Raft loop and encodes the reply. It has no state of its own. Each API's handler is in an rpc_*.go file.
type server struct {
	self      *localNode
	inbox     *inbox
	filter    *peerFilter
	snapshots *snapshotStore
	outage    *outageTracker
}

// fetchMaxBytes limits the size of a leader's response. A single batch that is larger is still sent whole.
const fetchMaxBytes = 8 << 20

// checkRequest returns the top-level error code for a member's request, or 0. It rejects a request:
//   - from another cluster, or from a member that has not applied the same quorum recovery;
//   - for a partition other than the metadata log;
//   - from a process that the peerFilter rejects.
func (s *server) checkRequest(t *task.T, clusterID *string, isMetadata bool, req, resp *kmsg.Tags) int16 {
	if code := s.self.checkGeneration(clusterID, resp); code != 0 {
		return code
	}
	if !isMetadata {
		return kerr.InvalidRequest.Code
	}
	return s.filter.admit(t, req, resp)
}
