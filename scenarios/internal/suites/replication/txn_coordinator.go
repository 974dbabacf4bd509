package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/coord"
	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/script"
	"seedlog/scenarios/internal/wiretap"
)

// isolatedTxnCoordinator checks that an isolated coordinator returns a retriable error for the EndTxn of an
// unknown producer, because a newer coordinator might know that producer.
func isolatedTxnCoordinator(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		s.ReplicatedTopic(coord.TxnTopic, []int32{4, 5, 6})
		s.Wait(time.Second) // give the coordinator time to load its partition
		commit := func() (code int16) {
			s.ClientAt(4, "commit", func(t *task.T, p *client.Plain) {
				req := &kmsg.EndTxnRequest{Version: 5, TransactionalID: "payments", ProducerID: 7, Commit: true}
				if resp, err := p.Conn.Call(t, req, t.Now().Add(time.Minute)); s.NoError(err, "EndTxn") {
					code = wiretap.FirstError(resp)
				}
			})
			return code
		}
		s.ExpectCode(commit(), kerr.InvalidProducerIDMapping, "an unknown producer")
		s.Disconnect(4, 1, 2, 3, 5, 6)
		code := commit()
		s.Must(kerr.IsRetriable(kerr.ErrorForCode(code)), checker.ClientsSurvive, "an isolated coordinator answers %s", client.CodeName(code))
		s.Reconnect()
	})
}
