package client

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/linear"
	"seedlog/clock/task"
	"seedlog/scenarios/internal/wire"
)

// Create creates a topic and waits until it exists. It is for setting up a run.
func Create(t *task.T, e *Env, topic *Topic, configs [][2]string) error {
	e.Rec.noteConfigs(topic.Name, configs)
	for !t.Stopping() {
		conn := e.dial(t)
		if conn == nil {
			break
		}
		done, err := create(t, e, conn, topic, configs)
		conn.Close()
		if done || err != nil {
			return err
		}
		e.pause(t)
	}
	return errors.New("stopped")
}

func create(t *task.T, e *Env, conn *Conn, topic *Topic, configs [][2]string) (done bool, err error) {
	req := createRequest(e, topic, configs)
	resp, err := conn.Call(t, req, e.deadline(t))
	if err != nil {
		return false, nil
	}
	r := resp.(*kmsg.CreateTopicsResponse).Topics
	if len(r) != 1 {
		return false, fmt.Errorf("%w: the CreateTopics response has %d topics, want 1", ErrProtocol, len(r))
	}
	switch kerr.ErrorForCode(r[0].ErrorCode) {
	case nil, kerr.TopicAlreadyExists:
		id, n, ok := e.describe(t, conn, topic.Name)
		topic.ID, topic.Partitions = id, n
		return ok, nil
	case kerr.InvalidConfig, kerr.InvalidPartitions, kerr.InvalidRequest, kerr.InvalidTopicException:
		msg := ""
		if r[0].ErrorMessage != nil {
			msg = *r[0].ErrorMessage
		}
		return false, fmt.Errorf("create %s: %s: %s", topic.Name, name(r[0].ErrorCode), msg)
	}
	return false, nil
}

func createRequest(e *Env, topic *Topic, configs [][2]string) *kmsg.CreateTopicsRequest {
	req := wire.CreateTopic(int16(2+e.Rand.IntN(6)), e.RequestTimeout, topic.Name, topic.Partitions, max(topic.Replication, 1))
	rt := &req.Topics[0]
	if topic.Assignment != nil {
		rt.NumPartitions, rt.ReplicationFactor = -1, -1
		for i, replicas := range topic.Assignment {
			rt.ReplicaAssignment = append(rt.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
		}
	}
	for _, kv := range configs {
		rt.Configs = append(rt.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: kv[0], Value: &kv[1]})
	}
	return req
}

// describe returns a topic's id and partition count.
func (e *Env) describe(t *task.T, conn *Conn, topic string) (id [16]byte, partitions int32, ok bool) {
	resp, err := conn.Call(t, wire.Metadata(13, topic), e.deadline(t))
	if err != nil {
		return id, 0, false
	}
	for _, r := range resp.(*kmsg.MetadataResponse).Topics {
		if r.Topic != nil && *r.Topic == topic && r.ErrorCode == 0 {
			return r.TopicID, int32(len(r.Partitions)), true
		}
	}
	return id, 0, false
}

// Churner is a client that creates, grows, describes and deletes the topics in Names, which no other client
// uses. The operations on each topic name must be linearizable.
type Churner struct {
	Env
	Names []string
	Ops   int
}

// Run operates on random topics of c.Names until c.Ops reaches 0, the fault phase ends, or the task stops.
func (c *Churner) Run(t *task.T) {
	var conn *Conn
	for ; c.Ops > 0 && !c.Enough() && !t.Stopping(); c.Ops-- {
		if conn == nil {
			if conn = c.dial(t); conn == nil {
				break
			}
		}
		if !c.step(t, conn, c.Names[c.Rand.IntN(len(c.Names))]) {
			conn.Close()
			conn = nil
		}
		t.Sleep(t.Now().Add(time.Duration(c.Rand.IntN(300)) * time.Millisecond))
	}
	if conn != nil {
		conn.Close()
	}
}

func (c *Churner) step(t *task.T, conn *Conn, topic string) bool {
	op := linear.TopicOp{Client: c.ID, Topic: topic, Invoke: int64(c.Rec.Stamp()), Unknown: true}
	var ok bool
	switch c.Rand.IntN(4) {
	case 0, 1:
		ok = c.create(t, conn, &op)
	case 2:
		ok = c.delete(t, conn, &op)
	default:
		ok = c.grow(t, conn, &op)
	}
	op.Return = int64(c.Rec.Stamp())
	c.Rec.Topic(op)
	return ok
}

func (c *Churner) create(t *task.T, conn *Conn, op *linear.TopicOp) bool {
	op.Kind, op.Partitions = linear.CreateTopic, int32(1+c.Rand.IntN(4))
	req := createRequest(&c.Env, &Topic{Name: op.Topic, Partitions: op.Partitions}, nil)
	req.Version = 7
	resp, err := conn.Call(t, req, c.deadline(t))
	if err != nil {
		return false
	}
	r := resp.(*kmsg.CreateTopicsResponse).Topics[0]
	switch r.ErrorCode {
	case 0:
		op.Unknown, op.OK, op.ID = false, true, r.TopicID
	case kerr.TopicAlreadyExists.Code:
		op.Unknown, op.Exists = false, true // the broker would not return this error if our own request had created the topic
	}
	return true
}

func (c *Churner) delete(t *task.T, conn *Conn, op *linear.TopicOp) bool {
	op.Kind = linear.DeleteTopic
	req := &kmsg.DeleteTopicsRequest{
		Version: int16(1 + c.Rand.IntN(6)), TimeoutMillis: int32(c.RequestTimeout.Milliseconds()),
		TopicNames: []string{op.Topic}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &op.Topic}},
	}
	resp, err := conn.Call(t, req, c.deadline(t))
	if err != nil {
		return false
	}
	switch resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode {
	case 0:
		op.Unknown, op.OK = false, true
	case kerr.UnknownTopicOrPartition.Code:
		op.Unknown = false
	}
	return true
}

func (c *Churner) grow(t *task.T, conn *Conn, op *linear.TopicOp) bool {
	op.Kind, op.Partitions = linear.CreatePartitions, int32(1+c.Rand.IntN(8))
	resp, err := conn.Call(t, wire.CreatePartitions(int16(c.Rand.IntN(4)), c.RequestTimeout, op.Topic, op.Partitions), c.deadline(t))
	if err != nil {
		return false
	}
	switch resp.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode {
	case 0:
		op.Unknown, op.OK = false, true
	case kerr.InvalidPartitions.Code, kerr.UnknownTopicOrPartition.Code:
		op.Unknown = false
	}
	return true
}

// Trimmer sends DeleteRecords for random partitions.
type Trimmer struct {
	Env
	Topics []*Topic
	Ops    int
	// MaxPause is the longest time between two deletions. The default is two seconds.
	MaxPause time.Duration
	// Choose, if set, returns the offset below which to delete, or -1 to skip the partition.
	Choose func(partition string) int64
}

// Run deletes records until c.Ops reaches 0, the fault phase ends, or the task stops.
func (c *Trimmer) Run(t *task.T) {
	var conn *Conn
	for ; c.Ops > 0 && !c.Enough() && !t.Stopping(); c.Ops-- {
		t.Sleep(t.Now().Add(time.Duration(c.Rand.Int64N(int64(cmp.Or(c.MaxPause, 2*time.Second))))))
		topic := c.Topics[c.Rand.IntN(len(c.Topics))]
		index := c.Rand.Int32N(topic.Partitions)
		chosen := int64(-1)
		if c.Choose != nil {
			if chosen = c.Choose(routeKey(topic, index)); chosen < 0 {
				continue
			}
		}
		if conn == nil {
			if conn = c.dial(t); conn == nil {
				break
			}
		}
		if c.Routes != nil {
			conn.Close()
			addr, _ := c.Find(t, topic, index)
			if addr == "" {
				conn = nil
				continue
			}
			if conn = c.connect(t, addr); conn == nil {
				continue
			}
		}
		if err := c.trim(t, conn, topic, index, chosen); err != nil {
			conn.Close()
			conn = nil
		}
	}
	c.CloseRoutes()
	if conn != nil {
		conn.Close()
	}
}

// trim deletes a partition's records whose offset is less than the argument "before". If that is -1, trim
// picks a random offset in the first half of the log.
func (c *Trimmer) trim(t *task.T, conn *Conn, topic *Topic, index int32, before int64) error {
	start, end, err := Bounds(t, &c.Env, conn, topic, index)
	if err != nil || start < 0 || end == start {
		return err
	}
	if before < 0 {
		before = start + c.Rand.Int64N((end-start)/2+1)
	} else if before <= start || before > end {
		return nil
	}
	log := c.partition(topic, index)
	removal := c.Rec.Removal(history.Removal{Invoke: c.Rec.Stamp(), Partition: log, Before: before})
	resp, err := conn.Call(t, wire.DeleteRecords(int16(c.Rand.IntN(3)), c.RequestTimeout, topic.Name, index, before), c.deadline(t))
	if err != nil {
		return err
	}
	r := resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
	if r.ErrorCode == 0 {
		c.Rec.Removed(removal)
	}
	if r.ErrorCode == 0 && r.LowWatermark < before {
		c.Rec.Unless(log, before, checker.ValidLogStart, "DeleteRecords below offset %d succeeded with the low watermark %d", before, r.LowWatermark)
	}
	return nil
}
