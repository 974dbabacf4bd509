package config

import (
	"fmt"
	"regexp/syntax"
	"strings"
)

// The names of the settings in a [TopicPolicy], and their common prefix.
const (
	TopicPolicyPrefix          = "topic.policy."
	PolicyMaxPartitions        = TopicPolicyPrefix + "max.partitions"
	PolicyMinReplicationFactor = TopicPolicyPrefix + "min.replication.factor"
	PolicyMinInsyncReplicas    = TopicPolicyPrefix + "min.insync.replicas"
	PolicyNamePattern          = TopicPolicyPrefix + "name.pattern"
	PolicyProtectedPattern     = TopicPolicyPrefix + "protected.pattern"
)

// TopicPolicy holds the rules for creating, changing and deleting users' topics.
type TopicPolicy struct {
	MaxPartitions, MinReplicationFactor, MinInsyncReplicas int
	// The patterns are valid RE2 expressions. An empty pattern disables its rule.
	NamePattern, ProtectedPattern string
}

func topicPolicyDefs() []*Def {
	return []*Def{
		def(PolicyMaxPartitions, Int, "2147483647", "The most partitions that a topic may be given.").atLeast(1).dynamic(ClusterWide),
		def(PolicyMinInsyncReplicas, Short, "1", "The lowest min.insync.replicas that a topic may be given.").atLeast(1).dynamic(ClusterWide),
		def(PolicyMinReplicationFactor, Short, "1", "The fewest replicas that a partition may be given.").atLeast(1).dynamic(ClusterWide),
		def(PolicyNamePattern, String, "", "An RE2 expression that the whole name of a new topic must match. Empty allows all names.").
			checkedBy(checkTopicPattern).dynamic(ClusterWide),
		def(PolicyProtectedPattern, String, "", "An RE2 expression for the whole names of the topics that cannot be deleted.").
			checkedBy(checkTopicPattern).dynamic(ClusterWide),
	}
}

// TopicPolicy returns the topic.policy.* settings.
func (c *Config) TopicPolicy() TopicPolicy {
	return TopicPolicy{
		MaxPartitions:        int(c.num(PolicyMaxPartitions)),
		MinReplicationFactor: int(c.num(PolicyMinReplicationFactor)),
		MinInsyncReplicas:    int(c.num(PolicyMinInsyncReplicas)),
		NamePattern:          c.text(PolicyNamePattern),
		ProtectedPattern:     c.text(PolicyProtectedPattern),
	}
}

const (
	topicPatternMaxBytes = 8192
	topicNameCharacters  = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._-"
)

func checkTopicPattern(_, value string) string {
	if len(value) > topicPatternMaxBytes {
		return fmt.Sprintf("A pattern may have at most %d bytes", topicPatternMaxBytes)
	}
	parsed, err := syntax.Parse(value, syntax.Perl)
	if err != nil {
		return err.Error()
	}
	return checkTopicLiterals(parsed)
}

// checkTopicLiterals rejects an expression that asks for a character which no topic name has. For example,
// "orders,payments" is a valid expression, but would protect neither topic.
func checkTopicLiterals(re *syntax.Regexp) string {
	for _, r := range re.Rune {
		if re.Op == syntax.OpLiteral && !strings.ContainsRune(topicNameCharacters, r) {
			return fmt.Sprintf("No topic name contains %q. Write a regular expression, such as orders|payments-.*", r)
		}
	}
	for _, sub := range re.Sub {
		if why := checkTopicLiterals(sub); why != "" {
			return why
		}
	}
	return ""
}
