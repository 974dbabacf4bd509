package testkit_test

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/testkit/inmemory"
	"seedlog/disk/disktest"
	"seedlog/net/nettest"
)

func TestDiskConforms(t *testing.T) {
	disktest.Run(t, func(testing.TB) disktest.Host {
		rt := live.New(live.Options{})
		return disktest.Host{Disk: inmemory.NewDisk().Mount(rt), Root: "/", Run: func(fn func(*task.T)) { live.Main(rt, fn) }}
	})
}

func TestNetworkConforms(t *testing.T) {
	for _, latency := range []time.Duration{0, 50 * time.Microsecond} {
		nettest.Run(t, func(*testing.T) *nettest.World {
			rt, n := live.New(live.Options{}), inmemory.NewNetwork(latency)
			return &nettest.World{
				Run:    func(fn func(*task.T)) { live.Main(rt, fn) },
				Server: n, Client: n, Addr: "server:0", Disk: inmemory.NewDisk().Mount(rt), Dir: "/", Window: 4 << 20,
			}
		})
	}
}

// Kafka clients interrupt a blocked read by changing the connection's deadline, so the in-memory network must
// support that.
func TestANewDeadlineAppliesToAReadThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := inmemory.NewNetwork(time.Millisecond)
		l, _ := n.Listen(nil, "server:1")
		defer l.Close()
		c, err := n.DialContext(t.Context(), "tcp", "server:1")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		began := time.Now()
		c.SetReadDeadline(began.Add(time.Hour))
		time.AfterFunc(time.Second, func() { c.SetReadDeadline(time.Now().Add(time.Second)) })
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != 2*time.Second {
			t.Errorf("the read ended after %v with %v", time.Since(began), err)
		}
	})
}
