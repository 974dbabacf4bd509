package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/conn"
	"seedlog/node/control"
	"seedlog/node/meta"
)

// unreachableController is a Proposer that always times out.
type unreachableController struct{ attempts int }

func (n *unreachableController) Propose(*task.T, kmsg.Request, clock.Instant) (kmsg.Response, int64, error) {
	n.attempts++
	return nil, -1, control.ErrTimeout
}

// An attempt to create __consumer_offsets may take seconds, so a FindCoordinator request for many groups must
// make only one such attempt.
func TestCoordinatorsOfManyGroupsTakeOneAttempt(t *testing.T) {
	rt := live.New(live.Options{})
	cfg, _, err := config.Parse(nil)
	if err != nil {
		t.Fatal(err)
	}
	proposer := &unreachableController{}
	s := New(Deps{RT: rt, Config: func() *config.Config { return cfg }, Image: meta.Empty, Control: proposer}, Broker)
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.Version, req.CoordinatorKeys = 4, []string{"a", "b", "c"}
	live.Main(rt, func(t *task.T) {
		err = nil
		for _, c := range s.findCoordinator(t, &conn.Request{Version: 4, Caller: new(caller)}, req).(*kmsg.FindCoordinatorResponse).Coordinators {
			if c.ErrorCode != kerr.CoordinatorNotAvailable.Code {
				err = kerr.ErrorForCode(c.ErrorCode)
			}
		}
	})
	if err != nil || proposer.attempts != 1 {
		t.Errorf("%d attempts, answered with %v", proposer.attempts, err)
	}
	// A service without a transaction coordinator must not try to create __transaction_state.
	req.CoordinatorType = coordinatorTransaction
	live.Main(rt, func(t *task.T) { s.findCoordinator(t, &conn.Request{Version: 4, Caller: new(caller)}, req) })
	if proposer.attempts != 1 {
		t.Errorf("%d attempts after transactional ids", proposer.attempts)
	}
}
