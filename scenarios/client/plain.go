package client

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Plain is a simple client. It sends one request at a time, and does not retry after a connection error.
type Plain struct {
	*Env
	Conn *Conn
}

// Open connects to a broker. It retries until it succeeds or the task stops.
func Open(t *task.T, e *Env) *Plain { return &Plain{Env: e, Conn: e.dial(t)} }

// OpenAt is like Open, but connects to the broker at addr.
func OpenAt(t *task.T, e *Env, addr string) *Plain {
	for !t.Stopping() {
		if c := e.open(t, addr); c != nil {
			return &Plain{Env: e, Conn: c}
		}
		e.pause(t)
	}
	return &Plain{Env: e}
}

// Close ends the connection.
func (p *Plain) Close() {
	if p.Conn != nil {
		p.Conn.Close()
	}
}

// Call sends a request and waits for its response.
func (p *Plain) Call(t *task.T, req kmsg.Request) (kmsg.Response, error) {
	if p.Conn == nil {
		return nil, fmt.Errorf("client: no connection")
	}
	return p.Conn.Call(t, req, p.deadline(t))
}

// Produced is the response for one produced batch.
type Produced struct {
	Code int16
	Base int64
	// LogAppendTime is the timestamp that the broker gave the batch, or -1 if the topic uses CreateTime.
	LogAppendTime int64
	Records       []kmsg.ProduceResponseTopicPartitionErrorRecord
}

// Produce sends one batch.
func (p *Plain) Produce(t *task.T, topic *Topic, index int32, version, acks int16, batch []byte) (Produced, error) {
	req := ProduceRequest(topic, index, version, acks, batch)
	req.TimeoutMillis = int32(p.RequestTimeout.Milliseconds())
	resp, err := p.Call(t, req)
	if err != nil {
		return Produced{}, err
	}
	return ProducedIn(resp.(*kmsg.ProduceResponse))
}

// ProducedIn returns the result in the response to a [ProduceRequest].
func ProducedIn(r *kmsg.ProduceResponse) (Produced, error) {
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return Produced{}, fmt.Errorf("%w: the Produce response has %d topics, want one topic with one partition", ErrProtocol, len(r.Topics))
	}
	a := r.Topics[0].Partitions[0]
	return Produced{Code: a.ErrorCode, Base: a.BaseOffset, LogAppendTime: a.LogAppendTime, Records: a.ErrorRecords}, nil
}

// ProduceRequest returns a request with one batch and a timeout of 30 s.
func ProduceRequest(topic *Topic, index int32, version, acks int16, batch []byte) *kmsg.ProduceRequest {
	req := &kmsg.ProduceRequest{Version: version, Acks: acks, TimeoutMillis: 30_000}
	wire.AddProduce(req, topic.Name, topic.ID, index, batch)
	return req
}

// Delete deletes a topic and returns the response's error code.
func (p *Plain) Delete(t *task.T, topic string) (int16, error) {
	resp, err := p.Call(t, wire.DeleteTopic(5, p.RequestTimeout, topic))
	if err != nil {
		return 0, err
	}
	return resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, nil
}

// CodeName is the name of an error code.
func CodeName(code int16) string { return name(code) }
