package protoschema

import (
	"errors"
	"fmt"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

const (
	// The parser finds the column of each reserved name by reading its line from the start.
	reservedColumnsMax = 1 << 27
	// The parser keeps all fields of an option's value on its stack, whose entries are large.
	literalTokensMax = 20_000
)

// scanner checks .proto text against the limits, before the parser builds a tree of it. One scanner counts all the
// sources of a schema.
type scanner struct {
	counts
	reservedColumns int
}

// position is what the scanner knows about the text before a token.
type position struct {
	depth, squares, column int
	keyword                string // the first token of the statement
	last, beforeLast       string
	// Within the braces of an option's value, these are their depth and the tokens so far. Otherwise they are zero.
	literalDepth, literalTokens int
}

func (s *scanner) scan(text string) error {
	var at position
	for text != "" {
		token, blank := nextToken(text)
		text = text[len(token):]
		if token[0] == '/' || !blank {
			s.tokens++
		}
		if !blank {
			s.count(at, token)
			at.pass(token)
		}
		if err := s.check(at, token); err != nil {
			return err
		}
		at.column += len(token)
		if blank && strings.Contains(token, "\n") {
			at.column = len(token) - strings.LastIndexByte(token, '\n')
		}
	}
	return nil
}

func (s *scanner) count(at position, token string) {
	switch {
	case token == "{" && (at.beforeLast == "message" || at.beforeLast == "enum"):
		s.types++
	case token == "=" && at.squares == 0 && at.depth > 0 && at.keyword != "option":
		s.fields++
	case at.keyword == "reserved":
		s.reservedColumns += at.column
	}
}

func (s *scanner) check(at position, token string) error {
	switch {
	case at.depth > schema.NestingMax:
		return errNesting
	case len(token) > schema.NameMaxBytes && isWordByte(token[0]):
		return errLongName
	case at.literalTokens > literalTokensMax:
		return fmt.Errorf("the value of an option has more than %d tokens", literalTokensMax)
	case s.reservedColumns > reservedColumnsMax:
		return errors.New("it has too many reserved names and numbers on long lines")
	}
	return s.counts.check()
}

func (at *position) pass(token string) {
	switch token {
	case "[":
		at.squares++
		at.depth++
	case "]":
		at.squares--
		at.depth--
	case "{", "(", "<":
		at.depth++
	case "}", ")", ">":
		at.depth--
	}
	switch {
	case at.depth < at.literalDepth:
		at.literalDepth = 0
		at.literalTokens = 0
	case at.literalDepth > 0:
		at.literalTokens++
	case token == "{" && at.last == "=":
		at.literalDepth = at.depth
	}
	if token == ";" || token == "{" || token == "}" {
		at.keyword = ""
	} else if at.keyword == "" {
		at.keyword = token
	}
	at.last, at.beforeLast = token, at.last
}

// StoredSize estimates the size of the printed text as a JSON string, without parsing.
func StoredSize(text string) (bytes int) {
	if data, binary := fromBase64(text); binary {
		return len(data)
	}
	for text != "" {
		token, blank := nextToken(text)
		text = text[len(token):]
		if !blank {
			bytes += len(token)
		}
		switch token {
		case "=":
			bytes += 2 // the spaces around it
		case ";":
			bytes += 5 // the indentation, a space after the type, and an escaped line break
		}
	}
	return bytes
}

// nextToken returns the start of a text that is not empty. White space and comments are blank.
func nextToken(text string) (token string, blank bool) {
	switch c := text[0]; {
	case strings.HasPrefix(text, "//"):
		return through(text, "\n"), true
	case strings.HasPrefix(text, "/*"):
		return through(text, "*/"), true
	case c <= ' ':
		return text[:1], true
	case c == '"' || c == '\'':
		return stringToken(text), false
	}
	size := 1
	for isWordByte(text[0]) && size < len(text) && isWordByte(text[size]) {
		size++
	}
	return text[:size], false
}

// through returns a comment with its end.
func through(text, end string) string {
	if i := strings.Index(text[2:], end); i >= 0 {
		return text[:2+i+len(end)]
	}
	return text
}

func stringToken(text string) string {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0], '\n':
			return text[:i+1]
		}
	}
	return text
}

func isWordByte(c byte) bool {
	return c == '_' || ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}
