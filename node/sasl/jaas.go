package sasl

import (
	"fmt"
	"slices"
	"strings"
)

// ParseJAAS reads the value of sasl.jaas.config, which holds one module:
//
//	CLASS required name="value" ...;
//
// Errors give a position and never quote the text.
func ParseJAAS(text string) (LoginModule, error) {
	p := &jaasParser{text: text}
	m := p.module()
	if p.more() {
		p.fail("nothing after the login module's semicolon")
	}
	return m, p.err
}

// ParseJAASFile reads a file as java.security.auth.login.config names it, and returns the
// modules by section:
//
//	KafkaServer { MODULE; ... }; ...
func ParseJAASFile(text string) (map[string][]LoginModule, error) {
	p := &jaasParser{text: strings.TrimPrefix(text, "\ufeff")}
	sections := map[string][]LoginModule{}
	for p.more() {
		name := p.word("a section name")
		p.expect('{')
		for p.err == nil && !p.accept('}') {
			sections[name] = append(sections[name], p.module())
		}
		p.expect(';')
	}
	return sections, p.err
}

// jaasParser keeps its first error and reads nothing after it.
type jaasParser struct {
	text string
	at   int
	err  error
}

func (p *jaasParser) fail(expected string) {
	if p.err == nil {
		before := p.text[:p.at]
		p.err = fmt.Errorf("invalid JAAS configuration at line %d, column %d: expected %s",
			1+strings.Count(before, "\n"), p.at-strings.LastIndexByte(before, '\n'), expected)
	}
}

func (p *jaasParser) module() LoginModule {
	const flags = "required, requisite, sufficient or optional"
	m := LoginModule{Class: p.word("a login module"), Options: map[string]string{}}
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(p.word(flags))) {
		p.fail(flags)
	}
	for p.err == nil && !p.accept(';') {
		name := p.word("an option or a semicolon")
		p.expect('=')
		m.Options[name] = p.word("a value")
	}
	return m
}

// more skips space and comments, and reports whether a token follows.
func (p *jaasParser) more() bool {
	for p.err == nil && p.at < len(p.text) {
		switch rest := p.text[p.at:]; {
		case rest[0] <= ' ':
			p.at++
		case strings.HasPrefix(rest, "/*"):
			_, rest, _ = strings.Cut(rest[2:], "*/")
			p.at = len(p.text) - len(rest)
		case strings.HasPrefix(rest, "//"):
			_, rest, _ = strings.Cut(rest, "\n")
			p.at = len(p.text) - len(rest)
		default:
			return true
		}
	}
	return false
}

func (p *jaasParser) accept(c byte) bool {
	if !p.more() || p.text[p.at] != c {
		return false
	}
	p.at++
	return true
}

func (p *jaasParser) expect(c byte) {
	if !p.accept(c) {
		p.fail(fmt.Sprintf("%q", c))
	}
}

// word reads a bare or quoted string.
func (p *jaasParser) word(what string) string {
	if p.accept('"') || p.accept('\'') {
		return p.quoted(p.text[p.at-1])
	}
	start := p.at
	for p.at < len(p.text) && p.text[p.at] > ' ' && strings.IndexByte(`=;{}"'/`, p.text[p.at]) < 0 {
		p.at++
	}
	if p.at == start {
		p.fail(what)
	}
	return p.text[start:p.at]
}

func (p *jaasParser) quoted(quote byte) string {
	var b strings.Builder
	for p.at < len(p.text) && p.text[p.at] != '\n' {
		c := p.text[p.at]
		p.at++
		switch {
		case c == quote:
			return b.String()
		case c == '\\' && p.at < len(p.text):
			b.WriteString(p.escape())
		default:
			b.WriteByte(c)
		}
	}
	p.fail("a closing quote")
	return ""
}

// escape reads what follows a backslash, as java.io.StreamTokenizer does.
func (p *jaasParser) escape() string {
	start, octal := p.at, rune(0)
	for p.at < min(start+3, len(p.text)) && octal < 0o40 && '0' <= p.text[p.at] && p.text[p.at] <= '7' {
		octal = octal<<3 | rune(p.text[p.at]-'0')
		p.at++
	}
	if p.at > start {
		return string(octal)
	}
	p.at++
	if i := strings.IndexByte("abfnrtv", p.text[start]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	return p.text[start:p.at]
}
