package livenode

import (
	"log/slog"

	"seedlog/node/event"
)

// logSink turns a node's events into structured log lines.
type logSink struct{ loggers *loggers }

// Emit implements event.Sink.
func (s logSink) Emit(e event.Event) {
	level := slog.LevelInfo
	if l, ok := e.(event.Leveled); ok {
		level = [...]slog.Level{event.Debug: slog.LevelDebug, event.Info: slog.LevelInfo, event.Warn: slog.LevelWarn, event.Error: slog.LevelError}[l.Level()]
	}
	if !s.loggers.enabled(e, level) {
		return
	}
	var f event.Fields
	e.Fields(&f)
	attrs := make([]slog.Attr, len(f.List))
	for i, x := range f.List {
		if x.IsNum {
			attrs[i] = slog.Int64(x.Key, x.Num)
		} else {
			attrs[i] = slog.String(x.Key, x.Text)
		}
	}
	s.loggers.write(level, e.Name(), attrs...)
}
