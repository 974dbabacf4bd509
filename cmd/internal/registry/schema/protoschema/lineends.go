package protoschema

// In Protobuf, only LF ends a // comment. If a file's lines end in CR alone, its first comment therefore hides the rest of it.
// Parse keeps that rule, because a stored text must keep its meaning. The functions here are for a text that a user gives.

import (
	"fmt"
	"strings"
)

// WithLineFeeds converts a text whose lines all end in CR alone, and returns any other text as it is. A LF at the start
// or the end does not count, because shells and editors add one.
func WithLineFeeds(text string) string {
	if lines := strings.TrimSpace(text); strings.Contains(lines, "\n") || !strings.Contains(lines, "\r") {
		return text
	}

	converted := []byte(strings.ReplaceAll(text, "\r", "\n"))
	lines := string(converted)
	for at := 0; at < len(text); {
		token, blank := nextToken(lines[at:])
		if !blank {
			token, _ = nextToken(text[at:]) // a CR in a string is data
			copy(converted[at:], token)
		}
		at += len(token)
	}
	return string(converted)
}

// CheckLineEnds fails if a // comment goes on after a CR with what looks like a declaration. An editor shows that as a
// line of its own and protoc ignores it, so the author may mean either.
func CheckLineEnds(text string) error {
	for line := 1; text != ""; {
		token, _ := nextToken(text)
		text = text[len(token):]
		if strings.HasPrefix(token, "//") {
			for shown := range strings.SplitSeq(token, "\r") {
				if code, _, _ := strings.Cut(shown, "//"); looksDeclared(code) {
					return fmt.Errorf("the comment in line %d hides %.60q, because a carriage return (CR) alone does not end it: "+
						"save the file with LF or CR LF at the end of every line", line, strings.TrimSpace(code))
				}
			}
		}
		line += strings.Count(token, "\n")
	}
	return nil
}

// looksDeclared reports whether a line has a declaration, or the label of the field on the next line.
func looksDeclared(line string) bool {
	code, _, _ := strings.Cut(line, "/*")
	word := strings.TrimSpace(code)
	return strings.ContainsAny(line, ";{}=") || word == "repeated" || word == "optional" || word == "required"
}
