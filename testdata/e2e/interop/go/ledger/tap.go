package main

import (
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A tapDialer opens connections that print a "batch" line for each record batch that they send.
// The client must write each request in one call, without compression.
type tapDialer struct{ net.Dialer }

func (d *tapDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := d.Dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	return tap{conn}, nil
}

type tap struct{ net.Conn }

func (t tap) Write(request []byte) (int, error) {
	if err := printBatches(request); err != nil {
		panic(err)
	}
	return t.Conn.Write(request)
}

func printBatches(request []byte) error {
	r := kbin.Reader{Src: request}
	r.Int32() // size
	if r.Int16() != kmsg.Produce.Int16() {
		return nil
	}
	produce := kmsg.ProduceRequest{Version: r.Int16()}
	r.Int32()          // correlation ID
	r.NullableString() // client ID
	if produce.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if err := produce.ReadFrom(r.Src); err != nil {
		return err
	}
	for _, topic := range produce.Topics {
		for _, partition := range topic.Partitions {
			if err := printBatch(partition); err != nil {
				return err
			}
		}
	}
	return nil
}

func printBatch(p kmsg.ProduceRequestTopicPartition) error {
	var batch kmsg.RecordBatch
	if err := batch.ReadFrom(p.Records); err != nil {
		return err
	}
	words := []any{"batch", p.Partition, batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence}
	for rest := batch.Records; len(rest) > 0; {
		var r kmsg.Record
		if err := r.ReadFrom(rest); err != nil {
			return err
		}
		words = append(words, string(r.Value))
		rest = rest[kbin.VarintLen(r.Length)+int(r.Length):]
	}
	fmt.Println(words...)
	return nil
}
