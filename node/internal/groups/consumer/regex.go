package consumer

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"seedlog/node/internal/groups/membership"
	"seedlog/node/internal/security/acl"
	"seedlog/node/meta"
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
	for expr := range c.matches { //order: filters a map
		if c.regexes[expr] == 0 {
			delete(c.matches, expr)
		}
	}
	for _, expr := range membership.SortedKeys(c.regexes) {
		old, known := c.resolved[expr]
		if known && c.checked == c.env.Image.Offset+1 {
			continue
		}
		topics, err := c.match(expr)
		if err != nil {
			continue // Kafka stored this expression, but it does not compile here; keep its recorded matches
		}
		if !known || !slices.Equal(old, topics) {
			c.Put(typeRegex, expr, &regexValue{topics, c.env.Image.Offset, c.env.NowMs})
		}
	}
	return len(c.Outcome.Records) > before
}

// matches holds the topics that an expression matched among some names, under some ACLs.
type matches struct {
	topics []string // sorted; never changed in place
	among  meta.TopicSet
	acls   *meta.ACLs
	viewed bool
}

// match returns the sorted topics that expr matches. Unless the ACLs or the viewer have changed, it tests only
// the names that were created since its last call.
func (c *Change) match(expr string) ([]string, error) {
	image := c.env.Image
	m := c.matches[expr]
	_, viewed := c.viewers[expr]
	accessChanged := m.acls != image.ACLs() || !m.viewed || !viewed
	if c.env.Settings.Authorized && accessChanged {
		m = matches{}
	}
	var re *regexp.Regexp
	var created, deleted []string
	for name, exists := range image.TopicSet().Since(m.among) {
		if !exists {
			deleted = append(deleted, name)
			continue
		}
		if re == nil {
			var err error
			if re, err = compile(expr); err != nil {
				return nil, err
			}
		}
		if re.MatchString(name) && c.visible(expr, name) {
			created = append(created, name)
		}
	}
	if len(created)+len(deleted) > 0 {
		m.topics = slices.DeleteFunc(membership.SortedSet(slices.Concat(m.topics, created)), func(name string) bool {
			_, gone := slices.BinarySearch(deleted, name)
			return gone
		})
	}
	c.matches[expr] = matches{m.topics, image.TopicSet(), image.ACLs(), viewed}
	return m.topics, nil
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
		c.viewers[expr] = v
		c.checked = 0
		delete(c.matches, expr)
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
