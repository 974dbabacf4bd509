package links

import (
	"os/exec"
	"runtime"
	"syscall"

	"seedlog/cmd/internal/harness/child"
)

// thread is a dedicated OS thread. The Go runtime never reuses it for other goroutines, so Close ends the
// thread, and with it the thread's network namespace and child processes.
type thread struct{ work chan func() }

func newThread() *thread {
	t := &thread{work: make(chan func())}
	go func() {
		runtime.LockOSThread()
		for fn := range t.work {
			fn()
		}
	}()
	return t
}

// Do runs fn on the thread. The sockets and processes that fn creates belong to the thread's namespace.
func (t *thread) Do(fn func()) {
	done := make(chan struct{})
	t.work <- func() {
		defer close(done)
		fn()
	}
	<-done
}

// Close ends the thread.
func (t *thread) Close() { close(t.work) }

// start starts a process that the kernel kills when the thread ends, so that no node outlives even a killed
// campaign.
func (t *thread) start(cmd *exec.Cmd) (err error) {
	cmd.SysProcAttr = child.Attributes(syscall.SIGKILL)
	t.Do(func() { err = cmd.Start() })
	return err
}
