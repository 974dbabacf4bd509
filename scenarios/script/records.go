package script

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// This file has the requests with which a [Client] writes and reads records.

// Batch is like the function [Batch], with the present time and without a producer ID.
func (c *Client) Batch(n, size, first int) []byte {
	return Batch(c.T.UnixMilli(), client.NoProducer, n, size, first)
}

// ProduceRequest returns a request with one batch.
func (c *Client) ProduceRequest(topic *client.Topic, index int32, version, acks int16, batch []byte) *kmsg.ProduceRequest {
	req := client.ProduceRequest(topic, index, version, acks, batch)
	req.TimeoutMillis = int32(cmp.Or(c.ProduceTimeout, c.Plain.RequestTimeout).Milliseconds())
	return req
}

// Produce sends one batch, and returns the result, which may be an error code.
func (c *Client) Produce(topic *client.Topic, index int32, acks int16, batch []byte) client.Produced {
	got, err := client.ProducedIn(c.Call(c.ProduceRequest(topic, index, 9, acks, batch)))
	c.NoError(err, "Produce")
	return got
}

// Write is like Produce, but the batch must be accepted. It returns the batch's offset.
func (c *Client) Write(topic *client.Topic, index int32, acks int16, batch []byte) int64 {
	got := c.Produce(topic, index, acks, batch)
	c.ExpectCode(got.Code, nil, "Produce")
	return got.Base
}

// ProducerID asks for a new producer ID.
func (c *Client) ProducerID() int64 {
	return c.Succeed(wire.NewProducer("").Init(4, 0)).ProducerID
}

// Fetched is the response for one fetched partition.
type Fetched struct {
	kmsg.FetchResponseTopicPartition
	Batches []logfile.Batch
}

// FetchRequest returns a request for one partition, which waits up to the given time for records. It also returns the
// request's entry for that partition.
func (c *Client) FetchRequest(topic *client.Topic, index int32, offset int64, wait time.Duration) (*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition) {
	req, part := wire.Fetch(11, topic.Name, topic.ID, index, offset)
	req.MaxBytes = 1 << 20
	req.MaxWaitMillis = int32(wait.Milliseconds())
	if wait > 0 {
		req.MinBytes = 1
	}
	if c.Plain.Routes != nil {
		req.Rack = c.Plain.Routes.Rack
	}
	return req, part
}

// WideFetch returns a request that lists partition 0 the given number of times.
func (c *Client) WideFetch(topic *client.Topic, times int, wait time.Duration) *kmsg.FetchRequest {
	req, part := c.FetchRequest(topic, 0, 0, wait)
	req.Topics[0].Partitions = slices.Repeat([]kmsg.FetchRequestTopicPartition{*part}, times)
	return req
}

// FetchWith sends a request for one partition, and returns the result, which may be an error code.
func (c *Client) FetchWith(req *kmsg.FetchRequest) Fetched {
	r := c.Call(req)
	c.Must(len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1, checker.StepsSucceed,
		"the Fetch response has %d topics and error code %d, want one topic with one partition", len(r.Topics), r.ErrorCode)
	got := Fetched{FetchResponseTopicPartition: r.Topics[0].Partitions[0]}
	got.Batches, _, _ = logfile.Scan(got.RecordBatches)
	return got
}

// Await fetches one partition, and waits up to the given time for records.
func (c *Client) Await(topic *client.Topic, index int32, offset int64, wait time.Duration) Fetched {
	req, _ := c.FetchRequest(topic, index, offset, wait)
	return c.FetchWith(req)
}

// Fetch fetches partition 0 without waiting.
func (c *Client) Fetch(topic *client.Topic, offset int64) Fetched {
	return c.Await(topic, 0, offset, 0)
}

// Read is like Fetch, but the fetch must succeed.
func (c *Client) Read(topic *client.Topic, offset int64) Fetched {
	got := c.Fetch(topic, offset)
	c.ExpectCode(got.ErrorCode, nil, "Fetch")
	return got
}

// ListOffset is [client.ListOffset] for partition 0.
func (c *Client) ListOffset(topic *client.Topic, when int64) int64 {
	offset, err := client.ListOffset(c.T, c.Plain.Env, c.Plain.Conn, topic, 0, when)
	c.NoError(err, "ListOffsets")
	return offset
}

// Bounds is [client.Bounds] for partition 0.
func (c *Client) Bounds(topic *client.Topic) (start, end int64) {
	start, end, err := client.Bounds(c.T, c.Plain.Env, c.Plain.Conn, topic, 0)
	c.NoError(err, "ListOffsets")
	return start, end
}
