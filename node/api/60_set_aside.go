package api

// This file handles Seedlog's extension of DescribeCluster. It lists and removes the data that this node has
// set aside instead of deleting it: stray partition folders and backups.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/health"
	"seedlog/node/internal/security/acl"
)

// setAside lists or removes set-aside data. Listing needs DESCRIBE on the cluster, like DescribeLogDirs.
// Removing needs ALTER, like AlterReplicaLogDirs.
func (s *Service) setAside(t *task.T, r *conn.Request, req *kmsg.DescribeClusterRequest, command health.SetAsideRequest) kmsg.Response {
	needs := acl.Describe
	if command.Remove != nil {
		needs = acl.Alter
	}
	if code := callerOf(r).Authorize(needs, acl.Cluster()); code != 0 {
		return denial(req, code)
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ClusterID = s.ClusterID
	health.SetAsideResult.Set(&resp.UnknownTags, s.SetAside.Handle(t, command))
	return resp
}
