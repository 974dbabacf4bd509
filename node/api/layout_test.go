package api

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/api/apitest"
)

// kmsg encodes each version, and the layout must find every string in it.
func TestLayoutsFindAllNames(t *testing.T) {
	name := strings.Repeat("n", shortTextBytes+1)
	for _, e := range table() {
		for version := e.min; e.layout != nil && version <= e.max; version++ {
			req := apitest.Filled(e.key, version, 3)
			if page, ok := req.(*kmsg.DescribeTopicPartitionsRequest); ok {
				page.Cursor = nil // follows the list
			}
			encode := kbin.AppendString
			if req.IsFlexible() {
				encode = kbin.AppendCompactString
			}
			body := bytes.ReplaceAll(req.AppendTo(nil), encode(nil, "x"), encode(nil, name))
			r := wireReader{Reader: kbin.Reader{Src: body}, flexible: req.IsFlexible()}
			if got, want := e.layout(&r, version), bytes.Count(body, []byte(name)); got != want || want == 0 || r.err() != nil {
				t.Errorf("%s v%d: found %d of %d names: %v", kmsg.NameForKey(e.key), version, got, want, r.err())
			}
		}
	}
}
