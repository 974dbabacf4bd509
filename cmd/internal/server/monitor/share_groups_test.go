package monitor

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestShareGroupLagIsExported(t *testing.T) {
	n := newTestNode(t, "http.metrics.max.series", "1")
	n.start()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.node.Addr()))
	n.must(err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(n.Context(), 1, 1, nil, "__share_group_state")
	n.must(err)
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 2, -1)
	for _, group := range []string{"a", "b"} {
		altered, err := admin.AlterShareGroupOffsets(n.Context(), group, offsets)
		n.must(err)
		n.must(altered.Error())
	}
	// Poll, because a scrape omits the lags if the coordinator is slow to supply them.
	for until := time.Now().Add(time.Minute); time.Now().Before(until) && !strings.Contains(n.expect("/metrics", 200), "seedlog_share_group_lag_records"); {
		time.Sleep(10 * time.Millisecond)
	}
	n.expect("/metrics", 200, `seedlog_series_truncated{kind="share_group"} 1`,
		`seedlog_share_group_start_offset{group="a",partition="0",topic="t"} 2`,
		`seedlog_share_group_lag_records{group="a",partition="0",topic="t"} 3`)
}
