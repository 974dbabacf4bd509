package conn

import (
	"testing"

	"seedlog/net"
)

func TestLaterConnectionsGetSmallerSocketBuffers(t *testing.T) {
	limited := Config{SocketBytes: 64 << 20, Buffers: net.Buffers{Send: 1 << 20}}
	for n, want := range map[int64]int{8: 0, 9: 64 << 10, 5000: 64 << 10} {
		if got := limited.buffersOf(n); got != (net.Buffers{Send: 1 << 20, Receive: want}) {
			t.Errorf("connection %d: got %+v, want a receive buffer of %d", n, got, want)
		}
		if got := new(Config).buffersOf(n); got != (net.Buffers{}) {
			t.Errorf("connection %d without a limit: got %+v", n, got)
		}
	}
}
