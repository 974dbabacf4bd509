// Package intercept sits between a broker and its clients. It shows their requests and responses to an
// observer, and applies rules that delay, fail or drop responses. A request whose response is lost has taken effect.
// Only a [Refusal] or a [Hold] keeps a request from the broker.
package intercept

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/conn"
)

// Request is a request that a broker has received.
type Request struct {
	Node     int
	Conn     uint64 // identifies the client's connection; unique across all nodes of the cluster
	ClientID string
	Body     kmsg.Request
	// These are the two ends of the connection, as host:port.
	ClientAddr, NodeAddr string
	Socket               Socket

	correlation uint32
	watch       Watch
	handlings   []Handling
	refused     []kmsg.ProduceResponseTopic
}

// Socket is the broker's end of a request's connection.
type Socket interface {
	// OwesResponse reports whether the client waits for the response to a request that the broker has got.
	OwesResponse() bool
	Close()
}

// Watch holds an observer's callbacks for one request. Each may be nil.
type Watch struct {
	// Responded gets the broker's response before any rule applies. It must not keep the response.
	Responded func(kmsg.Response)
	// Finished is called next. Its argument is false if the client got no response or got an injected error.
	Finished func(delivered bool)
	// Closed is called when the request's connection has closed, which may be long after Finished.
	Closed func()
}

func (r *Request) finish(delivered bool) {
	if r.watch.Finished != nil {
		r.watch.Finished(delivered)
	}
}

// expectsResponse reports whether the broker responds to r, which it does unless r is a Produce with acks=0.
func (r *Request) expectsResponse() bool {
	produce, ok := r.Body.(*kmsg.ProduceRequest)
	return !ok || produce.Acks != 0
}

// parseRequest decodes a frame. It returns nil if kmsg cannot decode it; the broker still gets the frame.
func parseRequest(frame []byte) *Request {
	b := kbin.Reader{Src: frame[sizeBytes:]}
	body := kmsg.RequestForKey(b.Int16())
	version := b.Int16()
	r := &Request{Body: body, correlation: b.Uint32()}
	if id := b.NullableString(); id != nil {
		r.ClientID = *id
	}
	if !b.Ok() || body == nil || version < 0 || version > body.MaxVersion() {
		return nil
	}
	rest := b.Src
	err := error(nil)
	body.SetVersion(version)
	if body.IsFlexible() {
		rest, err = conn.SkipTags(rest)
	}
	if err != nil || body.ReadFrom(rest) != nil {
		return nil
	}
	return r
}

// response is a frame that is decoded when it is first needed.
type response struct {
	request     *Request
	frame       []byte
	headerBytes int
	decoded     kmsg.Response
}

// body returns the decoded response, or nil if the frame cannot be decoded.
func (r *response) body() kmsg.Response {
	if r.decoded != nil {
		return r.decoded
	}
	body := r.request.Body.ResponseKind()
	rest := r.frame[sizeBytes+correlationBytes:]
	err := error(nil)
	if body.IsFlexible() && body.Key() != int16(kmsg.ApiVersions) {
		rest, err = conn.SkipTags(rest)
	}
	if err == nil && body.ReadFrom(rest) == nil {
		r.decoded = body
		r.headerBytes = len(r.frame) - len(rest)
	}
	return r.decoded
}

// edit adds the errors of a refusal, and applies the edits of the taps. It returns their delay.
func (r *response) edit() (delay time.Duration) {
	changed := len(r.request.refused) > 0 && r.body() != nil
	if changed {
		produce := r.body().(*kmsg.ProduceResponse)
		produce.Topics = append(produce.Topics, r.request.refused...)
	}
	for _, h := range r.request.handlings {
		if h.Edit != nil && r.body() != nil {
			edited, wait := h.Edit(r.body())
			changed = changed || edited
			delay += wait
		}
	}
	if changed {
		r.encode()
	}
	return delay
}

// encode rebuilds r.frame from r.decoded, after the caller has changed r.decoded.
func (r *response) encode() {
	r.frame = r.decoded.AppendTo(r.frame[:r.headerBytes:r.headerBytes])
	binary.BigEndian.PutUint32(r.frame, uint32(len(r.frame)-sizeBytes))
}

const (
	sizeBytes        = 4
	correlationBytes = 4
	// requestMaxBytes is the default of socket.request.max.bytes.
	requestMaxBytes = 100 << 20
	// heldMaxBytes is how much a client may send behind a held request before its connection is closed.
	heldMaxBytes = 64 << 20
)

// frameSize returns the length of the frame that b begins with, or 0 if that is not known yet.
func frameSize(b []byte) int {
	if len(b) < sizeBytes {
		return 0
	}
	return sizeBytes + int(binary.BigEndian.Uint32(b))
}
