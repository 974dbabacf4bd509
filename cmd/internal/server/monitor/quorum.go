package monitor

import (
	"seedlog/node/metrics"
	"seedlog/node/raft"
)

var (
	quorumState    = describe("quorum_state", "1 for the node's present state in the metadata quorum.", "state")
	quorumCommit   = describe("quorum_commit_duration_seconds", "Time from the leader's write of metadata records to their commit.")
	quorumElection = describe("quorum_election_duration_seconds", "Time from this voter's first request for votes until it knew a leader.")
	controllerWait = describe("controller_queue_duration_seconds", "Time that a request waited for the controller.")
	controllerWork = describe("controller_decision_duration_seconds", "Time that the controller took to decide a request, without the commit.")
)

func (s scrape) quorum(q *metrics.Quorum) {
	s.gauge(quorumState, 1, raft.Role(q.Role.Load()).String())
	s.single("quorum_epoch", "The epoch of the metadata quorum.", float64(q.Epoch.Load()))
	s.single("quorum_leader", "The ID of the quorum's leader, or -1.", float64(q.Leader.Load()))
	s.single("quorum_vote", "The ID of the node that has this node's vote in this epoch, or -1.", float64(q.Vote.Load()))
	s.single("quorum_silent_voters", "On the quorum's leader, the voters that have not fetched for 9 s.", float64(q.SilentVoters.Load()))
	s.single("quorum_high_watermark", "The high watermark of the metadata log, or -1.", float64(q.HighWatermark.Load()))
	s.single("quorum_log_end_offset", "The end offset of this node's metadata log.", float64(q.LogEnd.Load()))
	s.count("quorum_appended_records_total", "Metadata records that this node wrote as the leader.", q.Appended.Load())
	s.count("quorum_fetched_records_total", "Metadata records that this node fetched from a leader.", q.Fetched.Load())
	s.count("quorum_requests_total", "Requests that this node sent to voters.", q.Channel.Requests.Load())
	s.count("quorum_request_bytes_total", "Size of the requests sent to voters.", q.Channel.RequestBytes.Load())
	s.count("quorum_responses_total", "Responses that this node got from voters.", q.Channel.Responses.Load())
	s.count("quorum_response_bytes_total", "Size of the responses from voters.", q.Channel.ResponseBytes.Load())
	s.histogram(quorumCommit, &q.Commit)
	s.histogram(quorumElection, &q.Election)
}

func (s scrape) controller(c *metrics.Controller) {
	s.single("controller_queued_requests", "Requests that wait for the controller's decision.", float64(c.Queued.Load()))
	s.count("controller_timeouts_total", "Requests that timed out before the controller decided them.", c.TimedOut.Load())
	s.histogram(controllerWait, &c.Wait)
	s.histogram(controllerWork, &c.Decision)
}
