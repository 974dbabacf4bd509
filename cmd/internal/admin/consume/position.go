package consume

import (
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
)

// position is a place in each partition, where `consume` starts or stops.
type position struct {
	kind   positionKind
	offset int64     // of atOffset; for fromEnd, zero or negative
	time   time.Time // of atTime
}

type positionKind int

const (
	fromEnd positionKind = iota
	atStart
	atOffset
	atTime
)

// parsePosition parses the value of the named flag.
func parsePosition(flag, text string, now time.Time) (position, error) {
	switch text {
	case "start", "beginning", "earliest":
		return position{kind: atStart}, nil
	case "end", "latest":
		return position{kind: fromEnd}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && strings.HasPrefix(text, "-") {
		return position{kind: fromEnd, offset: n}, nil
	} else if err == nil {
		return position{kind: atOffset, offset: n}, nil
	}
	if at, ok := cli.ParseTime(text, now); ok {
		return position{kind: atTime, time: at}, nil
	}
	return position{}, cli.Usagef("--%s is %q: use start, end, a number, -N, %s", flag, text, cli.TimeForms)
}

func (p position) isEnd() bool { return p.kind == fromEnd && p.offset == 0 }

// millis returns the time for ListOffsets, which gives negative times other meanings.
func (p position) millis() int64 { return max(p.time.UnixMilli(), 0) }

// forClient returns the position for the client library to resolve.
func (p position) forClient() kgo.Offset {
	switch p.kind {
	case atStart:
		return kgo.NewOffset().AtStart()
	case atOffset:
		return kgo.NewOffset().At(p.offset)
	case atTime:
		return kgo.NewOffset().AfterMilli(p.millis())
	}
	return kgo.NewOffset().AtEnd().Relative(p.offset)
}

// resolve returns the offset in a log with the given bounds. byTime is the leader's answer for a time, which is -1
// if all records are older.
func (p position) resolve(start, end, byTime int64) int64 {
	switch {
	case p.kind == atStart:
		return start
	case p.kind == atOffset:
		return max(start, p.offset)
	case p.kind == atTime && byTime >= 0:
		return max(start, byTime)
	}
	return max(start, end+p.offset)
}
