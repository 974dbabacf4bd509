package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// find waits until the group's coordinator has loaded and accepts requests.
func (w *raw) find(group string) {
	w.t.Helper()
	for until := time.Now().Add(stepTimeout); time.Now().Before(until); <-time.After(10 * time.Millisecond) {
		req := kmsg.NewPtrListGroupsRequest()
		fc := kmsg.NewPtrFindCoordinatorRequest()
		fc.Version, fc.CoordinatorKeys = 6, []string{group}
		c := w.ask(fc).(*kmsg.FindCoordinatorResponse).Coordinators[0]
		if c.ErrorCode == 0 && w.ask(req).(*kmsg.ListGroupsResponse).ErrorCode == 0 && w.fetchOne(group, 5, [16]byte{}) != kerr.CoordinatorLoadInProgress.Code {
			return
		}
	}
	w.t.Fatal("no coordinator")
}

func (w *raw) fetchOne(group string, version int16, id [16]byte) int16 {
	_, code := w.offset(group, version, id)
	return code
}

// offset fetches the committed offset of t-0 with the given OffsetFetch version.
func (w *raw) offset(group string, version int16, id [16]byte) (int64, int16) {
	w.t.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group = version, group
	if version < 8 {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		r := w.ask(req).(*kmsg.OffsetFetchResponse)
		if r.ErrorCode != 0 {
			return -1, r.ErrorCode
		}
		p := r.Topics[0].Partitions[0]
		return p.Offset, p.ErrorCode
	}
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", TopicID: id, Partitions: []int32{0}}}
	req.Groups = []kmsg.OffsetFetchRequestGroup{g}
	rg := w.ask(req).(*kmsg.OffsetFetchResponse).Groups[0]
	if rg.ErrorCode != 0 {
		return -1, rg.ErrorCode
	}
	p := rg.Topics[0].Partitions[0]
	return p.Offset, p.ErrorCode
}

func (r *running) topicID(w *raw, name string) [16]byte {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(name)}}
	return w.ask(req).(*kmsg.MetadataResponse).Topics[0].TopicID
}

func wantCode(t testing.TB, what string, got int16, want *kerr.Error) {
	t.Helper()
	if (want == nil && got != 0) || (want != nil && got != want.Code) {
		t.Errorf("%s: got %v, want %v", what, kerr.ErrorForCode(got), want)
	}
}

func TestFindCoordinatorInEveryVersion(t *testing.T) {
	t.Parallel()
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	w := r.raw()
	w.find("g")
	for v := int16(0); v <= 6; v++ {
		for kind, want := range map[int8]*kerr.Error{0: nil, 1: kerr.CoordinatorNotAvailable, 2: kerr.InvalidRequest, 9: kerr.InvalidRequest} {
			if v == 0 && kind != 0 {
				continue
			}
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.Version = v
			req.CoordinatorType = kind
			req.CoordinatorKey = "g"
			req.CoordinatorKeys = []string{"g", "h"}
			resp := w.ask(req).(*kmsg.FindCoordinatorResponse)
			if v < 4 {
				wantCode(t, fmt.Sprintf("version %d type %d", v, kind), resp.ErrorCode, want)
				continue
			}
			if len(resp.Coordinators) != 2 || resp.Coordinators[1].Key != "h" {
				t.Fatalf("version %d: %+v", v, resp.Coordinators)
			}
			for _, c := range resp.Coordinators {
				wantCode(t, fmt.Sprintf("version %d type %d", v, kind), c.ErrorCode, want)
			}
		}
	}
}

func TestOffsetsInEveryVersion(t *testing.T) {
	t.Parallel()
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("t", 1, nil)
	w := r.raw()
	w.find("g")
	id := r.topicID(w, "t")
	for v := int16(2); v <= 10; v++ {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version, req.Group = v, "g"
		req.Topics = []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: 0, Offset: int64(v), LeaderEpoch: -1},
				{Partition: 7, Offset: 1},
			}},
			{Topic: "missing", TopicID: [16]byte{1}, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 0, Offset: 1}}},
		}
		resp := w.ask(req).(*kmsg.OffsetCommitResponse)
		missing := kerr.UnknownTopicOrPartition
		if v >= 10 {
			missing = kerr.UnknownTopicID
		}
		wantCode(t, fmt.Sprintf("commit version %d", v), resp.Topics[0].Partitions[0].ErrorCode, nil)
		wantCode(t, fmt.Sprintf("commit version %d, no such partition", v), resp.Topics[0].Partitions[1].ErrorCode, kerr.UnknownTopicOrPartition)
		wantCode(t, fmt.Sprintf("commit version %d, no such topic", v), resp.Topics[1].Partitions[0].ErrorCode, missing)
		for fv := int16(1); fv <= 10; fv++ {
			if got, code := w.offset("g", fv, id); got != int64(v) || code != 0 {
				t.Errorf("fetch version %d after commit version %d: %d, code %d", fv, v, got, code)
			}
		}
	}
	if _, code := w.offset("g", 10, [16]byte{9}); code != kerr.UnknownTopicID.Code {
		t.Errorf("fetch by an unknown id: code %d", code)
	}
	w.allOffsets(id)
	w.staleCommit(id)
}

// allOffsets checks fetching all offsets of a group, in every version.
func (w *raw) allOffsets(id [16]byte) {
	for v := int16(2); v <= 10; v++ {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Version = v
		req.Group = "g"
		req.Topics = nil
		req.Groups = []kmsg.OffsetFetchRequestGroup{kmsg.NewOffsetFetchRequestGroup(), kmsg.NewOffsetFetchRequestGroup()}
		req.Groups[0].Group, req.Groups[1].Group = "g", "nobody"
		resp := w.ask(req).(*kmsg.OffsetFetchResponse)
		switch {
		case v < 8:
			if len(resp.Topics) != 1 || resp.Topics[0].Topic != "t" {
				w.t.Errorf("version %d: %+v", v, resp.Topics)
			}
		case len(resp.Groups) != 2 || len(resp.Groups[0].Topics) != 1 || len(resp.Groups[1].Topics) != 0:
			w.t.Errorf("version %d: %+v", v, resp.Groups)
		case v >= 10 && resp.Groups[0].Topics[0].TopicID != id:
			w.t.Errorf("version %d: %+v", v, resp.Groups[0].Topics)
		}
	}
}

// staleCommit checks the error for an OffsetCommit that carries a generation although its group does not
// exist.
func (w *raw) staleCommit(id [16]byte) {
	for v, want := range map[int16]*kerr.Error{8: kerr.IllegalGeneration, 9: kerr.GroupIDNotFound} {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version = v
		req.Group = "unheard"
		req.Generation = 3
		req.MemberID = "m"
		partitions := []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: id, Partitions: partitions}}
		wantCode(w.t, fmt.Sprintf("stale commit version %d", v), w.ask(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, want)
	}
}

// A single member joins, syncs and leaves a group, in every version of each request.
func TestMembershipInEveryVersion(t *testing.T) {
	t.Parallel()
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	w := r.raw()
	w.find("g")
	for v := int16(0); v <= 9; v++ {
		group := fmt.Sprintf("g%d", v)
		join := w.joinAlone(group, v)
		if join.Generation != 1 || join.LeaderID != join.MemberID || len(join.Members) != 1 || *join.Protocol != "range" {
			t.Fatalf("join version %d: %+v", v, join)
		}
		if v >= 7 && (join.ProtocolType == nil || *join.ProtocolType != "consumer") {
			t.Errorf("join version %d: protocol type %v", v, join.ProtocolType)
		}
		for sv := int16(0); sv <= 5; sv++ {
			w.syncAlone(group, join.MemberID, sv)
		}
		for hv := int16(0); hv <= 4; hv++ {
			hb := kmsg.NewPtrHeartbeatRequest()
			hb.Version = hv
			hb.Group = group
			hb.MemberID = join.MemberID
			hb.Generation = 1
			wantCode(t, fmt.Sprintf("heartbeat version %d", hv), w.ask(hb).(*kmsg.HeartbeatResponse).ErrorCode, nil)
		}
		w.describeAlone(group, join.MemberID)
		w.listAll(group)
		w.leaveAlone(group, join.MemberID, min(v, 5))
	}
}

func (w *raw) joinAlone(group string, v int16) *kmsg.JoinGroupResponse {
	w.t.Helper()
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version = v
	req.Group = group
	req.SessionTimeoutMillis = int32(stepTimeout.Milliseconds())
	req.RebalanceTimeoutMillis = int32(stepTimeout.Milliseconds())
	req.ProtocolType = "consumer"
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("sub")}}
	resp := w.ask(req).(*kmsg.JoinGroupResponse)
	if v >= 4 {
		wantCode(w.t, fmt.Sprintf("first join version %d", v), resp.ErrorCode, kerr.MemberIDRequired)
		req.MemberID = resp.MemberID
		resp = w.ask(req).(*kmsg.JoinGroupResponse)
	}
	wantCode(w.t, fmt.Sprintf("join version %d", v), resp.ErrorCode, nil)
	return resp
}

func (w *raw) syncAlone(group, member string, v int16) {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Version = v
	req.Group = group
	req.MemberID = member
	req.Generation = 1
	req.ProtocolType, req.Protocol = kmsg.StringPtr("consumer"), kmsg.StringPtr("range")
	req.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member, MemberAssignment: []byte("all of it")}}
	resp := w.ask(req).(*kmsg.SyncGroupResponse)
	wantCode(w.t, fmt.Sprintf("sync version %d", v), resp.ErrorCode, nil)
	if string(resp.MemberAssignment) != "all of it" {
		w.t.Errorf("sync version %d: %q", v, resp.MemberAssignment)
	}
	if v >= 5 {
		req.Protocol = nil
		wantCode(w.t, "sync without a protocol", w.ask(req).(*kmsg.SyncGroupResponse).ErrorCode, kerr.InconsistentGroupProtocol)
	}
}

func (w *raw) describeAlone(group, member string) {
	for v := int16(0); v <= 6; v++ {
		req := kmsg.NewPtrDescribeGroupsRequest()
		req.Version = v
		req.Groups = []string{group, "no such group"}
		req.IncludeAuthorizedOperations = true
		gs := w.ask(req).(*kmsg.DescribeGroupsResponse).Groups
		g := gs[0]
		if g.State != "Stable" || g.Protocol != "range" || len(g.Members) != 1 || g.Members[0].MemberID != member ||
			g.Members[0].ClientHost != "/127.0.0.1" || g.Members[0].ClientID != "wire-test" || string(g.Members[0].MemberAssignment) != "all of it" {
			w.t.Errorf("describe version %d: %+v", v, g)
		}
		if v >= 3 && g.AuthorizedOperations != 3400 {
			w.t.Errorf("describe version %d: operations %d", v, g.AuthorizedOperations)
		}
		if v < 6 {
			wantCode(w.t, "describe nobody", gs[1].ErrorCode, nil)
		} else {
			wantCode(w.t, "describe nobody", gs[1].ErrorCode, kerr.GroupIDNotFound)
			if gs[1].ErrorMessage == nil {
				w.t.Error("describe nobody: no message")
			}
		}
		if gs[1].State != "Dead" {
			w.t.Errorf("describe nobody: %s", gs[1].State)
		}
	}
}

func (w *raw) listAll(group string) {
	for v := int16(0); v <= 5; v++ {
		req := kmsg.NewPtrListGroupsRequest()
		req.Version = v
		req.StatesFilter = []string{"stable"}
		req.TypesFilter = []string{"classic"}
		i := slices.IndexFunc(w.ask(req).(*kmsg.ListGroupsResponse).Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == group })
		if i < 0 {
			w.t.Errorf("list version %d: %s is not there", v, group)
		}
		req.StatesFilter = []string{"Empty"}
		if v >= 4 && slices.ContainsFunc(w.ask(req).(*kmsg.ListGroupsResponse).Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == group }) {
			w.t.Errorf("list version %d: %s is among the empty", v, group)
		}
	}
}

func (w *raw) leaveAlone(group, member string, v int16) {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Version = v
	req.Group = group
	req.MemberID = member
	req.Members = []kmsg.LeaveGroupRequestMember{{MemberID: member, Reason: kmsg.StringPtr("done")}, {MemberID: "nobody"}}
	resp := w.ask(req).(*kmsg.LeaveGroupResponse)
	wantCode(w.t, fmt.Sprintf("leave version %d", v), resp.ErrorCode, nil)
	if v >= 3 {
		wantCode(w.t, "the member", resp.Members[0].ErrorCode, nil)
		wantCode(w.t, "nobody", resp.Members[1].ErrorCode, kerr.UnknownMemberID)
	}
	again := w.ask(req).(*kmsg.LeaveGroupResponse)
	if v < 3 {
		wantCode(w.t, "leaving twice", again.ErrorCode, kerr.UnknownMemberID)
	}
}

// Two consumers, one of them static, read every record of a topic. When one leaves, the other continues from
// the offsets that both have committed.
func TestAConsumerTakesOverFromOneThatLeaves(t *testing.T) {
	t.Parallel()
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("t", 6, nil)
	r.produce("t", "v", 60)
	consumer := func(instance string) *kgo.Client {
		opts := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.AutoCommitMarks(), kgo.FetchMaxWait(200 * time.Millisecond), kgo.SessionTimeout(stepTimeout), kgo.HeartbeatInterval(100 * time.Millisecond)}
		if instance != "" {
			opts = append(opts, kgo.InstanceID(instance))
		}
		return r.client(opts...)
	}
	a, b := consumer(""), consumer("static")
	var seen []string
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	take := func(c *kgo.Client, n int) {
		for got := 0; got < n && ctx.Err() == nil; {
			pctx, stop := context.WithTimeout(ctx, 200*time.Millisecond)
			fs := c.PollRecords(pctx, 1000)
			stop()
			fs.EachRecord(func(rec *kgo.Record) {
				seen = append(seen, string(rec.Value))
				got++
				c.MarkCommitRecords(rec)
			})
		}
	}
	for _, c := range []*kgo.Client{a, b} {
		if err := c.Ping(ctx); err != nil {
			t.Fatal(err)
		}
	}
	for uniq := 0; uniq < 60 && ctx.Err() == nil; {
		for _, c := range []*kgo.Client{a, b} {
			pctx, stop := context.WithTimeout(ctx, 100*time.Millisecond)
			c.PollRecords(pctx, 1000).EachRecord(func(rec *kgo.Record) {
				seen = append(seen, string(rec.Value))
				c.MarkCommitRecords(rec)
			})
			stop()
		}
		slices.Sort(seen)
		seen = slices.Compact(seen)
		uniq = len(seen)
	}
	for _, c := range []*kgo.Client{a, b} {
		err := c.CommitMarkedOffsets(ctx)
		for errors.Is(err, kerr.RebalanceInProgress) { // the group may still be rebalancing, if one consumer read everything while the other was joining
			err = c.CommitMarkedOffsets(ctx)
		}
		if err != nil {
			t.Error(err)
		}
	}
	if err := a.LeaveGroupContext(ctx); err != nil {
		t.Error(err)
	}
	a.Close()
	r.produce("t", "w", 30)
	seen = nil
	take(b, 30)
	for _, v := range seen {
		if v[0] != 'w' {
			t.Errorf("%q came again", v)
		}
	}
	b.Close()
}
