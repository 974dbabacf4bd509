package wire

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/api/apitest"
)

// The test encodes each version of each request with kmsg, using a long name for every string. TextBytes,
// which scans the encoded bytes with the layout from LayoutOf, must count all of those names.
func TestLayoutsFindAllNames(t *testing.T) {
	name := strings.Repeat("n", shortTextBytes+1)
	oldest := map[kmsg.Key]int16{kmsg.ListOffsets: 1, kmsg.OffsetForLeaderEpoch: 2} // earlier versions are not served
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		layout := LayoutOf(key)
		for version := oldest[key]; layout != nil && version <= key.Request().MaxVersion(); version++ {
			req := apitest.Filled(key.Int16(), version, 3)
			if page, ok := req.(*kmsg.DescribeTopicPartitionsRequest); ok {
				page.Cursor = nil // the layout does not describe the cursor, so its topic name would not be counted
			}
			encode := kbin.AppendString
			if req.IsFlexible() {
				encode = kbin.AppendCompactString
			}
			body := bytes.ReplaceAll(req.AppendTo(nil), encode(nil, "x"), encode(nil, name))
			got, err := layout.TextBytes(body, version, req.IsFlexible())
			if want := bytes.Count(body, []byte(name)); got != int64(want) || want == 0 || err != nil {
				t.Errorf("%s v%d: found %d of %d names: %v", key.Name(), version, got, want, err)
			}
		}
	}
}
