package txnclient

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/coord"
	"seedlog/scenarios/client"
)

// RunNearExhaustion is like Run, but starts p.TxnID with a producer epoch near the maximum, which no run is
// long enough to reach by itself. It writes a record with that epoch directly to __transaction_state, and
// waits until a coordinator has loaded it. It returns false if the run ends first.
func (p *Producer) RunNearExhaustion(t *task.T, stateTopic *client.Topic) bool {
	p.plant(t, stateTopic)
	for !p.Enough() {
		if s, _ := p.Describe(t, p.TxnID); s.Name != "" {
			p.Run(t)
			return true
		}
		p.sleep(t, 200*time.Millisecond, time.Second)
	}
	p.Close()
	return false
}

func (p *Producer) plant(t *task.T, stateTopic *client.Topic) {
	admin := New(p.Env, nil)
	admin.Name = "__admin_client" // this client id is allowed to write to internal topics
	defer admin.Close()
	resp, code := admin.call(t, admin.anyBroker(), &kmsg.InitProducerIDRequest{})
	if code != 0 {
		return
	}
	key := kmsg.TxnMetadataKey{TransactionalID: p.TxnID}
	value := kmsg.TxnMetadataValue{
		ProducerID: resp.(*kmsg.InitProducerIDResponse).ProducerID, ProducerEpoch: math.MaxInt16 - p.between(1, 5),
		TimeoutMillis: 1, StartTimestamp: -1, LastUpdateTimestamp: t.UnixMilli(),
	}
	batch := client.Encode(client.BatchSpec{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1},
		[]client.Record{{Timestamp: t.UnixMilli(), Key: key.AppendTo(nil), Value: value.AppendTo(nil)}})
	to := Partition{Topic: stateTopic, Index: coord.Partition(p.TxnID, stateTopic.Partitions)}
	// Send only once, because a retry could overwrite the coordinator's later records.
	admin.once(t, to, client.ProduceRequest(stateTopic, to.Index, 9, -1, batch))
}
