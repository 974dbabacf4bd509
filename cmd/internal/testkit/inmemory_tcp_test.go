package testkit_test

import (
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/testkit/inmemory"
	"seedlog/net/nettest"
	"seedlog/net/tcp"
)

// This is the only way in which a node runs on Windows.
func TestRealSocketsSendFromTheMemoryDisk(t *testing.T) {
	nettest.Run(t, func(*testing.T) *nettest.World {
		rt, sockets := live.New(live.Options{}), tcp.New(tcp.Config{})
		return &nettest.World{
			Run:    func(fn func(t *task.T)) { live.Main(rt, fn) },
			Server: sockets, Client: sockets, Addr: "127.0.0.1:0",
			Disk: inmemory.NewDisk().Mount(rt), Window: 24 << 20,
		}
	})
}
