package logfile_test

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"reflect"
	"strings"
	"testing"

	"seedlog/checker/logfile"
)

// Positions and attributes in a batch, from "Message Format" in Kafka's documentation.
const (
	lengthAt, epochAt, magicAt, crcAt             = 8, 12, 16, 17
	attributesAt, lastDeltaAt, countAt, recordsAt = 21, 23, 57, 61

	snappy, transactional, control = 2, 0x10, 0x20
)

// nullRecord has a null key, a null value and no headers. Its fields are the length, attributes, timestamp
// delta, offset delta, key length, value length and header count. In zigzag varints, n is 2n and -1 is 1.
const nullRecord = "\x0c\x00\x00\x00\x01\x01\x00"

// seal sets a batch's length and CRC.
func seal(b []byte) []byte {
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-epochAt))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// batch puts a valid header before encoded records.
func batch(attributes, count byte, records string) []byte {
	b := append(make([]byte, recordsAt), records...)
	b[magicAt] = 2
	b[attributesAt+1] = attributes
	b[countAt+3] = count
	return seal(b)
}

func TestAnEmptyFileHasNoBatches(t *testing.T) {
	if got := scanValid(t, nil); len(got) != 0 {
		t.Errorf("got %v", got)
	}
}

func TestAnInvalidHeaderEndsTheScanWithItsReason(t *testing.T) {
	for reason, damage := range map[string]func(b []byte){
		"length 0":            func(b []byte) { clear(b) },
		"length 48":           func(b []byte) { b[lengthAt+3] = 48 },
		"length -":            func(b []byte) { b[lengthAt] = 0x80 },
		"length 2147483647":   func(b []byte) { binary.BigEndian.PutUint32(b[lengthAt:], math.MaxInt32) },
		"magic 1":             func(b []byte) { b[magicAt] = 1 },
		"CRC":                 func(b []byte) { b[crcAt]++ },
		"base offset -":       func(b []byte) { b[0] = 0x80 },
		"last offset delta -": func(b []byte) { b[lastDeltaAt] = 0x80; seal(b) },
	} {
		b := batch(0, 1, nullRecord)
		damage(b)
		if got, end, why := logfile.Scan(b); len(got) != 0 || end != 0 || !strings.Contains(why, reason) {
			t.Errorf("%d batches, end %d, reason %q; want the reason %q", len(got), end, why, reason)
		}
	}
}

func TestRecordsFollowTheSpecification(t *testing.T) {
	const xerialHeader = "\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"
	const snappyBlock = "\x07\x18" + nullRecord // the decoded length, and one literal of 7 bytes
	for name, c := range map[string]struct {
		batch []byte
		want  []logfile.Record
	}{
		"no records":   {batch(0, 0, ""), nil},
		"null fields":  {batch(0, 1, nullRecord), []logfile.Record{{}}},
		"empty fields": {batch(0, 1, "\x0c\x00\x00\x00\x00\x00\x00"), []logfile.Record{{Key: []byte{}, Value: []byte{}}}},
		"deltas":       {batch(0, 1, "\x0c\x00\x05\x08\x01\x01\x00"), []logfile.Record{{Timestamp: -3, Offset: 4}}},
		"headers": {
			batch(0, 1, "\x1a\x00\x00\x00\x01\x01\x04"+"\x02h\x02v"+"\x02n\x01"),
			[]logfile.Record{{Headers: []logfile.Header{{Key: "h", Value: []byte("v")}, {Key: "n"}}}},
		},
		"raw snappy":        {batch(snappy, 1, snappyBlock), []logfile.Record{{}}},
		"two snappy blocks": {batch(snappy, 2, xerialHeader+strings.Repeat("\x00\x00\x00\x09"+snappyBlock, 2)), []logfile.Record{{}, {}}},
	} {
		if got, err := scanValid(t, c.batch)[0].Records(); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %#v, %v; want %#v", name, got, err, c.want)
		}
	}
}

func TestMalformedRecordsFailDespiteAValidCRC(t *testing.T) {
	for name, b := range map[string][]byte{
		"unknown codec":           batch(5, 1, nullRecord),
		"count too high":          batch(0, 2, nullRecord),
		"count too low":           batch(0, 1, nullRecord+nullRecord),
		"negative length":         batch(0, 1, "\x01"),
		"overlong varint":         batch(0, 1, strings.Repeat("\xff", 11)),
		"no attributes":           batch(0, 1, "\x00"),
		"no timestamp":            batch(0, 1, "\x02\x00"),
		"no offset":               batch(0, 1, "\x04\x00\x00"),
		"key too long":            batch(0, 1, "\x0c\x00\x00\x00\x7e\x01\x00"),
		"value too long":          batch(0, 1, "\x0c\x00\x00\x00\x01\x7e\x00"),
		"negative header count":   batch(0, 1, "\x0c\x00\x00\x00\x01\x01\x01"),
		"missing header":          batch(0, 1, "\x0c\x00\x00\x00\x01\x01\x02"),
		"null header key":         batch(0, 1, "\x10\x00\x00\x00\x01\x01\x02\x01\x01"),
		"header value too long":   batch(0, 1, "\x10\x00\x00\x00\x01\x01\x02\x00\x7e"),
		"bytes after the headers": batch(0, 1, "\x0e\x00\x00\x00\x01\x01\x00\x00"),
	} {
		if got, err := scanValid(t, b)[0].Records(); err == nil {
			t.Errorf("%s: decoded %v", name, got)
		}
	}
}

func TestOnlyCommitAndAbortRecordsAreMarkers(t *testing.T) {
	record := func(kind string) string {
		return "\x20\x00\x00\x00" + "\x08\x00\x00\x00" + kind + "\x0c\x00\x00\x00\x00\x00\x07" + "\x00"
	}
	for kind, commit := range map[string]bool{"\x00": false, "\x01": true} {
		got, ok := scanValid(t, batch(transactional|control, 1, record(kind)))[0].Marker()
		if want := (logfile.Marker{Commit: commit, CoordinatorEpoch: 7}); !ok || got != want {
			t.Errorf("got %+v, %t; want %+v", got, ok, want)
		}
	}
	for name, b := range map[string][]byte{
		"data with a marker's key": batch(transactional, 1, record("\x01")),
		"leader change":            batch(control, 1, record("\x02")),
		"emptied by compaction":    batch(transactional|control, 0, ""),
		"null key":                 batch(transactional|control, 1, nullRecord),
	} {
		if got, ok := scanValid(t, b)[0].Marker(); ok {
			t.Errorf("%s: got the marker %+v", name, got)
		}
	}
}

func TestSequencesWrapToZero(t *testing.T) {
	for delta, want := range []int32{math.MaxInt32, 0, 1} {
		b := logfile.Batch{Base: 10, Last: 10 + int64(delta), BaseSequence: math.MaxInt32}
		if got := b.LastSequence(); got != want {
			t.Errorf("last offset delta %d: sequence %d, want %d", delta, got, want)
		}
	}
}
