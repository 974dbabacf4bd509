package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/health"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/manager"
	"seedlog/node/internal/security/acl"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

// This file handles the extension of DescribeCluster that manages mirrors; see package mirror.

// mirrors handles a DescribeCluster request that carries an operator's mirror command, or another broker's
// query for the mirroring state on this broker. It returns nil if req carries neither.
func (s *Service) mirrors(t *task.T, r *conn.Request, req *kmsg.DescribeClusterRequest) kmsg.Response {
	if s.Mirrors == nil {
		return nil
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ClusterID = s.ClusterID
	if query, ok := manager.QueryField.Get(&req.UnknownTags, health.RequestMaxBytes); ok {
		if code := callerOf(r).authorizeNode(); code != 0 {
			return denial(req, code)
		}
		manager.ReportField.Set(&resp.UnknownTags, s.Mirrors.Report(t, query))
		return resp
	}
	command, ok := mirror.RequestField.Get(&req.UnknownTags, health.RequestMaxBytes)
	if !ok {
		return nil
	}
	needs := acl.Alter
	if command.Action == mirror.Status {
		needs = acl.Describe
	}
	if code := callerOf(r).Authorize(needs, acl.Cluster()); code != 0 {
		return denial(req, code)
	}
	mirror.ResponseField.Set(&resp.UnknownTags, s.Mirrors.Handle(t, command))
	return resp
}

// refuseMirrors adds an error code to the map for each read-only mirror that a client wants to add to its
// transaction. The transaction's marker would take an offset that belongs to the source. During a promotion the
// code is one that producers retry.
func refuseMirrors(denied map[string]int16, image *meta.Image, tx *kmsg.AddPartitionsToTxnRequestTransaction) {
	for _, topic := range tx.Topics {
		switch state := link.StateOf(image, topic.Topic); {
		case denied[topic.Topic] != 0:
		case state == mirror.Promoting:
			denied[topic.Topic] = kerr.UnknownTopicOrPartition.Code
		case state.ReadOnly():
			denied[topic.Topic] = kerr.PolicyViolation.Code
		}
	}
}
