package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/linear"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Create creates a topic and waits until it exists. It is for setting up a run.
func Create(t *task.T, e *Env, topic *Topic, configs [][2]string) error {
	e.Rec.noteConfigs(topic.Name, configs)
	for conn := e.NewLink(""); conn.openAnywhere(t); {
		done, err := create(t, conn, topic, configs)
		conn.Close()
		if done || err != nil {
			return err
		}
		e.pause(t)
	}
	return errors.New("stopped")
}

func create(t *task.T, conn *Link, topic *Topic, configs [][2]string) (done bool, err error) {
	resp, ok := conn.Ask(t, createRequest(conn.Env, topic, configs))
	if !ok {
		return false, nil
	}
	r := resp.Topics
	if len(r) != 1 {
		return false, fmt.Errorf("%w: the CreateTopics response has %d topics, want 1", ErrProtocol, len(r))
	}
	switch kerr.ErrorForCode(r[0].ErrorCode) {
	case nil, kerr.TopicAlreadyExists:
		id, n, ok := describe(t, conn, topic.Name)
		topic.ID = id
		topic.Partitions = n
		return ok, nil
	case kerr.InvalidConfig, kerr.InvalidPartitions, kerr.InvalidRequest, kerr.InvalidTopicException, kerr.PolicyViolation:
		msg := ""
		if r[0].ErrorMessage != nil {
			msg = *r[0].ErrorMessage
		}
		return false, fmt.Errorf("create %s: %s: %s", topic.Name, name(r[0].ErrorCode), msg)
	}
	conn.Rec.Note(conn.ID, "%s for creating %s", name(r[0].ErrorCode), topic.Name)
	return false, nil
}

func createRequest(e *Env, topic *Topic, configs [][2]string) *kmsg.CreateTopicsRequest {
	version := int16(2 + e.Rand.IntN(6))
	if topic.Assignment != nil {
		return wire.CreateAssigned(version, e.RequestTimeout, topic.Name, topic.Assignment, configs...)
	}
	return wire.CreateTopic(version, e.RequestTimeout, topic.Name, topic.Partitions, cmp.Or(topic.Replication, 1), configs...)
}

// describe returns a topic's id and partition count.
func describe(t *task.T, conn *Link, topic string) (id [16]byte, partitions int32, ok bool) {
	resp, ok := conn.Ask(t, wire.Metadata(13, topic))
	if !ok {
		return id, 0, false
	}
	for _, r := range resp.Topics {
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
	conn := c.NewLink("")
	defer conn.Close()
	for ; c.Ops > 0 && !c.Enough() && !t.Stopping() && conn.openAnywhere(t); c.Ops-- {
		c.step(t, conn)
		t.Sleep(t.Now().Add(time.Duration(c.Rand.IntN(300)) * time.Millisecond))
	}
}

// step sends one request for one or two topics.
func (c *Churner) step(t *task.T, conn *Link) {
	op := linear.TopicOp{Client: c.ID, Invoke: int64(c.Rec.Stamp()), Unknown: true}
	timeout := int32(c.RequestTimeout.Milliseconds())
	create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: timeout}
	remove := &kmsg.DeleteTopicsRequest{Version: int16(1 + c.Rand.IntN(6)), TimeoutMillis: timeout}
	grow := &kmsg.CreatePartitionsRequest{Version: int16(c.Rand.IntN(4)), TimeoutMillis: timeout}
	req := []kmsg.Request{create, create, remove, grow}[c.Rand.IntN(4)]
	var ops []linear.TopicOp
	for _, i := range c.Rand.Perm(len(c.Names))[:min(1+c.Rand.IntN(2), len(c.Names))] {
		op.Topic = c.Names[i]
		switch req {
		case create:
			op.Kind = linear.CreateTopic
			op.Partitions = int32(1 + c.Rand.IntN(4))
			create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: op.Topic, NumPartitions: op.Partitions, ReplicationFactor: 1})
		case remove:
			op.Kind = linear.DeleteTopic
			remove.TopicNames = append(remove.TopicNames, op.Topic)
			remove.Topics = append(remove.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &c.Names[i]})
		case grow:
			op.Kind = linear.CreatePartitions
			op.Partitions = int32(1 + c.Rand.IntN(8))
			grow.Topics = append(grow.Topics, kmsg.CreatePartitionsRequestTopic{Topic: op.Topic, Count: op.Partitions})
		}
		ops = append(ops, op)
	}
	resp := conn.Call(t, req)
	for _, op := range ops {
		op.Return = int64(c.Rec.Stamp())
		setTopicOutcome(&op, resp)
		c.Rec.Topic(op)
	}
}

// setTopicOutcome fills in the outcome of op, if the response shows it.
func setTopicOutcome(op *linear.TopicOp, resp kmsg.Response) {
	setOutcome := func(topic *string, code int16, refusals ...int16) bool {
		known := topic != nil && *topic == op.Topic && (code == 0 || slices.Contains(refusals, code))
		if known {
			op.Unknown = false
			op.OK = code == 0
		}
		return known
	}
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, r := range resp.Topics {
			// The broker would not return this error if our own request had created the topic.
			if setOutcome(&r.Topic, r.ErrorCode, kerr.TopicAlreadyExists.Code) {
				op.Exists = !op.OK
				op.ID = r.TopicID
			}
		}
	case *kmsg.DeleteTopicsResponse:
		for _, r := range resp.Topics {
			setOutcome(r.Topic, r.ErrorCode, kerr.UnknownTopicOrPartition.Code)
		}
	case *kmsg.CreatePartitionsResponse:
		for _, r := range resp.Topics {
			setOutcome(&r.Topic, r.ErrorCode, kerr.InvalidPartitions.Code, kerr.UnknownTopicOrPartition.Code)
		}
	}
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
	defer c.CloseRoutes()
	conn := c.NewLink("")
	defer conn.Close()
	for ; c.Ops > 0 && !c.Enough() && !t.Stopping(); c.Ops-- {
		t.Sleep(t.Now().Add(time.Duration(c.Rand.Int64N(int64(cmp.Or(c.MaxPause, 2*time.Second))))))
		topic := c.Topics[c.Rand.IntN(len(c.Topics))]
		index := c.Rand.Int32N(topic.Partitions)
		chosen := int64(-1)
		if c.Choose != nil {
			chosen = c.Choose(Partition{topic, index}.String())
			if chosen < 0 {
				continue
			}
		}
		// Wait for a broker, so that the deletions are not used up while all brokers are down.
		if !conn.openAnywhere(t) {
			break
		}
		if c.Routes != nil {
			conn.Close()
			conn.Addr, _ = c.Find(t, topic, index)
			if conn.Addr == "" || !conn.openLeader(t) {
				continue
			}
		}
		if c.trim(t, conn.Conn, topic, index, chosen) != nil {
			conn.Close()
		}
	}
}

// trim deletes a partition's records whose offset is less than the argument "before". If that is -1, trim
// picks a random offset in the first half of the log, and may trim the next partition in the same request.
func (c *Trimmer) trim(t *task.T, conn *Conn, topic *Topic, index int32, before int64) error {
	indexes := []int32{index}
	if before < 0 && index+1 < topic.Partitions && c.Rand.IntN(2) == 0 {
		indexes = append(indexes, index+1)
	}
	var asked []kmsg.DeleteRecordsRequestTopicPartition
	for _, index := range indexes {
		start, end, err := Bounds(t, &c.Env, conn, topic, index)
		if err != nil {
			return err
		}
		offset := before
		if before < 0 && start < end {
			offset = start + c.Rand.Int64N((end-start)/2+1)
		} else if before <= start || before > end {
			continue
		}
		asked = append(asked, kmsg.DeleteRecordsRequestTopicPartition{Partition: index, Offset: offset})
	}
	if asked == nil {
		return nil
	}
	removals := map[int32]int{}
	for _, p := range asked {
		removals[p.Partition] = c.Rec.Removal(history.Removal{Invoke: c.Rec.Stamp(), Partition: c.partition(topic, p.Partition), Before: p.Offset})
	}
	resp, err := conn.Call(t, &kmsg.DeleteRecordsRequest{
		Version: int16(c.Rand.IntN(3)), TimeoutMillis: int32(c.RequestTimeout.Milliseconds()),
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic.Name, Partitions: asked}},
	}, c.deadline(t))
	if err != nil {
		return err
	}
	for _, r := range resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions {
		if r.ErrorCode != 0 {
			continue
		}
		c.Rec.Removed(removals[r.Partition])
		if before := asked[r.Partition-asked[0].Partition].Offset; r.LowWatermark < before {
			c.Rec.Unless(c.partition(topic, r.Partition), before, checker.ValidLogStart, "DeleteRecords below offset %d succeeded with the low watermark %d",
				before, r.LowWatermark)
		}
	}
	return nil
}
