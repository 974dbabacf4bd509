package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
)

// deadRemote is a connection to a machine that has lost power.
type deadRemote struct{ closed task.Event }

func (w *deadRemote) Close() { w.closed.Set() }

func (w *deadRemote) Do(t *task.T, _ string, _ kmsg.Request, until clock.Instant) (kmsg.Response, error) {
	w.closed.Wait(t, until)
	return nil, errors.New("no response")
}

func TestAFetcherDropsItsConnectionToARestartedLeader(t *testing.T) {
	inCluster(t, 2, nil, func(c *cluster) {
		follower, dead := c.brokers[2].m, new(deadRemote)
		dead.closed.Init(c.tk.Runtime(), "dead wire")
		dial := follower.env.dial
		follower.env.dial = func(string) Remote {
			follower.env.dial = dial
			return dead
		}
		k := c.create(7, 1, 2)
		c.publish()
		c.produce(1, k, 3)
		c.sleep(time.Second)
		expect("the follower's end behind the dead connection", c.part(2, k).Log().LogEndOffset(), int64(0))
		c.commit(&meta.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 11, Endpoints: []meta.Endpoint{{Name: "PLAINTEXT", Host: "h", Port: 1}}})
		c.publish(2)
		c.sleep(2 * time.Second)
		expect("the follower's end after the leader has registered", c.part(2, k).Log().LogEndOffset(), int64(3))
	})
}
