package driver

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchFrame encodes a Fetch request for one partition, and returns the position of the fetch offset in it.
func (c *Conn) fetchFrame(topic string, maxBytes int32) (frame []byte, offsetAt int) {
	build := func(offset int64) []byte {
		req := kmsg.NewPtrFetchRequest()
		req.Version = FetchVersion
		req.MaxWaitMillis = 500
		req.MinBytes = 1
		req.MaxBytes = maxBytes
		req.SessionEpoch = -1
		t := kmsg.NewFetchRequestTopic()
		t.Topic = topic
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset = offset
		p.PartitionMaxBytes = maxBytes
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
		return c.Frame(req)
	}
	frame = build(0)
	for at, b := range build(0x0101010101010101) {
		if b != frame[at] {
			return frame, at
		}
	}
	panic("the fetch offset is not in the frame")
}

// Fetch reads the topic's only partition from its start with n requests, keeping inFlight of them outstanding.
// Each response must carry pieceBytes bytes of batches, which are discarded. The fetch offset advances by
// `records` per request.
func (c *Conn) Fetch(topic string, n, pieceBytes, records, inFlight int) error {
	frame, at := c.fetchFrame(topic, int32(pieceBytes))
	next := 0
	sendNext := func() error {
		if next == n {
			return nil
		}
		binary.BigEndian.PutUint64(frame[at:], uint64(next)*uint64(records))
		next++
		_, err := c.TCP.Write(frame)
		return err
	}
	for range inFlight {
		if err := sendNext(); err != nil {
			return err
		}
	}
	for i := range n {
		b, err := c.ReadFrame()
		if err != nil {
			return fmt.Errorf("reply %d of %d: %w", i, n, err)
		}
		if err := checkFetched(topic, b, pieceBytes, int64(i)*int64(records)); err != nil {
			return fmt.Errorf("fetch %d of %d: %w", i, n, err)
		}
		if err := sendNext(); err != nil {
			return err
		}
	}
	return nil
}

// checkFetched checks a response's error code, its number of bytes and its first batch's offset.
func checkFetched(topic string, b []byte, pieceBytes int, offset int64) error {
	// Skip the correlation ID, tags, throttle time, error code, session ID, topic count and name, and partition
	// count and index.
	codeAt := 4 + 1 + 4 + 2 + 4 + 1 + 1 + len(topic) + 1 + 4
	// Skip the error code, high watermark, last stable offset, log start offset, empty aborted list and preferred
	// replica.
	lengthAt := codeAt + 2 + 8 + 8 + 8 + 1 + 4
	if len(b) < lengthAt+8 {
		return fmt.Errorf("reply of %d bytes", len(b))
	}
	if code := int16(binary.BigEndian.Uint16(b[codeAt:])); code != 0 {
		return kerr.ErrorForCode(code)
	}
	size, n := binary.Uvarint(b[lengthAt:])
	if int(size)-1 != pieceBytes {
		return fmt.Errorf("%d bytes, not %d", int(size)-1, pieceBytes)
	}
	if first := int64(binary.BigEndian.Uint64(b[lengthAt+n:])); first != offset {
		return fmt.Errorf("a batch of offset %d, not %d", first, offset)
	}
	return nil
}
