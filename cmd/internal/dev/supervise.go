package dev

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/harness/localnode"
)

// supervise runs the node until ctx ends. If the node dies, supervise waits for `pause` and restarts it.
func supervise(ctx context.Context, self string, n *localnode.Node, stderr *syncPrinter, pause time.Duration) error {
	for {
		began := time.Now()
		err := runOnce(ctx, self, n, stderr)
		switch {
		case ctx.Err() != nil:
			return err
		case err != nil && exitSignal(err) == 0 && time.Since(began) < time.Second: // it would only fail again
			return fmt.Errorf("node %d exited during startup (%v): see %s", n.ID, err, n.Log())
		case pause < 0:
			stderr.printf("node %d ended: %s; it stays down\n", n.ID, describeExit(err))
			<-ctx.Done()
			return nil
		}
		stderr.printf("node %d ended: %s; it starts again in %v\n", n.ID, describeExit(err), pause)
		if !backoff.Sleep(ctx, pause) {
			return nil
		}
	}
}

func describeExit(err error) string {
	if err == nil {
		return "stopped cleanly"
	}
	return err.Error()
}

// exitSignal returns the signal that killed a process, or 0.
func exitSignal(err error) syscall.Signal {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return 0
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return status.Signal()
	}
	return 0
}

// runOnce runs the node's process until it exits. When ctx ends, it stops the process cleanly.
func runOnce(ctx context.Context, self string, n *localnode.Node, stderr *syncPrinter) error {
	cmd := n.Command(self, "start", "--dev", "--config")
	cmd.SysProcAttr = child.Attributes(0) // Ctrl-C reaches only this process, which then stops the node
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	defer input.Close()
	p, err := child.Start(cmd, child.Options{Log: n.Log()})
	if err != nil {
		return err
	}
	stderr.printf("node %d: %s, process %d, log in %s\n", n.ID, n.Broker, p.PID(), n.Log())
	select {
	case <-p.Exited():
		return p.Wait()
	case <-ctx.Done():
	}
	input.Close() // see stopWithDev in package start
	err = p.Wait()
	if exitSignal(err) == syscall.SIGTERM {
		return nil // the node died before it installed its signal handler, so it had not opened any data yet
	}
	return err
}
