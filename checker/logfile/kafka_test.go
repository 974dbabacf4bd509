package logfile_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seedlog/checker/logfile"
)

// kafkaDir has logs that Apache Kafka wrote, and the output of kafka-dump-log for them.
const kafkaDir = "../../testdata/fixtures/kafka-written/"

// codecs lists the compression codecs, indexed by their numbers in a batch's attributes. In kafkaDir,
// partition codecs-0 has one segment of 20 records for each codec, in this order.
var codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// scanValid returns the batches of a file that must be valid to its end.
func scanValid(t *testing.T, file []byte) []logfile.Batch {
	t.Helper()
	batches, end, why := logfile.Scan(file)
	if why != "" || end != int64(len(file)) {
		t.Fatalf("the scan ends at byte %d of %d: %s", end, len(file), why)
	}
	return batches
}

func TestKafkasLogsMatchKafkasDumps(t *testing.T) {
	for _, partition := range []string{"codecs-0", "txn-0", "append-time-0"} {
		t.Run(partition, func(t *testing.T) {
			want := slices.DeleteFunc(strings.Split(string(readFile(t, kafkaDir+"dumps/"+partition+".txt")), "\n"), func(line string) bool {
				return !strings.HasPrefix(line, "baseOffset:") && !strings.HasPrefix(line, "| ")
			})
			segments, _ := filepath.Glob(kafkaDir + partition + "/*.log")
			var got []string
			for _, path := range segments {
				for _, b := range scanValid(t, readFile(t, path)) {
					got = append(got, dumpBatch(t, &b)...)
				}
			}
			if len(got) != len(want) || len(want) == 0 {
				t.Fatalf("got %d batches and records, want %d", len(got), len(want))
			}
			for i := range want {
				if got[i] != want[i] {
					t.Fatalf("\n got %s\nwant %s", got[i], want[i])
				}
			}
		})
	}
}

// dumpBatch formats a batch and its records as kafka-dump-log does.
func dumpBatch(t *testing.T, b *logfile.Batch) []string {
	timeType, lastSequence := "CreateTime", int32(-1)
	if b.LogAppendTime() {
		timeType = "LogAppendTime"
	}
	if b.BaseSequence >= 0 {
		lastSequence = b.LastSequence()
	}
	lines := []string{fmt.Sprintf("baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d "+
		"producerId: %d producerEpoch: %d partitionLeaderEpoch: %d isTransactional: %t isControl: %t "+
		"deleteHorizonMs: OptionalLong.empty position: %d %s: %d size: %d magic: 2 compresscodec: %s crc: %d isvalid: true",
		b.Base, b.Last, b.Count, b.BaseSequence, lastSequence,
		b.ProducerID, b.ProducerEpoch, b.Epoch, b.IsTransactional(), b.IsControl(),
		b.Pos, timeType, b.MaxTs, b.Size(), codecs[b.Attributes&7], binary.BigEndian.Uint32(b.Raw[crcAt:]))}
	records, err := b.Records()
	if err != nil {
		t.Fatalf("batch %d: %v", b.Base, err)
	}
	for _, r := range records {
		sequence := int32(-1)
		if b.BaseSequence >= 0 {
			sequence = logfile.Add(b.BaseSequence, int32(r.Offset-b.Base))
		}
		var headers []string
		for _, h := range r.Headers {
			headers = append(headers, h.Key)
		}
		lines = append(lines, fmt.Sprintf("| offset: %d %s: %d keySize: %d valueSize: %d sequence: %d headerKeys: [%s]%s",
			r.Offset, timeType, r.Timestamp, nullableLen(r.Key), nullableLen(r.Value), sequence, strings.Join(headers, ","), dumpContent(b, r)))
	}
	return lines
}

func dumpContent(b *logfile.Batch, r logfile.Record) (s string) {
	if m, ok := b.Marker(); ok {
		outcome := "ABORT"
		if m.Commit {
			outcome = "COMMIT"
		}
		return fmt.Sprintf(" endTxnMarker: %s coordinatorEpoch: %d", outcome, m.CoordinatorEpoch)
	}
	if r.Key != nil {
		s += " key: " + string(r.Key)
	}
	if r.Value != nil {
		s += " payload: " + string(r.Value)
	}
	return s
}

func nullableLen(b []byte) int {
	if b == nil {
		return -1
	}
	return len(b)
}

// kafkaBatches returns the batches that Kafka wrote with a codec.
func kafkaBatches(t *testing.T, codec int) []logfile.Batch {
	t.Helper()
	return scanValid(t, readFile(t, fmt.Sprintf("%scodecs-0/%020d.log", kafkaDir, 20*codec)))
}

func TestATornBatchEndsTheScanAndIsPartial(t *testing.T) {
	b := kafkaBatches(t, 0)
	for n := 1; n < len(b[1].Raw); n++ {
		torn := b[1].Raw[:n]
		got, end, why := logfile.Scan(slices.Concat(b[0].Raw, torn))
		if len(got) != 1 || end != b[1].Pos || why == "" || !logfile.Partial(torn) {
			t.Fatalf("torn after %d bytes: %d batches, end %d, reason %q, partial %t", n, len(got), end, why, logfile.Partial(torn))
		}
	}
	if logfile.Partial(b[1].Raw) || logfile.Partial(make([]byte, 20)) {
		t.Error("a whole batch or a run of zeros counts as partial")
	}
}

func TestAFlippedBitEndsTheScanUnlessItIsInTheOffsetOrEpoch(t *testing.T) {
	b := kafkaBatches(t, 0)
	for at := range b[1].Size() {
		file := slices.Concat(b[0].Raw, b[1].Raw, b[2].Raw)
		file[b[1].Pos+at] ^= 1
		if at < lengthAt || (epochAt <= at && at < magicAt) {
			scanValid(t, file)
		} else if got, end, why := logfile.Scan(file); len(got) != 1 || end != b[1].Pos || why == "" {
			t.Fatalf("byte %d flipped: %d batches, end %d, reason %q", at, len(got), end, why)
		}
	}
}

func TestTruncatedRecordsFailInEveryCodec(t *testing.T) {
	const trailerMax = 8 // the last bytes may be a codec's checksum or end mark; removing only those loses no records
	for codec, name := range codecs {
		raw := kafkaBatches(t, codec)[0].Raw
		for n := recordsAt; n < len(raw)-trailerMax; n++ {
			if _, err := scanValid(t, seal(slices.Clone(raw[:n])))[0].Records(); err == nil {
				t.Fatalf("%s: the first %d of %d bytes decode", name, n, len(raw))
			}
		}
	}
}
