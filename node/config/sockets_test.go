package config

import "testing"

func TestOnlyChangedSocketBuffersAreApplied(t *testing.T) {
	c := mustParse(t, map[string]string{
		"socket.send.buffer.bytes": "1048576", "socket.receive.buffer.bytes": "102400", "replica.socket.receive.buffer.bytes": "-1",
	})
	if listener, fetcher := c.ListenerBuffers(), c.FetcherBuffers(); listener != (SocketBuffers{Send: 1 << 20}) || fetcher != (SocketBuffers{}) {
		t.Errorf("listeners get %+v, fetchers %+v", listener, fetcher)
	}
}
