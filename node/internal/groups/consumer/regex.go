package consumer

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"seedlog/node/internal/groups/membership"
	"seedlog/node/internal/security/acl"
)

// regexSizeMax bounds the size that a regular expression has once its repetitions are expanded, so that x{100}
// counts as about 100. The bound is twice the length of the longest expression that a record can hold.
const regexSizeMax = 1 << 16

// compile returns a matcher for whole topic names. The syntax is RE2's, as in Kafka.
func compile(expr string) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if expandedSize(tree) > regexSizeMax {
		return nil, fmt.Errorf("its repetitions expand to more than %d elements", regexSizeMax)
	}
	return regexp.Compile("^(?:" + tree.String() + ")$")
}

func expandedSize(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += expandedSize(sub) * max(re.Min, re.Max, 1)
	}
	return n
}

// resolveRegexes records which topics each subscribed expression matches, and reports whether that
// has changed.
func (c *Change) resolveRegexes() bool {
	before := len(c.Outcome.Records)
	for _, expr := range membership.SortedKeys(c.resolved) {
		if c.regexes[expr] == 0 {
			c.Put(typeRegex, expr, nil)
		}
	}
	for _, expr := range membership.SortedKeys(c.regexes) {
		old, known := c.resolved[expr]
		if known && c.checked == c.env.Image.Offset+1 {
			continue
		}
		re, err := compile(expr)
		if err != nil {
			continue // Kafka stored this expression, but it does not compile here; keep its recorded matches
		}
		var topics []string
		for t := range c.env.Image.Topics() {
			if re.MatchString(t.Name) && c.visible(expr, t.Name) {
				topics = append(topics, t.Name)
			}
		}
		if !known || !slices.Equal(old, topics) {
			c.Put(typeRegex, expr, &regexValue{topics, c.env.Image.Offset, c.env.NowMs})
		}
	}
	return len(c.Outcome.Records) > before
}

// viewer is the member whose ACLs decide which topics a regular expression matches. The member keeps that role
// for as long as it subscribes to the expression. Otherwise members with different ACLs would cause a
// rebalance with each heartbeat.
type viewer struct {
	member  string
	subject acl.Subject
}

// offerViewer makes v the viewer of an expression that has none.
func (c *Change) offerViewer(expr string, v viewer) {
	if expr == "" || !c.env.Settings.Authorized {
		return
	}
	for e, old := range c.viewers { //order: filters a map
		if m := c.Members[old.member]; m == nil || m.regex() != e {
			delete(c.viewers, e)
		}
	}
	if _, ok := c.viewers[expr]; !ok {
		v.subject.ACLs = nil // do not keep these ACLs, which would become stale; Change.visible fills in the current ones
		c.viewers[expr], c.checked = v, 0
	}
}

// visible reports whether ACLs allow expr to match topic. They do if the expression's [viewer] may describe
// the topic. An expression has no viewer right after the group is loaded. If ACLs are enabled, such an
// expression may match only the topics that it already matched.
func (c *Change) visible(expr, topic string) bool {
	v, ok := c.viewers[expr]
	if !ok {
		_, matched := slices.BinarySearch(c.resolved[expr], topic)
		return matched || !c.env.Settings.Authorized
	}
	v.subject.ACLs = c.env.Image.ACLs()
	return v.subject.Can(acl.Describe, acl.Topic(topic))
}
