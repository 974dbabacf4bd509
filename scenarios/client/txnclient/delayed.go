package txnclient

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// sendLate sends a request after a delay, on a separate connection. To the broker, the request looks like an
// earlier attempt that the network held back while the client retried.
func (p *Producer) sendLate(addr string, req kmsg.Request, within time.Duration) {
	if addr == "" {
		return
	}
	p.unanswered = true
	p.delayed.Go("delayed request", func(t *task.T) {
		p.sleep(t, within/256, within)
		if p.Once(t, addr, req) != nil {
			p.Probe("txn-late-request")
		}
	})
}

// abandon leaves a Produce in flight, to race with the abort that follows. It sets p.retry to resend the
// request after the abort.
func (p *Producer) abandon(t *task.T, addr string, req kmsg.Request) {
	p.sendLate(addr, req, time.Millisecond)
	p.sleep(t, time.Millisecond, 50*time.Millisecond)
	p.retry = func() { p.sendLate(addr, req, 200*time.Millisecond) }
}

// duplicateMarker delivers the marker of a decided transaction once more, as happens when a
// coordinator retries.
func (p *Producer) duplicateMarker(t *task.T, to Partition, commit bool) {
	resp, code := p.once(t, to, wire.DescribeProducers(to.Topic.Name, to.Index))
	if code != 0 {
		return
	}
	for _, known := range resp.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ActiveProducers {
		if known.ProducerID == p.self.ID {
			p.sendLate(p.lastAddr, &kmsg.WriteTxnMarkersRequest{Version: 2, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
				ProducerID: p.self.ID, ProducerEpoch: p.self.Epoch, Committed: commit, CoordinatorEpoch: known.CoordinatorEpoch, TransactionVersion: 2,
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: to.Topic.Name, Partitions: []int32{to.Index}}},
			}}}, 8*p.Pace)
		}
	}
}
