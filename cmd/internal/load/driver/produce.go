package driver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage/record"
)

// Batch builds a batch of as many records as fit in size bytes, but at least one. Each value has valueBytes
// bytes.
func Batch(size, valueBytes int) (batch []byte, records int, err error) {
	value := make([]byte, valueBytes)
	x := uint32(1)
	for i := range value {
		x = x*1664525 + 1013904223
		value[i] = byte(x >> 24)
	}
	now := time.Now().UnixMilli()
	b := record.NewBuilder(record.NewOptions(0), nil)
	b.Append(record.Record{Timestamp: now, Value: value})
	// No further record is larger than the first one plus 4 bytes, which allow for a longer offset delta.
	most := b.EstimatedSize() - record.HeaderSize + 4
	for b.EstimatedSize()+most <= size {
		b.Append(record.Record{Timestamp: now, Value: value})
	}
	batch, err = b.Build(nil)
	return batch, b.Count(), err
}

// ProduceFrame encodes a Produce request that can be sent repeatedly.
func (c *Conn) ProduceFrame(topic string, acks int16, batch []byte) []byte {
	req := kmsg.NewPtrProduceRequest()
	req.Version = benchProduceVersion
	req.Acks = acks
	req.TimeoutMillis = 30_000
	t := kmsg.NewProduceRequestTopic()
	t.Topic = topic
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = batch
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return c.Frame(req)
}

// ProduceReply checks one connection's responses to a ProduceFrame without decoding them.
type ProduceReply struct {
	codeAt, size int
	last         int64 // the base offset in the last response
}

// NewProduceReply returns a ProduceReply for the given topic. The length of the topic's name determines where
// the error code is in a response.
func NewProduceReply(topic string) ProduceReply {
	// The error code follows the correlation ID, the header's tags, the topic count, the topic name, the partition
	// count and the partition index.
	at := 4 + 1 + 1 + 1 + len(topic) + 1 + 4
	return ProduceReply{codeAt: at, last: -1}
}

// Check validates the Produce response b, and returns the base offset that the broker assigned to the batch.
// That offset must be above the one in the last response.
func (p *ProduceReply) Check(b []byte) (int64, error) {
	if len(b) < p.codeAt+10 {
		return 0, fmt.Errorf("reply of %d bytes", len(b))
	}
	if code := int16(binary.BigEndian.Uint16(b[p.codeAt:])); code != 0 {
		return 0, kerr.ErrorForCode(code)
	}
	if p.size != 0 && len(b) != p.size {
		return 0, fmt.Errorf("reply of %d bytes", len(b))
	}
	p.size = len(b)

	base := int64(binary.BigEndian.Uint64(b[p.codeAt+2:]))
	if base <= p.last {
		return 0, fmt.Errorf("offset %d after %d", base, p.last)
	}
	p.last = base
	return base, nil
}

// Produce sends the frame n times with inFlight requests outstanding. It checks that each response's base
// offset exceeds the previous one by `records`, the number of records in the frame.
func (c *Conn) Produce(topic string, frame []byte, n, records, inFlight int) error {
	slots := make(chan struct{}, inFlight)
	readerDone := make(chan struct{})
	sent := make(chan error, 1)
	go func() {
		for range n {
			select {
			case slots <- struct{}{}:
			case <-readerDone:
				sent <- nil
				return
			}
			if _, err := c.TCP.Write(frame); err != nil {
				sent <- err
				return
			}
		}
		sent <- nil
	}()
	err := c.readProduceResponses(topic, n, records, slots)
	close(readerDone)
	if err != nil {
		c.Close()
	}
	return errors.Join(err, <-sent)
}

func (c *Conn) readProduceResponses(topic string, n, records int, slots <-chan struct{}) error {
	reply := NewProduceReply(topic)
	next := int64(-1)
	for i := range n {
		b, err := c.ReadFrame()
		if err != nil {
			return fmt.Errorf("reply %d of %d: %w", i, n, err)
		}
		base, err := reply.Check(b)
		if err != nil {
			return fmt.Errorf("produce %d of %d: %w", i, n, err)
		}
		if next >= 0 && base != next {
			return fmt.Errorf("produce %d got offset %d, not %d", i, base, next)
		}
		next = base + int64(records)
		<-slots
	}
	return nil
}

// OneByOne sends the frame n times, and waits for each response before the next request.
func (c *Conn) OneByOne(topic string, frame []byte, n int) error {
	reply := NewProduceReply(topic)
	for range n {
		if _, err := c.TCP.Write(frame); err != nil {
			return err
		}
		b, err := c.ReadFrame()
		if err != nil {
			return err
		}
		if _, err := reply.Check(b); err != nil {
			return err
		}
	}
	return nil
}
