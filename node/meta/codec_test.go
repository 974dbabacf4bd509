package meta

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func ptr[V any](v V) *V { return &v }

// golden holds records whose bytes were derived from Kafka's schemas, without the encoder.
var golden = []struct {
	name   string
	record Record
	hex    string
}{
	{"feature level", Record{0, &FeatureLevelRecord{MetadataVersionFeature, 25}},
		"01 0c 00  11 6d657461646174612e76657273696f6e  0019  00"},
	{"topic", Record{0, &TopicRecord{"foo", UUID{0: 0xaa, 15: 0xbb}}},
		"01 02 00  04 666f6f  aa0000000000000000000000000000bb  00"},
	{"partition 2 without ELR", Record{2, &PartitionRecord{PartitionID: 3, TopicID: UUID{15: 9}, Replicas: []int32{1}, ISR: []int32{1},
		Leader: 1, LeaderEpoch: 2, PartitionEpoch: 4, Directories: []UUID{{0: 7}}}},
		"01 03 02  00000003  00000000000000000000000000000009  02 00000001  02 00000001  01  01  00000001  00000002  00000004" +
			"02 07000000000000000000000000000000  00"},
	{"partition 2 with ELR and recovery", Record{2, &PartitionRecord{PartitionID: 0, Replicas: []int32{1, 2}, Leader: -1,
		LeaderRecoveryState: 1, EligibleLeaderReplicas: []int32{2}, LastKnownELR: []int32{1}, Directories: []UUID{{}, {}}}},
		"01 03 02  00000000  00000000000000000000000000000000  03 00000001 00000002  01  01  01  ffffffff  00000000  00000000" +
			"03 00000000000000000000000000000000 00000000000000000000000000000000  03  00 01 01  01 05 02 00000002  02 05 02 00000001"},
	{"partition change of the leader", Record{2, func() Body { r := NewPartitionChange(UUID{15: 1}, 1); r.Leader = 5; r.ISR = []int32{}; return r }()},
		"01 05 02  00000001  00000000000000000000000000000001  02  00 01 01  01 04 00000005"},
	{"config", Record{0, &ConfigRecord{TopicResource, "t", "retention.ms", ptr("5")}},
		"01 04 00  02  02 74  0d 726574656e74696f6e2e6d73  02 35  00"},
	{"config removed", Record{0, &ConfigRecord{BrokerResource, "", "a", nil}},
		"01 04 00  04  01  02 61  00  00"},
	{"unfenced", Record{2, &BrokerRegistrationChangeRecord{BrokerID: 1, BrokerEpoch: 7, Fenced: -1}},
		"01 11 02  00000001  0000000000000007  01  00 01 ff"},
	{"register broker 3", Record{3, &RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 9, Fenced: true,
		Endpoints: []Endpoint{{"P", "h", 9092, 0}}, Features: []FeatureRange{{"f", 0, 1}}, LogDirs: []UUID{{15: 2}}}},
		"01 00 03  00000001  00  00000000000000000000000000000000  0000000000000009" +
			"02 02 50 02 68 2384 0000 00  02 02 66 0000 0001 00  00  01  00  01 00 11 02 00000000000000000000000000000002"},
	{"begin transaction", Record{0, &BeginTransactionRecord{ptr("Bootstrap records")}},
		"01 17 00  01 00 12 12 426f6f747374726170207265636f726473"},
	{"clear ELR", Record{0, &ClearElrRecord{"foo"}}, "01 1c 00  04 666f6f  00"},
	{"no-op", Record{0, &NoOpRecord{}}, "01 14 00  00"},
}

func unhex(t testing.TB, s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestRecordBytesAreKafkas(t *testing.T) {
	for _, g := range golden {
		want := unhex(t, g.hex)
		if got := AppendRecord(nil, g.record); !bytes.Equal(got, want) {
			t.Errorf("%s:\n got %x\nwant %x", g.name, got, want)
		}
		back, err := ParseRecord(want)
		if err != nil {
			t.Errorf("%s: %v", g.name, err)
			continue
		}
		if again := AppendRecord(nil, back); !bytes.Equal(again, want) {
			t.Errorf("%s does not survive a round trip:\n got %x\nwant %x", g.name, again, want)
		}
	}
}

// everyKind returns a record of each type, with its fields set to arbitrary values.
func everyKind() []Body {
	ids := []UUID{{1}, {2}}
	return []Body{
		&RegisterBrokerRecord{BrokerID: 1, IncarnationID: UUID{3}, BrokerEpoch: 4, Endpoints: []Endpoint{{"n", "h", 1, 2}},
			Features: []FeatureRange{{"f", 1, 2}}, Rack: ptr("r"), Fenced: true, InControlledShutdown: true,
			LogDirs: ids, CordonedLogDirs: ids[:1], IsMigratingZkBroker: true},
		&UnregisterBrokerRecord{1, 2},
		&TopicRecord{"t", UUID{1}},
		&PartitionRecord{1, UUID{1}, []int32{1}, []int32{2}, []int32{3}, []int32{4}, 5, 1, 7, 8, ids, []int32{9}, []int32{10},
			Removals{11, 12, 13, CopyEnd{15, 16}, FirstCopy{17, 18, 19, 20, 21}, 22, CleanupPause{23, 24}, Loss{26, 27, 28, 29}, OffsetGap{30, 31}}, 14, 25},
		&ConfigRecord{TopicResource, "t", "n", ptr("v")},
		&PartitionChangeRecord{1, UUID{1}, []int32{1}, 5, []int32{2}, []int32{3}, []int32{4}, 1, []int32{6}, []int32{7}, ids},
		&FenceBrokerRecord{1, 2},
		&UnfenceBrokerRecord{1, 2},
		&RemoveTopicRecord{UUID{1}},
		&DelegationTokenRecord{"o", "r", []string{"a", "b"}, 1, 2, 3, "id"},
		&UserScramCredentialRecord{"u", 1, []byte{1}, []byte{2}, []byte{3}, 4096},
		&FeatureLevelRecord{"f", 1},
		&ClientQuotaRecord{[]QuotaEntity{{"user", ptr("u")}, {"client-id", nil}}, "producer_byte_rate", 1.5, true},
		&ProducerIdsRecord{1, 2, 3000},
		&BrokerRegistrationChangeRecord{1, 2, 1, 1, ids, []UUID{}},
		&AccessControlEntryRecord{UUID{1}, 2, "n", 3, "User:a", "*", 4, 5},
		&RemoveAccessControlEntryRecord{UUID{1}},
		&NoOpRecord{RemovalsChange{1, UUID{1}, Removals{2, 3, 4, CopyEnd{5, 6}, FirstCopy{7, 8, 9, 10, 11}, 12, CleanupPause{13, 14},
			Loss{19, 20, 21, 22}, OffsetGap{23, 24}}},
			HandOverNotice{15, 16, UUID{17}, 18}},
		&ZkMigrationStateRecord{1},
		&RemoveUserScramCredentialRecord{"u", 1},
		&BeginTransactionRecord{ptr("x")},
		&EndTransactionRecord{},
		&AbortTransactionRecord{ptr("x")},
		&RemoveDelegationTokenRecord{"id"},
		&RegisterControllerRecord{1, UUID{1}, true, []Endpoint{{"n", "h", 1, 2}}, []FeatureRange{{"f", 1, 2}}},
		&ClearElrRecord{"t"},
		&UnregisterControllerRecord{1},
	}
}

func TestEveryRecordTypeRoundTripsInEveryVersion(t *testing.T) {
	seen := 0
	for _, body := range everyKind() {
		seen++
		for v := int16(0); v <= body.MaxVersion(); v++ {
			b := AppendRecord(nil, Record{v, body})
			back, err := ParseRecord(b)
			if err != nil {
				t.Errorf("%s version %d: %v", Name(body), v, err)
				continue
			}
			if v == body.MaxVersion() && !reflect.DeepEqual(back.Body, body) {
				t.Errorf("%s: %s", Name(body), cmp.Diff(body, back.Body))
			}
			if again := AppendRecord(nil, back); !bytes.Equal(again, b) {
				t.Errorf("%s version %d: %x became %x", Name(body), v, b, again)
			}
			for length := range b {
				if _, err := ParseRecord(b[:length]); err == nil {
					t.Errorf("%s version %d cut to %d of %d bytes parses", Name(body), v, length, len(b))
				}
			}
		}
	}
	known := 0
	for key := uint64(0); key < 1000; key++ {
		if newBody(key) != nil {
			known++
		}
	}
	if known != seen {
		t.Errorf("%d record types are known and %d are tested", known, seen)
	}
}

func TestUnknownRecordsAreRefusedByName(t *testing.T) {
	for _, b := range [][]byte{{1, 99, 0, 0}, {1, 2, 1, 0}, {2, 2, 0, 0}} {
		if _, err := ParseRecord(b); !errors.Is(err, ErrUnknownRecord) {
			t.Errorf("%x: %v", b, err)
		}
	}
}

func TestUnknownTagsOfAKnownVersionAreSkipped(t *testing.T) {
	r, err := ParseRecord(unhex(t, "01 14 00  01 63 02 abcd"))
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := r.Body.(*NoOpRecord); !ok {
		t.Fatalf("got %T", r.Body)
	}
}

func TestParsingIsBoundedByTheInput(t *testing.T) {
	// Encode a truncated PartitionRecord whose list of replicas claims to have about 2^28 elements.
	b := append(unhex(t, "01 03 00  00000000"), make([]byte, 16)...)
	b = append(b, 0x80, 0x80, 0x80, 0x80, 0x01)
	if n := testing.AllocsPerRun(10, func() { _, _ = ParseRecord(b) }); n > 30 {
		t.Errorf("%v allocations for a lying length", n)
	}
	if _, err := ParseRecord(b); !errors.Is(err, ErrCorruptRecord) {
		t.Error(err)
	}
}

func FuzzParseRecord(f *testing.F) {
	for _, g := range golden {
		f.Add(unhex(f, g.hex))
	}
	for _, body := range everyKind() {
		f.Add(AppendRecord(nil, Record{body.MaxVersion(), body}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := ParseRecord(b)
		if err != nil {
			return
		}
		enc := AppendRecord(nil, r)
		again, err := ParseRecord(enc)
		if err != nil {
			t.Fatalf("own encoding %x of %x does not parse: %v", enc, b, err)
		}
		if !bytes.Equal(AppendRecord(nil, again), enc) {
			t.Fatalf("encoding of %x is not stable", b)
		}
	})
}
