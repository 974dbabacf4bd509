package consume

import (
	"bytes"
	"fmt"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// forTerminal returns a printer that escapes what a terminal would interpret. The output for a record of plain text
// stays as it is, so a layout can set colors.
func forTerminal(layout printer) printer {
	return func(to []byte, r *kgo.Record) []byte {
		unsafeHeader := func(h kgo.RecordHeader) bool { return !isPlain([]byte(h.Key)) || !isPlain(h.Value) }
		if isPlain(r.Key) && isPlain(r.Value) && !slices.ContainsFunc(r.Headers, unsafeHeader) {
			return layout(to, r)
		}
		return appendEscaped(to, layout(nil, r))
	}
}

func isPlain(b []byte) bool { return utf8.Valid(b) && !bytes.ContainsFunc(b, controlsTerminal) }

func controlsTerminal(c rune) bool { return unicode.IsControl(c) && c != '\n' && c != '\t' }

// appendEscaped escapes control characters and invalid UTF-8. JSON stays valid, because the only control characters
// that it can contain are those written with \u.
func appendEscaped(to, text []byte) []byte {
	for len(text) > 0 {
		c, size := utf8.DecodeRune(text)
		switch {
		case c == utf8.RuneError && size == 1, c < ' ' && controlsTerminal(c):
			to = fmt.Appendf(to, `\x%02x`, text[0])
		case controlsTerminal(c):
			to = fmt.Appendf(to, `\u%04x`, c)
		default:
			to = append(to, text[:size]...)
		}
		text = text[size:]
	}
	return to
}
