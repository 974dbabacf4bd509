package server

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/config"
)

// anonymous is the principal of a connection without TLS or SASL.
const anonymous = "User:ANONYMOUS"

// checkSuperUsers fails if a new cluster has an authorizer but its nodes are not super users. Such nodes could
// never elect a leader: until a controller has loaded the ACLs from the quorum, it serves only super users.
func checkSuperUsers(nodes localnode.Cluster) error {
	cfg, err := (&NodeFlags{file: nodes[0].File()}).Load(slog.New(slog.DiscardHandler))
	if err != nil || len(nodes) == 1 || !cfg.Authorizer.Enabled || slices.Contains(cfg.Authorizer.SuperUsers, anonymous) {
		return nil // an error from Load is reported later, when the nodes are formatted
	}
	if slices.ContainsFunc(cfg.ControllerListeners, func(name string) bool { return cfg.Protocol(name) != config.Plaintext }) {
		return nil
	}
	return cli.Usagef("with an authorizer, the nodes must be super users to elect a controller, and they connect as %s: add --set super.users=%s", anonymous, anonymous)
}

// devReportEvery is how often `seedlog dev` prints why the cluster is not ready.
const devReportEvery = 10 * time.Second

// reportNotReady prints the latest warnings from each node's log file, because the nodes do not log to the
// terminal.
func reportNotReady(stderr *syncPrinter, nodes localnode.Cluster, waited time.Duration) {
	stderr.printf("the cluster is not ready after %v\n", waited.Round(time.Second))
	for _, n := range nodes {
		for _, line := range lastWarnings(n.Log()) {
			stderr.printf("node %d: %s\n", n.ID, line)
		}
	}
}

const (
	logTailBytes  = 64 << 10
	warningsShown = 2
)

// lastWarnings returns a log's most recent warnings and errors, at most one for each message.
func lastWarnings(path string) (warnings []string) {
	tail, err := readTail(path)
	if err != nil {
		return []string{fmt.Sprint("cannot read its log: ", err)}
	}
	var kinds []string
	for _, line := range slices.Backward(strings.Split(tail, "\n")) {
		fields := strings.Fields(line) // a log line starts with the fields time, level and msg
		if len(fields) < 3 || fields[1] != "level=WARN" && fields[1] != "level=ERROR" || slices.Contains(kinds, fields[2]) {
			continue
		}
		kinds, warnings = append(kinds, fields[2]), append(warnings, strings.TrimPrefix(line, fields[0]+" "))
		if len(warnings) == warningsShown {
			break
		}
	}
	return warnings
}

func readTail(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	tail, err := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-logTailBytes), logTailBytes))
	return string(tail), err
}
