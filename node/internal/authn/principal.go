package authn

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// principalRules map certificate subjects to user names (KIP-371). The first rule that matches
// the whole subject applies.
type principalRules []principalRule

// principalRule is RULE:pattern/replacement/[LU]. The zero value is DEFAULT.
type principalRule struct {
	pattern, whole *regexp.Regexp
	template       string // in the syntax of regexp.Expand
	letterCase     string
}

func parsePrincipalRules(text string) (principalRules, error) {
	const field = `((?:\\.|[^\\/])*)`
	syntax := regexp.MustCompile(`^(?:DEFAULT|RULE:` + field + `/` + field + `/([LU]?))\s*(?:,|$)`)
	var rules principalRules
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return rules, nil
		}
		m := syntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("expected DEFAULT or RULE:pattern/replacement/[LU] at %q", text)
		}
		var rule principalRule
		if strings.HasPrefix(text, "RULE:") {
			var err error
			if rule.pattern, err = regexp.Compile(m[1]); err == nil {
				rule.whole, err = regexp.Compile(`^(?:` + m[1] + `)$`)
			}
			if err != nil {
				return nil, fmt.Errorf("%w (patterns have RE2 syntax, without lookaround or backreferences)", err)
			}
			rule.template, rule.letterCase = expandTemplate(m[2], rule.pattern.NumSubexp()), m[3]
		}
		rules, text = append(rules, rule), text[len(m[0]):]
	}
}

// expandTemplate translates a Java replacement string. A group number takes as many digits as
// still name a group, and a reference to a missing group is literal text.
func expandTemplate(replacement string, groups int) string {
	return regexp.MustCompile(`\\.|\$\{\w+\}|\$\d{0,4}`).ReplaceAllStringFunc(replacement, func(token string) string {
		switch {
		case token[0] == '\\':
			return strings.ReplaceAll(token[1:], "$", "$$")
		case strings.HasPrefix(token, "${"):
			return token
		}
		for end := len(token); end > 1; end-- {
			if n, _ := strconv.Atoi(token[1:end]); n <= groups {
				return "${" + strconv.Itoa(n) + "}" + token[end:]
			}
		}
		return "$" + token
	})
}

func (rules principalRules) user(subject string) (string, error) {
	for _, r := range rules {
		if r.pattern == nil {
			return subject, nil
		}
		if !r.whole.MatchString(subject) {
			continue
		}
		user := r.pattern.ReplaceAllString(subject, r.template)
		switch r.letterCase {
		case "L":
			user = strings.ToLower(user)
		case "U":
			user = strings.ToUpper(user)
		}
		return user, nil
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules matches %q", subject)
}
