package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

// groupEntries lists the keys of the group coordinator. Their handlers stand in the files
// of their keys.
func groupEntries() []entry {
	return []entry{
		{key: 8, measure: measureOffsetCommit, min: 2, max: 10, maxFrame: largeFrame, handle: on((*Service).offsetCommit)},
		{key: 9, min: 1, max: 10, maxFrame: mediumFrame, handle: on((*Service).offsetFetch)},
		{key: 10, min: 0, max: 6, maxFrame: mediumFrame, handle: on((*Service).findCoordinator)},
		{key: 11, measure: measureJoinGroup, min: 0, max: 9, maxFrame: largeFrame, raw: reading((*Service).joinGroup)},
		{key: 12, min: 0, max: 4, maxFrame: smallFrame, handle: on((*Service).heartbeat)},
		{key: 13, min: 0, max: 5, maxFrame: mediumFrame, handle: on((*Service).leaveGroup)},
		{key: 14, measure: measureSyncGroup, min: 0, max: 5, maxFrame: largeFrame, raw: reading((*Service).syncGroup)},
		{key: 15, min: 0, max: 6, maxFrame: mediumFrame, handle: on((*Service).describeGroups)},
		{key: 16, min: 0, max: 5, maxFrame: smallFrame, handle: on((*Service).listGroups)},
		{key: 42, slow: true, min: 0, max: 3, maxFrame: mediumFrame, handle: on((*Service).deleteGroups)},
		{key: 47, slow: true, min: 0, max: 0, maxFrame: mediumFrame, handle: on((*Service).offsetDelete)},
		{key: 68, min: 0, max: 1, maxFrame: mediumFrame, handle: on((*Service).consumerGroupHeartbeat)},
		{key: 69, min: 0, max: 1, maxFrame: mediumFrame, handle: on((*Service).consumerGroupDescribe)},
	}
}

// reading adapts a handler that waits for the other members of a group, minutes maybe. It calls read
// when the group has read the request, which holds neither its frame from then on nor what was
// reserved to decode it: other clients wait for both.
func reading[R kmsg.Request](fn func(s *Service, t *task.T, r *conn.Request, req R, read func()) kmsg.Response) func(*Service, *task.T, *conn.Request, *conn.Reply) {
	return func(s *Service, t *task.T, r *conn.Request, reply *conn.Reply) {
		req, held, err := s.decode(t, s.entry(r.Key), r)
		if err != nil {
			s.malformed(r, reply, err)
			return
		}
		resp := fn(s, t, r, req.(R), func() {
			reply.ReleaseBody()
			held.end()
		})
		resp.SetVersion(r.Version)
		reply.SendBody(resp.AppendTo(reply.Buffer()))
		held.end()
	}
}
