package harness_test

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/harness/rawclient"
)

func TestReceiveSkipsEachKindOfHeader(t *testing.T) {
	for header, want := range map[string]kmsg.Response{
		"corr":               &kmsg.HeartbeatResponse{Version: 3, ErrorCode: 27},
		"corr\x00":           &kmsg.HeartbeatResponse{Version: 4, ErrorCode: 27},
		"corr\x01\x07\x02ab": &kmsg.HeartbeatResponse{Version: 4, ErrorCode: 27},
		"apis":               &kmsg.ApiVersionsResponse{Version: 3, ErrorCode: 35},
	} {
		receive := func(frame []byte) ([]byte, error) {
			resp := want.RequestKind().ResponseKind()
			err := rawclient.New(bytes.NewBuffer(kbin.AppendBytes(nil, frame)), "test").Receive(resp)
			return resp.AppendTo(nil), err
		}
		frame := want.AppendTo([]byte(header))
		if got, err := receive(frame); err != nil || !bytes.Equal(got, frame[len(header):]) {
			t.Errorf("frame %x: decoded %x, %v", frame, got, err)
		}
		if _, err := receive(frame[:len(header)-1]); err == nil {
			t.Errorf("frame %x: a truncated header was accepted", frame)
		}
	}
}
