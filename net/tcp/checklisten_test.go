package tcp

import (
	"errors"
	stdnet "net"
	"testing"

	"seedlog/net"
)

func TestCheckListenAgreesWithListen(t *testing.T) {
	n := New(Config{})
	for _, host := range []string{"127.0.0.1", "localhost", "0.0.0.0", ""} {
		ln, err := n.Listen(nil, host+":0")
		if err != nil {
			t.Fatal(err)
		}
		_, port, _ := stdnet.SplitHostPort(ln.Addr())
		addr := host + ":" + port
		if err := n.CheckListen(nil, addr); !errors.Is(err, net.ErrInUse) {
			t.Errorf("%s with a listener: %v", addr, err)
		}
		ln.Close()
		if err := n.CheckListen(nil, addr); err != nil {
			t.Errorf("%s without a listener: %v", addr, err)
		}
	}
}
