package mutant

import (
	"go/scanner"
	"go/token"
	"slices"
	"strings"
)

// word is a token of Go source.
type word struct {
	text     string
	from, to int // to includes a following comma that was left out
	// opens is set if a line could begin with the word, however the source is formatted.
	opens bool
}

// words returns the tokens of some source, without comments, semicolons and the commas that only end a line.
func words(source string) (list []word) {
	var s scanner.Scanner
	file := token.NewFileSet().AddFile("", -1, len(source))
	s.Init(file, []byte(source), nil, 0)
	for previous := token.SEMICOLON; previous != token.EOF; {
		pos, tok, text := s.Scan()
		if text == "" {
			text = tok.String()
		}
		closes := tok == token.RPAREN || tok == token.RBRACE || tok == token.RBRACK || tok == token.EOF
		if n := len(list); closes && previous == token.COMMA && n > 1 {
			list[n-2].to, list = list[n-1].to, list[:n-1]
		}
		if at := file.Offset(pos); tok != token.SEMICOLON && tok != token.EOF {
			opens := closes || slices.Contains(lineEnds, previous) || strings.Contains(source[list[len(list)-1].to:at], "\n")
			list = append(list, word{text, at, at + len(text), opens})
		}
		previous = tok
	}
	return list
}

var lineEnds = []token.Token{token.SEMICOLON, token.LBRACE, token.LPAREN, token.COMMA, token.COLON, token.LAND, token.LOR}

// matches returns an edit for each place where the hunk's old lines occur in a declaration, which begins at the
// given offset of its file. They must match whole statements or list items: "return a" does not match
// "return a + b". A hunk without old lines adds its new lines after the declaration.
func (h hunk) matches(decl string, offset int) (found []edit) {
	old, all := words(h.old), words(decl)
	if len(old) == 0 {
		return []edit{{offset + len(decl), offset + len(decl), "\n" + h.new}}
	}
	text := ""
	if list := words(h.new); len(list) > 0 {
		text = h.new[list[0].from:list[len(list)-1].to]
	}
	last := old[len(old)-1]
	if last.text == "{" {
		text += "\n" // the rest of a short function may follow on the same line
	}
	for i := 0; i+len(old) <= len(all); i++ {
		next := i + len(old)
		if !all[i].opens || !slices.EqualFunc(all[i:next], old, func(a, b word) bool { return a.text == b.text }) {
			continue
		}
		end := all[next-1].from + len(last.text)
		if last.to > last.from+len(last.text) { // the old lines end with a comma
			if next < len(all) && all[next].text == "," {
				next++
			}
			end = all[next-1].to
		}
		if next == len(all) || all[next].opens {
			found = append(found, edit{offset + all[i].from, offset + end, text})
		}
	}
	return found
}
