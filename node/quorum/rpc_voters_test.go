package quorum

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/raft"
)

// Kafka's process ends in these cases, and its clients then time out or ask the next leader.
func TestAVoterChangeOnALeaderThatEndsHasAnUnknownOutcome(t *testing.T) {
	stopped, _ := adminResult(raft.Reply{}, false)
	failed, _ := adminResult(raft.Reply{Code: kerr.KafkaStorageError.Code}, true)
	if stopped != kerr.RequestTimedOut.Code || failed != kerr.RequestTimedOut.Code {
		t.Errorf("the codes are %d after a stop and %d after a failed disk, want REQUEST_TIMED_OUT", stopped, failed)
	}
}
