package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/coord"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// unwritten is a request that a healthy coordinator answers without a write.
type unwritten int

const (
	unknownProducer unwritten = iota
	repeatedAdd
	repeatedEnd
)

// isolatedTxnCoordinator checks that an isolated coordinator returns a retriable error for the request. A newer
// coordinator might know the producer, or a later transaction of it.
func (request unwritten) isolatedTxnCoordinator(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		s.ReplicatedTopic(coord.TxnTopic, []int32{4, 5, 6})
		s.ReplicatedTopic("orders", []int32{4, 5, 6})
		s.Wait(time.Second) // give the coordinator time to load its partition
		call := func(req kmsg.Request) (code int16) {
			s.ClientAt(4, "producer", func(c *script.Client) {
				c.Plain.RequestTimeout = time.Minute
				code = c.Code(req)
			})
			return code
		}
		expect := func(req kmsg.Request, want *kerr.Error) { s.ExpectCode(call(req), want, kmsg.NameForKey(req.Key())) }
		p := wire.NewProducer("payments")
		s.ClientAt(4, "producer", func(c *script.Client) { p.Adopt(c.Succeed(p.Init(4, 10*time.Minute))) })
		add := p.AddPartitions(3, "orders", 0)
		expect(add, nil)
		var req kmsg.Request = add
		var want *kerr.Error
		switch request {
		case unknownProducer:
			req = wire.Producer{TxnID: "unknown", ID: 7}.End(5, true)
			want = kerr.InvalidProducerIDMapping
		case repeatedEnd:
			req = p.End(3, true)
			expect(req, nil)
			s.Wait(time.Second) // for the markers
		}
		expect(req, want)
		s.Disconnect(4, 1, 2, 3, 5, 6)
		code := call(req)
		s.Must(kerr.IsRetriable(kerr.ErrorForCode(code)), checker.ClientsSurvive,
			"an isolated coordinator answers %s with %s", kmsg.NameForKey(req.Key()), client.CodeName(code))
		s.Reconnect()
	})
}
