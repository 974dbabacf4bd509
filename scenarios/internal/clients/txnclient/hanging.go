package txnclient

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
)

// AbortHanging aborts the open transaction that starts at the given offset of p, as an operator does with
// kafka-transactions.sh. It reports whether the leader acknowledged the abort.
func (c *Client) AbortHanging(t *task.T, p Partition, offset int64) bool {
	indexes := []int32{p.Index}
	resp, code := c.call(t, p, &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: p.Topic.Name, Partitions: indexes}}})
	if code != 0 {
		return false
	}
	for _, x := range resp.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ActiveProducers {
		if x.CurrentTxnStartOffset == offset {
			_, code := c.call(t, p, &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
				ProducerID: x.ProducerID, ProducerEpoch: int16(x.ProducerEpoch), CoordinatorEpoch: max(x.CoordinatorEpoch, 0),
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: p.Topic.Name, Partitions: indexes}},
			}}})
			return code == 0
		}
	}
	return false
}
