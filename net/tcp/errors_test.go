//go:build unix

package tcp

import (
	"context"
	"errors"
	stdnet "net"
	"os"
	"strings"
	"syscall"
	"testing"

	"seedlog/net"
)

func TestSystemErrorsMapToNetErrors(t *testing.T) {
	op := func(err error) error { return &stdnet.OpError{Op: "x", Net: "tcp", Err: err} }
	for _, c := range []struct {
		op        string
		err, want error
	}{
		{"read", op(os.ErrDeadlineExceeded), net.ErrTimeout},
		{"write", op(os.ErrDeadlineExceeded), net.ErrTimeout},
		// ETIMEDOUT means that TCP keep-alive failed and the connection is gone. It must not look like a read timeout,
		// which callers retry.
		{"read", op(os.NewSyscallError("read", syscall.ETIMEDOUT)), net.ErrReset},
		{"dial", op(os.NewSyscallError("connect", syscall.ETIMEDOUT)), net.ErrTimeout},
		{"dial", context.DeadlineExceeded, net.ErrTimeout},
		{"dial", op(os.NewSyscallError("connect", syscall.ECONNREFUSED)), net.ErrRefused},
		{"listen", op(os.NewSyscallError("bind", syscall.EADDRINUSE)), net.ErrInUse},
		{"write", syscall.EPIPE, net.ErrReset},
		{"read", op(stdnet.ErrClosed), net.ErrClosed},
	} {
		got := mapErr(c.op, "1.2.3.4:5", c.err)
		if !errors.Is(got, c.want) || !strings.Contains(got.Error(), "1.2.3.4:5") {
			t.Errorf("%s: %v gives %v, want %v", c.op, c.err, got, c.want)
		}
	}
	// A handshake timeout is permanent, so it must not look like a read timeout, which can be retried.
	for _, not := range []error{net.ErrTimeout, net.ErrReset, net.ErrClosed} {
		if errors.Is(mapErr("read", "a:1", context.DeadlineExceeded), not) {
			t.Errorf("a failed handshake reads as %v", not)
		}
	}
}
