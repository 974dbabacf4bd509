package main

import (
	"log"
	"regexp"
	"strings"
)

// An allowance accepts and explains a known difference from Kafka. Its first two fields are patterns that must
// match a whole string. In them, * matches any text, and A|B matches the word A or the word B.
type allowance struct {
	cases      string // matches the name of a test case
	difference string // matches a difference as it is printed: "PATH: seedlog=VALUE kafka=VALUE"
	reason     string
}

// allowList tracks which allowances have matched.
type allowList []allowEntry

type allowEntry struct {
	allowance
	pattern *regexp.Regexp
	used    bool
}

// eitherWord matches the A|B syntax of an allowance's pattern, after regexp.QuoteMeta has escaped the pattern.
var eitherWord = regexp.MustCompile(`(\w+)\\\|(\w+)`)

func newAllowList(allowances []allowance) allowList {
	var list allowList
	for _, a := range allowances {
		if a.reason == "" {
			log.Fatalf("allow-list entry %q has no reason", a.cases)
		}
		pattern := strings.ReplaceAll(regexp.QuoteMeta(a.cases+"\n"+a.difference), `\*`, ".*")
		pattern = eitherWord.ReplaceAllString(pattern, "(?:$1|$2)")
		list = append(list, allowEntry{allowance: a, pattern: regexp.MustCompile("^" + pattern + "$")})
	}
	return list
}

// allows reports whether an entry matches, and marks the first such entry as used.
func (l allowList) allows(name, difference string) bool {
	for i := range l {
		if l[i].pattern.MatchString(name + "\n" + difference) {
			l[i].used = true
			return true
		}
	}
	return false
}

// stale returns the entries that matched nothing.
func (l allowList) stale() []allowance {
	var stale []allowance
	for _, e := range l {
		if !e.used {
			stale = append(stale, e.allowance)
		}
	}
	return stale
}
