package node_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An incremental fetch should cost the same however many idle partitions its session holds.
func BenchmarkFetchSessionWithIdlePartitions(b *testing.B) {
	for _, partitions := range []int32{1, 1000, 10000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			r := start(b, b.TempDir(), nil, nil)
			defer r.stop()
			r.createTopic("idle", partitions, nil)
			w := r.raw()
			req := fetchRequest(12, "idle", [16]byte{}, 0)
			req.SessionEpoch, req.MaxWaitMillis = 0, 0
			topic := &req.Topics[0]
			for p := topic.Partitions[0]; p.Partition < partitions-1; {
				p.Partition++
				topic.Partitions = append(topic.Partitions, p)
			}
			req.SessionID = w.ask(req).(*kmsg.FetchResponse).SessionID
			req.Topics = nil
			for b.Loop() {
				req.SessionEpoch++
				if resp := w.ask(req).(*kmsg.FetchResponse); resp.ErrorCode != 0 || len(resp.Topics) > 0 {
					b.Fatalf("error code %d and %d topics, want neither", resp.ErrorCode, len(resp.Topics))
				}
			}
		})
	}
}
