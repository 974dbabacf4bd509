package node_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// relay forwards connections to another address until it is disconnected. After that they stay open but carry no data,
// as if the network dropped all packets.
type relay struct {
	ln           net.Listener
	to           string
	disconnected chan struct{}
	disconnect   func()
	mu           sync.Mutex
	conns        []net.Conn
}

func newRelay(t *testing.T, at, to string) *relay {
	t.Helper()
	ln, err := net.Listen("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{ln: ln, to: to, disconnected: make(chan struct{})}
	r.disconnect = sync.OnceFunc(func() { close(r.disconnected) })
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			r.keep(c)
			if d, err := net.Dial("tcp", to); err == nil {
				r.keep(d)
				go r.copy(c, d)
				go r.copy(d, c)
			}
		}
	}()
	t.Cleanup(func() {
		r.disconnect()
		ln.Close()
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, c := range r.conns {
			c.Close()
		}
	})
	return r
}

func (r *relay) keep(c net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, c)
}

// copy forwards bytes from one connection to the other. Once r.disconnect has been called, it stops reading.
func (r *relay) copy(to, from net.Conn) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		select {
		case <-r.disconnected:
			return
		default:
		}
		if _, werr := to.Write(buf[:n]); werr != nil || err != nil {
			to.Close()
			return
		}
	}
}

// A broker that cannot reach the controller still stops promptly, even while forwarded requests with long
// timeouts are pending.
func TestABrokerStopsWhileTheControllerIsSilent(t *testing.T) {
	fullOnly(t)
	c := newCluster(t, 1, false, nil)
	at := freePorts(t, 2)
	r := newRelay(t, at[0], c.members[0].control)
	c.members[0].settings["advertised.listeners"] = "PLAINTEXT://" + c.members[0].broker + ",CONTROLLER://" + at[0]
	b := c.addBroker(2, at[1])
	b.settings["controller.quorum.bootstrap.servers"] = at[0]
	delete(b.settings, "advertised.listeners")
	c.start()
	cl := c.client(kgo.SeedBrokers(b.broker))
	defer cl.Close()
	r.disconnect()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.TimeoutMillis = int32((time.Hour).Milliseconds())
	x := kmsg.NewCreateTopicsRequestTopic()
	x.Topic = "t"
	x.NumPartitions = 1
	x.ReplicationFactor = 1
	create.Topics = append(create.Topics, x)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		_, _ = cl.SeedBrokers()[0].Request(ctx, create)
	}()
	c.await("on its way", func() bool { return c.events.count("peer-connected", "node 2", "client=forwarding") > 0 })
	if err := b.stop(); err != nil {
		t.Errorf("the broker ended with %v", err)
	}
	<-answered
}
