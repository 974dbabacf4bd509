package declared

import (
	"slices"
	"strconv"
	"strings"
)

// replicaCounts are the broker settings that cannot be met if they exceed the number of brokers. min.insync.replicas is not
// among them, because a partition never needs more in-sync replicas than it has replicas.
var replicaCounts = []string{
	"default.replication.factor", "offsets.topic.replication.factor", "transaction.state.log.replication.factor",
	"share.coordinator.state.topic.replication.factor", "topic.policy.min.replication.factor", "topic.policy.min.insync.replicas",
}

// Fit lowers the numbers of replicas in f to the number of brokers, so that a file for production works in a small test cluster.
func (f *File) Fit(brokers int) {
	for i, t := range f.Topics {
		f.Topics[i].Replicas = int16(min(int(t.Replicas), brokers))
	}
	for i, s := range f.Settings {
		if s.Value != nil {
			f.Settings[i].Value = new(FitSetting(s.Name, *s.Value, brokers))
		}
	}
}

// Fits reports whether [File.Fit] would change nothing.
func (f *File) Fits(brokers int) bool {
	return !slices.ContainsFunc(f.Topics, func(t Topic) bool { return int(t.Replicas) > brokers }) &&
		!slices.ContainsFunc(f.Settings, func(s Setting) bool { return s.Value != nil && FitSetting(s.Name, *s.Value, brokers) != *s.Value })
}

// FitSetting returns the value of a broker setting, lowered to the number of brokers if it asks for more replicas.
func FitSetting(name, value string, brokers int) string {
	count, err := strconv.ParseInt(strings.TrimSpace(value), 10, 16)
	if err == nil && int(count) > brokers && slices.Contains(replicaCounts, name) {
		return strconv.Itoa(brokers)
	}
	return value
}
