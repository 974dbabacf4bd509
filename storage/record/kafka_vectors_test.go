package record_test

import (
	"encoding/json"
	"os"
	"testing"

	"seedlog/storage/record"
)

func TestReadsEveryFormatAndCodecOfKafkasEncoder(t *testing.T) {
	var vectors []struct {
		Magic int8
		Codec string
		Wire  []byte
	}
	text, err := os.ReadFile("../../testdata/fixtures/kafka-vectors/record-sets.json")
	if err == nil {
		err = json.Unmarshal(text, &vectors)
	}
	if err != nil || len(vectors) == 0 {
		t.Fatalf("%d vectors: %v", len(vectors), err)
	}
	for _, v := range vectors {
		var got []record.Record
		if v.Magic == record.MagicV2 {
			got = readBack(t, v.Wire, new(record.Decompressor))
		} else {
			got = messages(t, v.Wire)
		}
		if diff := diffRecords(legacyRecords(v.Magic), got); diff != "" {
			t.Errorf("magic %d, %s (-Kafka +parsed):\n%s", v.Magic, v.Codec, diff)
		}
	}
}
