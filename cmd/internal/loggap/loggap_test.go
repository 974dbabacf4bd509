package loggap

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type leader struct {
	localStart, newest    int64
	policy                string
	listCode, configsCode int16
}

func (l leader) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		offset := map[int64]int64{-4: l.localStart, -3: l.newest}[list.Topics[0].Partitions[0].Timestamp]
		partitions := []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset, ErrorCode: l.listCode}}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: partitions}}}, nil
	}
	configs := []kmsg.DescribeConfigsResponseResourceConfig{{Value: &l.policy}}
	return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{Configs: configs, ErrorCode: l.configsCode}}}, nil
}

func TestAnEmptyResponseAloneIsNoGap(t *testing.T) {
	const offset, stable, end = 5, 8, 10
	for name, c := range map[string]struct {
		read   Read
		leader leader
		want   int64
	}{
		"a gap":                            {Read{}, leader{policy: "compact,delete", newest: 4}, end},
		"a gap before an open transaction": {Read{CommittedOnly: true}, leader{policy: "compact", newest: stable}, stable},
		"a gap with hidden settings":       {Read{}, leader{configsCode: kerr.TopicAuthorizationFailed.Code}, end},
		"a quota":                          {Read{Throttled: true}, leader{policy: "compact"}, offset},
		"a download":                       {Read{}, leader{policy: "compact", localStart: 6}, offset},
		"no compaction":                    {Read{}, leader{policy: "delete"}, offset},
		"a withheld record":                {Read{}, leader{policy: "compact", newest: offset}, offset},
		"a log that has grown":             {Read{}, leader{policy: "compact", newest: end}, offset},
		"a former leader":                  {Read{}, leader{policy: "compact", listCode: kerr.NotLeaderForPartition.Code}, offset},
	} {
		c.read.Offset, c.read.Result = offset, &kmsg.FetchResponseTopicPartition{LastStableOffset: stable, HighWatermark: end}
		if got, err := c.read.End(t.Context(), c.leader); got != c.want || err != kerr.ErrorForCode(c.leader.listCode) {
			t.Errorf("%s: the reader continues at %d with error %v, want %d", name, got, err, c.want)
		}
	}
}
