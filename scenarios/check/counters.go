package check

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node"
	"seedlog/node/clients"
	"seedlog/node/control"
	"seedlog/node/metrics"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
	"seedlog/sim"
)

// counters compares each process's metrics with what the network has seen of it, and its topics with the metadata.
//
// A node counts a response before it sends it, and the connection may break in between. The network therefore gives only a
// lower bound.
type counters struct {
	processes map[string]*responded // the latest process of each machine
	clients   clientLists
}

// responded adds up the responses of one process.
type responded struct {
	inc        *sim.Incarnation
	traffic    metrics.Counts
	offsets    int64                        // how many offsets were committed
	errors     map[metrics.ErrorCount]int64 // the keys have no Count
	last       metrics.Counts               // the node's own totals at the last comparison
	principals map[string]clients.Counts    // likewise
}

func (c *counters) Start(r *harness.Run) {
	c.processes = map[string]*responded{}
	c.clients.Start(r)
	r.Wire().OnResponse(func(x *wiretap.Exchange) {
		s := r.ServerNamed(x.Server)
		if s == nil || !s.Up() || !isCounted(x) {
			return
		}
		seen := c.processes[x.Server]
		if seen == nil || seen.inc != s.Incarnation() {
			seen = &responded{inc: s.Incarnation(), errors: map[metrics.ErrorCount]int64{}, principals: map[string]clients.Counts{}}
			c.processes[x.Server] = seen
			c.compareAfter(r, s, seen, 100*time.Millisecond)
		}
		seen.add(x)
	})
}

// isCounted reports whether a node counts the errors of a response. It does not for the stored response
// to a forwarded request that is sent again.
func isCounted(x *wiretap.Exchange) bool {
	_, mayRepeat := control.ParseAttempt(x.ClientID)
	return !mayRepeat && kmsg.Key(x.Request.Key()) != kmsg.ApiVersions
}

func (seen *responded) add(x *wiretap.Exchange) {
	for _, code := range wiretap.Errors(x.Response) {
		seen.errors[metrics.ErrorCount{API: kmsg.Key(x.Request.Key()), Code: code}]++
	}
	switch resp := x.Response.(type) {
	case *kmsg.ProduceResponse:
		seen.addProduce(x.Request.(*kmsg.ProduceRequest), resp)
	case *kmsg.FetchResponse:
		seen.addFetch(x.Request.(*kmsg.FetchRequest), resp)
	case *kmsg.OffsetCommitResponse:
		for _, topic := range resp.Topics {
			seen.offsets += int64(len(topic.Partitions))
		}
		seen.offsets -= int64(len(wiretap.Errors(resp)))
	case *kmsg.ShareFetchResponse:
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				seen.traffic[metrics.BytesOut] += int64(len(p.Records))
			}
		}
	}
}

func (seen *responded) addProduce(req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	for i, topic := range resp.Topics[:min(len(resp.Topics), len(req.Topics))] {
		sent := req.Topics[i].Partitions
		for k, p := range topic.Partitions[:min(len(topic.Partitions), len(sent))] {
			var batch kmsg.RecordBatch
			if p.ErrorCode == 0 && batch.ReadFrom(sent[k].Records) == nil {
				seen.traffic[metrics.Produces]++
				seen.traffic[metrics.RecordsIn] += int64(batch.NumRecords)
				seen.traffic[metrics.BytesIn] += int64(len(sent[k].Records))
			}
		}
	}
}

func (seen *responded) addFetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	replica := req.ReplicaID
	if req.Version >= 15 {
		replica = req.ReplicaState.ID
	}
	kind := metrics.BytesOut
	if replica >= 0 {
		kind = metrics.ReplicationBytesOut
	}
	for _, topic := range resp.Topics {
		if topic.TopicID == [16]byte{15: 1} || topic.Topic == "__cluster_metadata" {
			continue
		}
		for _, p := range topic.Partitions {
			seen.traffic[kind] += int64(len(p.RecordBatches))
		}
	}
}

// compareAfter compares a process's metrics at growing intervals, for as long as it runs.
func (c *counters) compareAfter(r *harness.Run, s *harness.Server, seen *responded, pause time.Duration) {
	r.World.Sched.At(r.World.Now().Add(pause), func() {
		if s.Incarnation() == seen.inc && s.Up() && !r.Stopping {
			c.compare(r, s, seen)
			c.clients.compare(s, seen.principals)
			c.compareAfter(r, s, seen, pause+pause/4)
		}
	})
}

func (c *counters) compare(r *harness.Run, s *harness.Server, seen *responded) {
	r.Count(checker.Counters, 1)
	own := seen.inc.Node.Metrics()
	_, total := own.Topics.Read()
	for kind, n := range total {
		if n < seen.traffic[kind] || n < seen.last[kind] {
			r.Failf(checker.MetricsMatch, s.Name, "has %d of metrics.Kind %d, but had %d before, and its responses show %d",
				n, kind, seen.last[kind], seen.traffic[kind])
		}
	}
	seen.last = total
	if n := own.Groups.CommittedOffsets.Load(); n < seen.offsets {
		r.Failf(checker.MetricsMatch, s.Name, "counts %d committed offsets, but has acknowledged %d", n, seen.offsets)
	}

	byAPIAndCode := func(a, b metrics.ErrorCount) int { return int(a.API-b.API)<<16 + int(a.Code-b.Code) }
	for _, e := range slices.SortedFunc(maps.Keys(seen.errors), byAPIAndCode) {
		if counted, sent := own.Errors.Count(e.API, e.Code), seen.errors[e]; counted < sent {
			r.Failf(checker.MetricsMatch, s.Name, "counts error %d of %s %d times, but has sent it %d times", e.Code, e.API.Name(), counted, sent)
		}
	}
}

// Drill implements harness.Driller. The gauges lag behind what they show, so they need to agree only at some moment.
func (c *counters) Drill(r *harness.Run) {
	for _, s := range r.Servers {
		r.RequireNonePending("the gauges agree with the node's state", harness.InSyncWithin, func() []string {
			if s.Up() {
				if err := checkGauges(s.ID, s.Incarnation().Node); err != nil {
					return []string{s.Name + " " + err.Error()}
				}
			}
			return []string{}
		})
	}
}

func checkGauges(id int32, n *node.Node) error {
	stats, running := n.Stats()
	if !running {
		return nil
	}
	assigned := map[string]bool{}
	for topic := range stats.Metadata.Topics() {
		for _, p := range topic.Partitions {
			assigned[topic.Name] = assigned[topic.Name] || slices.Contains(p.Replicas, id)
		}
	}
	own := n.Metrics()
	topics, _ := own.Topics.Read()
	for _, topic := range topics {
		if !assigned[topic.Name] {
			return fmt.Errorf("has counters for topic %s, but no replica of it", topic.Name)
		}
	}

	var waiting int64
	for shard := range own.Requests.All() {
		waiting += shard.WaitingProduces.Load() + shard.WaitingFetches.Load()
	}
	if waiting < 0 || waiting > int64(stats.Purgatory) {
		return fmt.Errorf("shows %d waiting requests, but its purgatory has %d", waiting, stats.Purgatory)
	}

	open := 0
	for _, l := range stats.Listeners {
		open += l.Connections + l.Spare
	}
	if listed := len(own.Clients.Report(stats.Metadata).Connections); listed > open {
		return fmt.Errorf("lists %d connections, but has %d", listed, open)
	}

	if shares := stats.Shares; shares.SessionPartitions < 0 || (shares.Sessions == 0 && shares.SessionPartitions > 0) {
		return fmt.Errorf("shows %d partitions in %d share sessions", shares.SessionPartitions, shares.Sessions)
	}

	q := &own.Quorum
	if q.HighWatermark.Load() != stats.Metadata.Offset+1 || q.Epoch.Load() != int64(stats.Metadata.Epoch) {
		return fmt.Errorf("shows the quorum's high watermark %d in epoch %d, but has applied offset %d of epoch %d",
			q.HighWatermark.Load(), q.Epoch.Load(), stats.Metadata.Offset, stats.Metadata.Epoch)
	}
	return nil
}

func (*counters) Verify(*harness.Run) {}
