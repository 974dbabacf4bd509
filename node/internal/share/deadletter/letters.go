package deadletter

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/internal/share/delivery"
	"seedlog/node/replica"
	"seedlog/storage"
	"seedlog/storage/record"
)

const (
	// pollInterval is how often a Writer polls while it waits for a newly created topic to appear, or for a
	// download from tiered storage to finish.
	pollInterval = 20 * time.Millisecond
	// inflatedMaxBytes bounds the decompressed size of a source batch. Produce has applied the same limit.
	inflatedMaxBytes = 1 << 30
	// fieldBytes is an upper bound on the encoding overhead of one record or header: its length and delta fields.
	fieldBytes = 32
)

// letters yields each source offset of the job with its record for the dead-letter topic. The record has the
// same "__dlq.errors.*" headers as in Kafka.
func (job *Job) letters(nowMs int64) iter.Seq2[int64, record.Record] {
	header := func(name, value string) record.RecordHeader {
		return record.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)}
	}
	return func(yield func(int64, record.Record) bool) {
		for _, d := range job.Due {
			for offset := d.First; offset <= d.Last; offset++ {
				if !yield(offset, record.Record{Timestamp: nowMs, Headers: []record.RecordHeader{
					header("topic", job.Source.Topic()),
					header("partition", strconv.Itoa(int(job.Source.Key().Partition))),
					header("offset", strconv.FormatInt(offset, 10)),
					header("group", job.Group),
					header("delivery.count", strconv.Itoa(int(d.Count))),
					header("message", cause(d)),
				}}) {
					return
				}
			}
		}
	}
}

func cause(d delivery.DeadLetters) string {
	if d.Rejected {
		return "Offset rejected by client."
	}
	return "Offset delivery count exceeded the threshold."
}

func sizeOf(r *record.Record) int {
	size := fieldBytes + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += fieldBytes + len(h.Key) + len(h.Value)
	}
	return size
}

// build returns a batch with the job's first dead letters, and the last source offset in that batch. If a dead
// letter cannot be built, the batch ends before it. build returns an error only if the batch would then be
// empty.
func (w *Writer) build(t *task.T, job Job, settings *config.Topic) (batch []byte, last int64, err error) {
	opts := record.NewOptions(0)
	if codec, err := record.ParseCodec(settings.CompressionType); err == nil {
		opts.Codec, opts.Level = codec, settings.CompressionLevel
	}
	b, from := record.NewBuilder(opts, nil), source{led: job.Source}
	room := int(min(settings.MaxMessageBytes, settings.SegmentBytes, batchBytesMax))
	for offset, letter := range job.letters(t.UnixMilli()) {
		if job.CopyRecords {
			letter.Key, letter.Value, err = w.copyRecord(t, &from, offset)
		}
		if err == nil && letter.Key == nil && settings.CleanupCompact {
			err = errors.New("the topic is compacted, and the dead letter has no key")
		}
		if err != nil && b.Count() == 0 {
			return nil, 0, fmt.Errorf("offset %d: %w", offset, err)
		}
		if err != nil || b.Count() > 0 && b.EstimatedSize()+sizeOf(&letter) > room {
			break
		}
		b.Append(letter)
		last = offset
	}
	batch, err = b.Build(nil)
	return batch, last, err
}

// source reads records from the partition that the dead letters come from. Offsets must be requested in
// ascending order.
type source struct {
	led     *replica.Partition
	records []record.Record // starts at the offset that was last requested
	end     int64           // the offset up to which s.records has been loaded (exclusive)
	bytes   int
}

// copyRecord returns the source record's key and value. It returns neither if the record has been deleted or
// compacted, or cannot be decompressed.
func (w *Writer) copyRecord(t *task.T, s *source, offset int64) (key, value []byte, err error) {
	if offset >= s.end {
		w.copying.Enter(t)
		err = s.load(t, offset)
		w.copying.Leave(t)
	}
	for len(s.records) > 0 && s.records[0].Offset < offset {
		s.records = s.records[1:]
	}
	if err != nil || len(s.records) == 0 || s.records[0].Offset > offset {
		return nil, nil, err
	}
	return s.records[0].Key, s.records[0].Value, nil
}

// load fills s.records, beginning at offset. It stops at the end of that offset's batch, or once the records
// would fill a dead-letter batch.
func (s *source) load(t *task.T, offset int64) error {
	s.records, s.bytes, s.end = nil, 0, offset+1
	batch, err := s.readBatch(t, offset)
	if batch == nil {
		return err
	}
	if _, _, magic, _ := record.Peek(batch); magic < record.MagicV2 {
		return s.loadMessage(batch, offset)
	}
	if err := record.CheckCRC(batch); err != nil {
		return err
	}
	records := record.NewRecords(batch, new(record.Decompressor), inflatedMaxBytes)
	defer records.Close()
	for s.bytes < batchBytesMax && records.Next() {
		s.keep(records.Record(), offset)
	}
	if h := records.Header(); records.Err() != nil && h.Codec() != record.None { // Produce may accept a compressed batch with unreadable records; see record.ValidateHeader.
		s.end = h.NextOffset()
		return nil
	}
	return records.Err()
}

// loadMessage is load for magic 0 and 1.
func (s *source) loadMessage(message []byte, offset int64) error {
	m, err := record.ParseMessage(message)
	if err != nil {
		return err
	}
	records, err := m.Records(nil, inflatedMaxBytes)
	for i := range records {
		s.keep(&records[i], offset)
	}
	return err
}

func (s *source) keep(r *record.Record, from int64) {
	if r.Offset >= from {
		s.records = append(s.records, record.Record{Offset: r.Offset, Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)})
		s.bytes, s.end = s.bytes+sizeOf(r), r.Offset+1
	}
}

// readBatch returns the first batch whose last offset is at least offset, from the local log or tiered
// storage. It returns nil if offset is not in the log.
func (s *source) readBatch(t *task.T, offset int64) ([]byte, error) {
	var f storage.Fetched
	defer f.Release()
	for until := t.Now().Add(requestTimeout); f.Size == 0; {
		err := s.led.Log().Read(t, offset, 1, storage.ToHighWatermark, true, &f)
		if errors.Is(err, storage.ErrNotLocal) {
			err = s.led.ReadRemote(t, offset, 1, storage.ToHighWatermark, true, &f)
		}
		switch {
		case offset < f.LogStartOffset || errors.Is(err, storage.ErrOffsetOutOfRange) && offset > f.LogEndOffset || err == nil && offset == f.LogEndOffset:
			return nil, nil
		case err != nil && !errors.Is(err, replica.ErrRemotePending):
			return nil, err
		case f.Size == 0 && (t.Now() >= until || !t.Sleep(t.Now().Add(pollInterval))):
			return nil, errors.New("the record cannot be read now")
		}
	}
	batch := make([]byte, f.Ranges[0].Len)
	if n, err := f.Ranges[0].ReadAt(t, batch, 0); n < len(batch) {
		return nil, fmt.Errorf("reading the record: %w", err)
	}
	return batch, nil
}
