package server

import (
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

// clusterStops tells a node of `seedlog dev` to stop together with all others. Other nodes ignore the signal.
const clusterStops = syscall.SIGUSR2

// stopSignals returns a channel with the signals that stop a node.
func stopSignals(dev bool) <-chan os.Signal {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if dev {
		signal.Notify(signals, clusterStops)
	}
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
		if s == clusterStops {
			n.StopWithCluster()
			continue
		}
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
