package start

import (
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"seedlog/node"
)

// ignoreHangupWithoutTerminal makes a service ignore SIGHUP. Tools send that signal to a service to request a
// reload, and expect the service to keep running. In a terminal, SIGHUP means that the terminal has closed.
func ignoreHangupWithoutTerminal() {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		signal.Ignore(syscall.SIGHUP)
		return
	}
	_ = terminal.Close()
}

// stopSignals returns a channel with the signals that stop a node.
func stopSignals() <-chan os.Signal {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // Notify would undo nohup and ignoreHangupWithoutTerminal
		signal.Notify(signals, syscall.SIGHUP)
	}
	return signals
}

// stopOn stops the node at each signal, and ends the process at the second SIGINT or SIGTERM. SIGHUP is not
// counted, because closing a terminal can send several.
func stopOn(signals <-chan os.Signal, n *node.Node, log *slog.Logger) {
	terminating := false
	for s := range signals {
		if s != syscall.SIGHUP {
			if terminating {
				log.Error("exiting at a second signal; the next start will recover the logs")
				os.Exit(130)
			}
			terminating = true
		}
		log.Info("stopping", "signal", s.String())
		n.Stop()
	}
}

// stopWithDev stops a node of `seedlog dev`, together with all others, when that command closes the node's standard
// input. The system also closes that pipe if the command is killed.
func stopWithDev(n *node.Node) {
	if input, err := os.Stdin.Stat(); err != nil || input.Mode()&os.ModeNamedPipe == 0 {
		return // the node was started by hand
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	n.StopWithCluster()
}
