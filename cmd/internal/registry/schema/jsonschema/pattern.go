package jsonschema

import (
	"crypto/sha256"
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

const (
	patternMaxBytes = 4096
	// patternsMaxSize limits the instructions and character ranges of all patterns of a schema.
	patternsMaxSize = 500_000
)

// pattern is a regular expression, which Go may be unable to run.
type pattern struct {
	text   string
	digest [sha256.Size]byte // of the text, to compare it in constant time
	// regexp is nil if there is a failure. malformed means that the engines of other languages would fail too.
	regexp    *regexp.Regexp
	failure   string
	malformed bool
	// prefix is the start of every text that matches.
	prefix       string
	instructions int
}

// patterns compiles the patterns of one schema.
type patterns struct {
	byText map[string]*pattern
	size   int
}

func (ps *patterns) compile(text string) *pattern {
	if p := ps.byText[text]; p != nil {
		return p
	}
	p := &pattern{text: text, digest: sha256.Sum256([]byte(text))}
	if err := ps.fill(p); err != nil {
		p.failure = err.Error()
		if cause, ok := errors.AsType[*syntax.Error](err); ok {
			p.failure = cause.Code.String()
			p.malformed = isMalformed(text, cause.Code)
		}
	}
	if ps.byText == nil {
		ps.byText = map[string]*pattern{}
	}
	ps.byText[text] = p
	return p
}

var errPatternsTooLarge = errors.New("the patterns are too large")

func (ps *patterns) fill(p *pattern) error {
	if len(p.text) > patternMaxBytes || !ps.reserve(parsingSize(p.text)) {
		return errPatternsTooLarge
	}
	text := withGoEscapes(p.text)
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return err
	}
	p.instructions = instructions(tree)
	p.prefix = anchoredPrefix(tree)
	if !ps.reserve(p.instructions) {
		return errPatternsTooLarge
	}
	// The empty group keeps Go from building a one-pass matcher, which copies a class for each repetition.
	p.regexp, err = regexp.Compile("()" + text)
	return err
}

func (ps *patterns) reserve(size int) bool {
	if ps.size+size > patternsMaxSize {
		return false
	}
	ps.size += size
	return true
}

// parsingSize allows for Unicode classes, which have hundreds of ranges, and for folding the case of wide ranges.
func parsingSize(text string) int {
	size := 20 + len(text) + 500*(strings.Count(text, `\p`)+strings.Count(text, `\P`))
	hasFlags := strings.Count(text, "(?") > strings.Count(text, "(?:")
	beyondASCII := strings.Contains(text, `\x`) || strings.Contains(text, `\u`) || utf8.RuneCountInString(text) < len(text)
	if hasFlags && beyondASCII {
		size += 20_000 * strings.Count(text, "-")
	}
	return size
}

func instructions(tree *syntax.Regexp) int {
	size := 1
	if tree.Op == syntax.OpLiteral {
		size = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		size += instructions(sub)
	}
	if tree.Op == syntax.OpRepeat {
		size *= max(tree.Min, tree.Max, 1)
	}
	return size
}

// isMalformed recognizes unbalanced brackets. JavaScript has the classes [] and [^], which Go takes to be unfinished.
func isMalformed(text string, code syntax.ErrorCode) bool {
	switch code {
	case syntax.ErrMissingBracket, syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrTrailingBackslash:
		return !strings.Contains(text, "[]") && !strings.Contains(text, "[^]")
	}
	return false
}

// withGoEscapes turns \u00e9 into \x{00e9}.
func withGoEscapes(text string) string {
	var out strings.Builder
	for {
		before, after, _ := strings.Cut(text, `\`)
		if after == "" {
			return out.String() + text
		}
		if len(after) >= 5 && after[0] == 'u' && strings.Trim(after[1:5], "0123456789abcdefABCDEF") == "" {
			out.WriteString(before + `\x{` + after[1:5] + "}")
			text = after[5:]
		} else {
			out.WriteString(before + `\` + after[:1])
			text = after[1:]
		}
	}
}

func anchoredPrefix(tree *syntax.Regexp) string {
	if tree.Op != syntax.OpConcat || len(tree.Sub) < 2 || tree.Sub[0].Op != syntax.OpBeginText {
		return ""
	}
	if first := tree.Sub[1]; first.Op == syntax.OpLiteral && first.Flags&syntax.FoldCase == 0 {
		return string(first.Rune)
	}
	return ""
}

// excludes reports whether it is certain that no text matches both patterns.
func (p *pattern) excludes(other *pattern) bool {
	return !strings.HasPrefix(p.prefix, other.prefix) && !strings.HasPrefix(other.prefix, p.prefix)
}

// match returns known = false if the pattern cannot be run.
func (m *meter) match(p *pattern, text string) (matches, known bool) {
	if p.regexp == nil || !m.spend(2+len(text)*p.instructions/32) {
		return false, false
	}
	return p.regexp.MatchString(text), true
}
