package consume

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestALineOfJSONIsWhatTheStandardLibraryWrites(t *testing.T) {
	type header struct {
		Key   string `json:"key"`
		Value any    `json:"value"`
	}
	type line struct {
		Topic     string   `json:"topic"`
		Partition int32    `json:"partition"`
		Offset    int64    `json:"offset"`
		Timestamp int64    `json:"timestamp"`
		Key       any      `json:"key"`
		Value     any      `json:"value"`
		Headers   []header `json:"headers,omitempty"`
	}
	rng := rand.New(rand.NewPCG(1, 2))
	parts := []string{"a", `"`, `\`, "\n", "\b", "\x00", "\x7f", "<", ">", "&", "é", "€", "\u2028", "\u2029", "\xff", "\xe2"}
	field := func() (b []byte, asJSON any) {
		if rng.IntN(6) == 0 {
			return nil, nil
		}
		b = []byte{}
		for range rng.IntN(4) {
			b = append(b, parts[rng.IntN(len(parts))]...)
		}
		if utf8.Valid(b) {
			return b, string(b)
		}
		return b, map[string][]byte{"base64": b}
	}

	for range 1000 {
		want := line{Topic: "t", Partition: 3, Offset: rng.Int64(), Timestamp: rng.Int64N(1 << 50)}
		r := &kgo.Record{Topic: want.Topic, Partition: want.Partition, Offset: want.Offset, Timestamp: time.UnixMilli(want.Timestamp)}
		r.Key, want.Key = field()
		r.Value, want.Value = field()
		for range rng.IntN(3) {
			name, _ := field()
			value, asJSON := field()
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(name), Value: value})
			want.Headers = append(want.Headers, header{string(name), asJSON})
		}

		text, err := json.Marshal(want)
		if got := string(appendJSON(nil, r)); err != nil || got != string(text)+"\n" {
			t.Fatalf("got %s, want %s (%v)", got, text, err)
		}
	}
}
