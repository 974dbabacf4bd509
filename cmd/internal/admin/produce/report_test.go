package produce

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A program that writes a line and waits for its acknowledgement would otherwise hang.
func TestEachAcknowledgementIsPrintedWithoutALaterOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		report := newReport(&out, true, false)
		for offset, want := range []string{`{"topic":"t","partition":2,"offset":0}`, `{"topic":"t","partition":2,"offset":1}`} {
			report.add(&kgo.Record{Topic: "t", Partition: 2, Offset: int64(offset)})
			time.Sleep(linesDelay)
			synctest.Wait()
			if got := string(out.Next(100)); got != want+"\n" {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}
