package client

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Rude is a misbehaving client. It sends random bytes, truncated frames, wrong lengths, and unknown or
// malformed requests. It also sends one byte at a time, or never reads its responses. The broker must keep
// serving other clients, whose results must not be affected.
type Rude struct {
	Env
	Topics []*Topic
	Ops    int // the number of operations left
}

// Run misbehaves until Ops is used up.
func (r *Rude) Run(t *task.T) {
	for ; r.Ops > 0 && !r.Enough() && !t.Stopping(); r.Ops-- {
		r.throttle(t)
		conn := r.dial(t)
		if conn == nil {
			break
		}
		r.act(t, conn)
		conn.Close()
		r.pause(t)
	}
}

func (r *Rude) act(t *task.T, conn *Conn) {
	operation := r.Operation(
		"noise", "bad-length", "half-frame", "large-half-frame", "half-request", "unknown-api", "flipped-bits", "slow-bytes", "unread-responses",
	)
	switch operation {
	case "noise": // random bytes, with or without a length prefix
		r.write(t, conn, r.noise(1+r.Rand.IntN(300)))
	case "bad-length": // an invalid frame length
		lengths := []int32{-1, -1 << 31, 1<<31 - 1, 0, 3, 512 << 20}
		r.write(t, conn, binary.BigEndian.AppendUint32(nil, uint32(lengths[r.Rand.IntN(len(lengths))])))
	case "half-frame": // a truncated frame
		frame := r.request()
		r.write(t, conn, frame[:r.Rand.IntN(len(frame))])
		return
	case "large-half-frame": // a large truncated frame, for which the broker has already reserved memory
		r.write(t, conn, halfFrame(r.Rand, 200<<10))
		return
	case "half-request": // a complete frame with a truncated request
		frame := r.request()
		r.write(t, conn, reframed(frame[4:4+r.Rand.IntN(len(frame)-4)]))
	case "unknown-api": // an unknown API key or version
		frame := r.request()
		binary.BigEndian.PutUint16(frame[4+2*r.Rand.IntN(2):], uint16(90+r.Rand.IntN(1<<15)))
		r.write(t, conn, frame)
	case "flipped-bits": // a request with some bytes changed, after its header
		frame := r.request()
		for range 1 + r.Rand.IntN(4) {
			at := min(len(frame)-1, 14+len(r.Name)+r.Rand.IntN(len(frame)))
			frame[at] ^= byte(1 << r.Rand.IntN(8))
		}
		r.write(t, conn, frame)
	case "slow-bytes": // a byte at a time
		for _, b := range r.request() {
			if r.write(t, conn, []byte{b}) != nil {
				return
			}
			t.Sleep(t.Now().Add(time.Duration(r.Rand.IntN(20)) * time.Millisecond))
		}
	default: // many requests, without reading the responses
		for range 20 {
			if r.write(t, conn, r.request()) != nil {
				return
			}
		}
		t.Sleep(t.Now().Add(r.RequestTimeout))
		return
	}
	// Wait until the broker responds or closes the connection.
	_, _ = conn.Frame(t, r.deadline(t))
}

func (r *Rude) write(t *task.T, conn *Conn, b []byte) error {
	return conn.Raw(t, b, r.deadline(t))
}

// halfFrame returns the start of a Produce frame. Its declared size is at most n bytes, but too large for the
// broker's per-connection read buffer.
func halfFrame(rng *rand.Rand, n int) []byte {
	const room = 8 << 10
	size := room + rng.IntN(n-room)
	b := binary.BigEndian.AppendUint32(nil, uint32(size))
	b = binary.BigEndian.AppendUint16(b, 0)
	b = binary.BigEndian.AppendUint16(b, 9)
	return append(b, make([]byte, rng.IntN(size-8))...)
}

func (r *Rude) noise(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Rand.Uint32())
	}
	return b
}

// request returns a valid frame with a read-only request. Even after it is corrupted, such a request cannot
// change the topics whose contents the run verifies.
func (r *Rude) request() []byte {
	topic := r.Topics[r.Rand.IntN(len(r.Topics))]
	var req kmsg.Request
	switch r.Rand.IntN(4) {
	case 0:
		req = wire.Metadata(int16(r.Rand.IntN(14)), topic.Name)
	case 1:
		f, _ := wire.Fetch(int16(4+r.Rand.IntN(8)), topic.Name, topic.ID, 0, 0)
		f.MaxWaitMillis = 100
		f.MinBytes = 1
		f.MaxBytes = 1 << 20
		req = f
	case 2:
		req = wire.ListOffsets(int16(1+r.Rand.IntN(9)), topic.Name, 0, -1)
	default:
		req = &kmsg.ApiVersionsRequest{Version: int16(r.Rand.IntN(5)), ClientSoftwareName: "rude", ClientSoftwareVersion: "0"}
	}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(r.Name)).AppendRequest(nil, req, int32(r.Rand.Uint32()))
}

// reframed prefixes a payload with its correct length.
func reframed(payload []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(payload))), payload...)
}
