package tcp

import (
	"errors"
	stdnet "net"
	"testing"

	"seedlog/net"
)

func TestLoopbackAndWildcardListenersExcludeEachOther(t *testing.T) {
	for first, second := range map[string]string{"0.0.0.0": "127.0.0.1", "127.0.0.1": "0.0.0.0"} {
		other, err := stdnet.Listen("tcp", first+":0")
		if err != nil {
			t.Fatal(err)
		}
		addr := &stdnet.TCPAddr{IP: stdnet.ParseIP(second), Port: other.Addr().(*stdnet.TCPAddr).Port}
		if !answers(addr) {
			t.Errorf("the listener on %s is not found at %s", first, addr)
		}
		if _, err := New(Config{}).Listen(nil, addr.String()); !errors.Is(err, net.ErrInUse) {
			t.Errorf("listening on %s beside %s: %v", addr, first, err)
		}
		other.Close()
		if answers(addr) {
			t.Errorf("%s answers without a listener", addr)
		}
	}
}
