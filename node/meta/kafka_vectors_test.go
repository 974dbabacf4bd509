package meta

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func readKafkaVectors[V any](t *testing.T, name string) (vectors []V) {
	text, err := os.ReadFile("../../testdata/fixtures/kafka-vectors/" + name)
	if err == nil {
		err = json.Unmarshal(text, &vectors)
	}
	if err != nil || len(vectors) == 0 {
		t.Fatalf("%s: %d vectors: %v", name, len(vectors), err)
	}
	return vectors
}

func TestEveryRecordMatchesKafkasEncoder(t *testing.T) {
	type vector struct {
		Type    uint64
		Version int16
		Fields  json.RawMessage
		Wire    []byte
	}
	ourNames := strings.NewReplacer("minSupportedVersion", "Min", "maxSupportedVersion", "Max",
		"entityType", "Type", "entityName", "Name", "zkMigrationState", "State", `"key"`, `"QuotaName"`)
	for _, v := range readKafkaVectors[vector](t, "metadata-records.json") {
		want := Record{v.Version, newBody(v.Type)}
		got, err := ParseRecord(v.Wire)
		if want.Body == nil || v.Version > want.Body.MaxVersion() {
			t.Errorf("unsupported type %d v%d: %v", v.Type, v.Version, err)
			continue
		}
		fields := json.NewDecoder(strings.NewReader(ourNames.Replace(string(v.Fields))))
		fields.DisallowUnknownFields()
		if err := errors.Join(err, fields.Decode(want.Body)); err != nil {
			t.Errorf("%s v%d: %v", Name(want.Body), v.Version, err)
			continue
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s v%d (-Kafka +parsed):\n%s", Name(want.Body), v.Version, diff)
		}
		if wire := AppendRecord(nil, want); !bytes.Equal(wire, v.Wire) {
			t.Errorf("%s v%d:\n got %x\nwant %x", Name(want.Body), v.Version, wire, v.Wire)
		}
	}
}

func TestRecordVersionsMatchKafkaAtEveryLevel(t *testing.T) {
	type vector struct{ Level, Partition, PartitionChange, RegisterBroker int16 }
	for _, want := range readKafkaVectors[vector](t, "metadata-versions.json") {
		level := want.Level
		got := vector{level, PartitionVersion(level), PartitionVersion(level), RegisterBrokerVersion(level)}
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
