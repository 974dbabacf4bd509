package tcp

import (
	"crypto/tls"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// NodeProtocol is the ALPN name that a node offers to another, to be told from clients before the handshake's
// costly part. No server selects it.
const NodeProtocol = "seedlog-node"

// pacer makes a server's handshake wait before each costly step.
type pacer struct {
	await func(net.LoginStep) error // nil unless a paced handshake is in progress
	begun bool                      // the ClientHello is complete
}

// PacedHandshake implements net.PacedHandshaker. The connection's tls.Config must call [PaceHello].
func (c tlsConn) PacedHandshake(t *task.T, until clock.Instant, await func(net.LoginStep) (clock.Instant, error)) (string, error) {
	var abandoned error
	c.records.pacer.await = func(step net.LoginStep) error {
		until, abandoned = await(step)
		if abandoned != nil {
			return abandoned
		}
		return c.c.SetDeadline(deadline(t, until))
	}
	subject, err := c.Handshake(t, until)
	c.records.pacer = (pacer{})
	if abandoned != nil {
		return "", abandoned
	}
	return subject, err
}

// PaceHello waits until a server may answer hello. It is for tls.Config.GetConfigForClient.
func PaceHello(hello *tls.ClientHelloInfo) error {
	w, ok := hello.Conn.(*recordWriter)
	if !ok || w.pacer.await == nil {
		return nil
	}
	w.pacer.begun = true
	if slices.Contains(hello.SupportedProtos, NodeProtocol) {
		return w.pacer.await(net.NodeHello)
	}
	return w.pacer.await(net.ClientHello)
}

// Read paces the handshake messages that follow the ClientHello, such as a certificate to verify.
func (w *recordWriter) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if err == nil && w.pacer.begun {
		if err := w.pacer.await(net.LaterStep); err != nil {
			return 0, err
		}
	}
	return n, err
}

// Ended implements net.CloseDetector.
func (c *conn) Ended() bool {
	var closed bool
	err := c.raw.Control(func(fd uintptr) { closed = peerClosed(fd) })
	return err != nil || closed
}
