package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
)

func TestHealthWarnsOfAPartitionThatCouldSpanMoreZones(t *testing.T) {
	const run = "[t-0]. Run: seedlog cluster rebalance"
	for name, c := range map[string]struct {
		zones            string // one letter for each broker from 1; "-" is a broker without a rack
		replicas, adding ids
		fenced, cordoned int32
		want             string // the end of the warning
	}{
		"three zones":                {zones: "abcb", replicas: ids{1, 2, 3}},
		"two of three zones":         {zones: "abcb", replicas: ids{1, 2, 4}, want: run},
		"two replicas in two zones":  {zones: "abcb", replicas: ids{1, 2}},
		"two replicas in one zone":   {zones: "abcb", replicas: ids{2, 4}, want: run},
		"there are only two zones":   {zones: "abab", replicas: ids{1, 2, 3}},
		"more replicas than zones":   {zones: "abcb", replicas: ids{1, 2, 3, 4}},
		"no racks":                   {zones: "----", replicas: ids{1, 2, 3}},
		"unknown racks may differ":   {zones: "ab--", replicas: ids{1, 3, 4}},
		"the repair is not complete": {zones: "abcb", replicas: ids{1, 2, 3, 4}, adding: ids{3}, want: run},
		"the third zone is cordoned": {zones: "abcb", replicas: ids{1, 2, 4}, cordoned: 3},
		"the third zone is down":     {zones: "abcb", replicas: ids{1, 2, 4}, fenced: 3, want: "brokers 3 are back in sync. Run: seedlog cluster rebalance"},
		"one broker has no rack":     {zones: "abcb-", replicas: ids{1, 2, 4}, want: "set broker.rack on brokers 5. Run: seedlog cluster rebalance"},
	} {
		var h Health
		s := State{topics: kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{0: {Topic: "t", Replicas: c.replicas}}}}}
		for i, zone := range c.zones {
			id := int32(i + 1)
			s.Brokers = append(s.Brokers, Broker{ID: id, Rack: new(strings.Trim(string(zone), "-")), Fenced: id == c.fenced})
			dirs := []kmsg.DescribeLogDirsResponseDir{{IsCordoned: id == c.cordoned}}
			h.dirs = append(h.dirs, cli.BrokerDirs{Broker: id, Response: &kmsg.DescribeLogDirsResponse{Dirs: dirs}})
		}

		h.checkSpread(&s, map[string]map[int32][]int32{"t": {0: c.adding}})

		got := strings.Join(h.Warnings, "\n")
		if !strings.HasSuffix(got, c.want) || (got == "") != (c.want == "") || len(h.UnderSpread) != len(h.Warnings) {
			t.Errorf("%s: %q for %v, want it to end in %q", name, got, h.UnderSpread, c.want)
		}
	}
}
