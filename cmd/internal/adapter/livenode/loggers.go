package livenode

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"path"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seedlog/node/coord"
	"seedlog/node/event"
)

// loggerByPackage maps a package name to the logger for the events that the package declares. Events of other
// packages go to the root logger.
var loggerByPackage = map[string]string{
	"controller": "controller",
	"quorum":     "quorum",
	"replica":    "replica",
	"cleaner":    "cleaner",
	"conn":       "security", "authn": "security", "acl": "security",
	"peer": "network", "throttle": "network",
	"group": "group", "coord": "group",
	"txn": "transaction", "txnrpc": "transaction",
	"tiering": "tiering", "bucket": "tiering", "backup": "tiering",
}

// storageLogger is not in loggerByPackage: its events are declared in package event, so loggerOf selects them
// by type.
const storageLogger = "storage"

func loggerOf(e event.Event) string {
	switch e.(type) {
	case event.Storage, event.Loading, event.CheckpointFailed, event.LogStray:
		return storageLogger
	case event.ConnectionClosed, event.AcceptFailed, event.RequestMalformed:
		return "network"
	case event.LeaderBegan, event.PartitionFailed:
		return "replica"
	case coord.TxnShardEvent:
		return "transaction"
	}
	return loggerByPackage[path.Base(reflect.TypeOf(e).PkgPath())]
}

// levelByName maps Kafka's log level names to slog levels. No event is below DEBUG or above ERROR, so TRACE
// acts like DEBUG, and FATAL suppresses all events.
var levelByName = map[string]slog.Level{
	"TRACE": slog.LevelDebug, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError + 1,
}

// loggers filters log lines by per-logger levels that can change at run time. If no level is set, the
// handler's own level applies. It implements event.Loggers.
type loggers struct {
	handler slog.Handler
	// embedded is set if the handler belongs to a program that embeds the node. The level of such a handler also
	// applies to audit events, which otherwise ignore all levels.
	embedded bool

	mu  sync.Mutex                        // serializes changes
	set atomic.Pointer[map[string]string] // levels by logger; nil until the first change
}

// NewLogger returns a logger to pass to [Host]. Its level follows that of the node's root logger. If Host gets
// any other logger, level changes affect only the node's events, and not lines that are logged directly.
func NewLogger(h slog.Handler) *slog.Logger {
	return slog.New(rootHandler{h, &loggers{handler: h}})
}

func loggersOf(log *slog.Logger) *loggers {
	if h, ok := log.Handler().(rootHandler); ok {
		return h.loggers
	}
	return &loggers{handler: log.Handler(), embedded: true}
}

// levelOf returns the level that is set for a logger or else for the root, or "".
func (l *loggers) levelOf(logger string) string {
	set := l.set.Load()
	if set == nil {
		return ""
	}
	return cmp.Or((*set)[logger], (*set)[event.RootLogger])
}

func (l *loggers) passes(logger string, level slog.Level) bool {
	if name := l.levelOf(logger); name != "" {
		return level >= levelByName[name]
	}
	return l.handler.Enabled(context.Background(), level)
}

func (l *loggers) enabled(e event.Event, level slog.Level) bool {
	if _, ok := e.(event.Audit); ok {
		return !l.embedded || l.handler.Enabled(context.Background(), level)
	}
	if l.set.Load() == nil {
		return l.passes(event.RootLogger, level)
	}
	return l.passes(loggerOf(e), level)
}

// write logs a line without checking it against the configured levels.
func (l *loggers) write(level slog.Level, message string, attrs ...slog.Attr) {
	r := slog.NewRecord(time.Now(), level, message, 0)
	r.AddAttrs(attrs...)
	_ = l.handler.Handle(context.Background(), r) // there is nowhere to report a failure of the log
}

// Levels implements event.Loggers.
func (l *loggers) Levels() map[string]string {
	initial := "FATAL"
	for _, name := range []string{"ERROR", "WARN", "INFO", "DEBUG"} {
		if l.handler.Enabled(context.Background(), levelByName[name]) {
			initial = name
		}
	}
	levels := map[string]string{}
	for _, logger := range slices.AppendSeq([]string{event.RootLogger, storageLogger}, maps.Values(loggerByPackage)) {
		levels[logger] = cmp.Or(l.levelOf(logger), initial)
	}
	return levels
}

// SetLevel implements event.Loggers. The change is logged regardless of the levels, so that a reader of the
// log knows why some kinds of lines stop appearing.
func (l *loggers) SetLevel(logger, level string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := map[string]string{}
	if old := l.set.Load(); old != nil {
		maps.Copy(next, *old)
	}
	next[logger] = level
	l.set.Store(&next)
	l.write(slog.LevelWarn, "log-level-changed", slog.String("logger", logger), slog.String("to", l.Levels()[logger]))
}

// rootHandler applies the root level to the lines that are not events.
type rootHandler struct {
	slog.Handler
	loggers *loggers
}

func (h rootHandler) Enabled(_ context.Context, level slog.Level) bool {
	return h.loggers.passes(event.RootLogger, level)
}

func (h rootHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return rootHandler{h.Handler.WithAttrs(attrs), h.loggers}
}

func (h rootHandler) WithGroup(name string) slog.Handler {
	return rootHandler{h.Handler.WithGroup(name), h.loggers}
}
