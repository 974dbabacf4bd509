package tcp

import (
	stdnet "net"
	"runtime"
	"time"
)

// bindsOverlap is true if the system lets one program listen on 127.0.0.1:9092 while another listens on *:9092. The
// first program then takes some of the other's clients.
const bindsOverlap = runtime.GOOS != "linux"

// ListenExclusive is the standard library's Listen for TCP, with Linux's rule on every system: it fails with
// [ErrnoInUse] if a loopback address overlaps with the wildcard address of another listener, or the reverse.
func ListenExclusive(addr string) (stdnet.Listener, error) {
	if bindsOverlap {
		if local, err := stdnet.ResolveTCPAddr("tcp", addr); err == nil && answers(local) {
			return nil, &stdnet.OpError{Op: "listen", Net: "tcp", Addr: local, Err: ErrnoInUse}
		}
	}
	return stdnet.Listen("tcp", addr)
}

// answers reports whether a program accepts connections at a loopback or wildcard address. It tries no other
// address, because that may be another machine's.
func answers(addr *stdnet.TCPAddr) bool {
	target := *addr
	if target.IP == nil || target.IP.IsUnspecified() {
		target.IP = stdnet.IPv4(127, 0, 0, 1)
	}
	if target.Port == 0 || !target.IP.IsLoopback() {
		return false
	}
	c, err := stdnet.DialTimeout("tcp", target.String(), 200*time.Millisecond)
	if err == nil {
		c.Close()
	}
	return err == nil
}
