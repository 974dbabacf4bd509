package verify

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// proxy forwards requests to one broker. It forwards the tenth Produce request `copies` times, so 0 drops that
// request and 2 duplicates it.
type proxy struct {
	broker, addr string
	copies       int
	produces     atomic.Int64
}

func startProxy(t *testing.T, broker string, copies int) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	p := &proxy{broker: broker, addr: ln.Addr().String(), copies: copies}
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go p.serve(c)
		}
	}()
	return p.addr
}

func (p *proxy) serve(client net.Conn) {
	defer client.Close()
	broker, err := net.Dial("tcp", p.broker)
	if err != nil {
		return
	}
	defer broker.Close()
	for request := readFrame(client); request != nil; request = readFrame(client) {
		copies, response := 1, []byte(nil)
		if kmsg.Key(binary.BigEndian.Uint16(request)) == kmsg.Produce {
			response = stripProducer(request)
			if p.produces.Add(1) == 10 {
				copies = p.copies
			}
		}
		for range copies {
			writeFrame(broker, request)
			response = readFrame(broker)
		}
		writeFrame(client, bytes.ReplaceAll(response, encodeAddress(p.broker), encodeAddress(p.addr)))
	}
}

// stripProducer removes the producer ids from a flexible Produce request in place, so that the broker cannot
// detect a dropped or repeated batch by its sequence number. It returns a forged response that claims success.
func stripProducer(frame []byte) []byte {
	req := kmsg.ProduceRequest{Version: int16(binary.BigEndian.Uint16(frame[2:]))}
	clientID := int(binary.BigEndian.Uint16(frame[8:]))
	if err := req.ReadFrom(frame[10+clientID+1:]); err != nil {
		panic(err)
	}
	resp := kmsg.ProduceResponse{Version: req.Version}
	for _, topic := range req.Topics {
		result := kmsg.ProduceResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
		for _, part := range topic.Partitions {
			const crcAt, attributesAt, producerAt, countAt = 17, 21, 43, 57
			copy(part.Records[producerAt:], bytes.Repeat([]byte{0xff}, countAt-producerAt))
			binary.BigEndian.PutUint32(part.Records[crcAt:], crc32.Checksum(part.Records[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
			success := kmsg.NewProduceResponseTopicPartition()
			success.Partition = part.Partition
			result.Partitions = append(result.Partitions, success)
		}
		resp.Topics = append(resp.Topics, result)
	}
	return resp.AppendTo(slices.Concat(frame[4:8], []byte{0}))
}

// encodeAddress encodes a host and port as in Metadata and FindCoordinator responses.
func encodeAddress(addr string) []byte {
	a := netip.MustParseAddrPort(addr)
	return binary.BigEndian.AppendUint32([]byte(a.Addr().String()), uint32(a.Port()))
}

func readFrame(c net.Conn) []byte {
	var size uint32
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return nil
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil
	}
	return frame
}

func writeFrame(c net.Conn, frame []byte) {
	// Ignore a write error, because the next read then fails too.
	_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
}
