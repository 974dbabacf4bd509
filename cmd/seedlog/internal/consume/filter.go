package consume

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// filter selects records by the values of --key and --header.
type filter struct {
	keys    []string
	headers []string // each is name=value, or only a name
}

func (f filter) empty() bool { return len(f.keys) == 0 && len(f.headers) == 0 }

// matches reports whether r has one of the keys and all of the headers.
func (f filter) matches(r *kgo.Record) bool {
	if len(f.keys) > 0 && (r.Key == nil || !slices.Contains(f.keys, string(r.Key))) {
		return false
	}
	for _, wanted := range f.headers {
		name, value, hasValue := strings.Cut(wanted, "=")
		isWanted := func(h kgo.RecordHeader) bool { return h.Key == name && (!hasValue || string(h.Value) == value) }
		if !slices.ContainsFunc(r.Headers, isWanted) {
			return false
		}
	}
	return true
}
