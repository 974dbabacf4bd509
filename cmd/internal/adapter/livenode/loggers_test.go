package livenode

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"seedlog/node/event"
	"seedlog/node/peer"
	"seedlog/node/quorum"
)

func TestALoggerFollowsTheRootUnlessItHasALevel(t *testing.T) {
	var out strings.Builder
	log := NewLogger(slog.NewTextHandler(&out, nil))
	l := loggersOf(log)
	for _, step := range []struct{ logger, level, wantLevel, want string }{
		{"group", "", "INFO", "quorum-leader-elected plain"},
		{"network", "DEBUG", "DEBUG", "peer-connected quorum-leader-elected plain"},
		{"root", "ERROR", "ERROR", "peer-connected"},
		{"network", "", "ERROR", ""},
		{"root", "TRACE", "TRACE", "peer-connected loading quorum-leader-elected plain"},
		{"quorum", "FATAL", "FATAL", "peer-connected loading plain"},
	} {
		out.Reset()
		l.SetLevel(step.logger, step.level)
		for _, e := range []event.Event{peer.Connected{}, event.Loading{}, quorum.LeaderElected{}} {
			logSink{l}.Emit(e)
		}
		log.With("key", 1).Info("plain")
		var names []string
		for _, m := range regexp.MustCompile(`msg=(\S+)`).FindAllStringSubmatch(out.String(), -1) {
			names = append(names, m[1])
		}
		if got, want := strings.Join(names, " "), strings.TrimSpace("log-level-changed "+step.want); got != want || l.Levels()[step.logger] != step.wantLevel {
			t.Errorf("after %s=%s: level %s and lines %q, want %s and %q", step.logger, step.level, l.Levels()[step.logger], got, step.wantLevel, want)
		}
	}
}

func TestAuditEventsIgnoreLevelsAndStayOnOneLine(t *testing.T) {
	var out strings.Builder
	l := loggersOf(NewLogger(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelError})))
	l.SetLevel(event.RootLogger, "FATAL")
	out.Reset()
	logSink{l}.Emit(event.Audit{Resource: "GROUP:a\n\x1b result=SUCCESS"})
	if !strings.Contains(out.String(), `resource="GROUP:a\n\x1b result=SUCCESS"`) {
		t.Errorf("logged %q", out.String())
	}
}
