package consumer

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"seedlog/node/meta"
)

// Record types of consumer groups in __consumer_offsets. The schemas are Kafka 4.4's: every value
// has version 0 and is flexible.
const (
	typeEpoch             = 3  // ConsumerGroupMetadata
	typePartitionMetadata = 4  // written by Kafka 4.0; only ever deleted here
	typeMember            = 5  // ConsumerGroupMemberMetadata
	typeTargetEpoch       = 6  // ConsumerGroupTargetAssignmentMetadata
	typeTarget            = 7  // ConsumerGroupTargetAssignmentMember
	typeCurrent           = 8  // ConsumerGroupCurrentMemberAssignment
	typeRegex             = 16 // ConsumerGroupRegularExpression
)

// Key names a record within its group. Name is a member id, a regular expression or empty.
type Key struct {
	Type int16
	Name string
}

func (k Key) named() bool {
	return k.Type == typeMember || k.Type == typeTarget || k.Type == typeCurrent || k.Type == typeRegex
}

// IsKey reports whether a record key belongs to a consumer group.
func IsKey(key []byte) bool {
	r := kbin.Reader{Src: key}
	t := r.Int16()
	return t >= typeEpoch && t <= typeCurrent || t == typeRegex
}

// ParseKey decodes a key for which IsKey holds.
func ParseKey(key []byte) (group string, k Key, err error) {
	r := kbin.Reader{Src: key}
	k.Type, group = r.Int16(), r.String()
	if k.named() {
		k.Name = r.String()
	}
	return group, k, r.Complete()
}

// Encode returns the record key.
func (k Key) Encode(group string) []byte {
	b := kbin.AppendString(kbin.AppendInt16(nil, k.Type), group)
	if k.named() {
		b = kbin.AppendString(b, k.Name)
	}
	return b
}

// ParseValue decodes the value of a record into a struct whose fields have Kafka's names. A
// tombstone gives the zero struct.
func ParseValue(k Key, b []byte) (any, error) {
	var v value
	switch k.Type {
	case typeEpoch:
		v = new(epochValue)
	case typeMember:
		v = new(Subscription)
	case typeTargetEpoch:
		v = new(targetEpochValue)
	case typeTarget:
		v = new(targetValue)
	case typeCurrent:
		v = new(currentValue)
	case typeRegex:
		v = new(regexValue)
	default:
		return nil, nil
	}
	if b == nil {
		return v, nil
	}
	return v, decode(v, b)
}

type epochValue struct {
	Epoch        int32
	MetadataHash int64
}

func (v *epochValue) walk(c *codec) {
	c.int32(&v.Epoch)
	c.tag(v.MetadataHash != 0, func(c *codec) { c.int64(&v.MetadataHash) })
}

type targetEpochValue struct {
	AssignmentEpoch     int32
	AssignmentTimestamp int64
}

func (v *targetEpochValue) walk(c *codec) {
	c.int32(&v.AssignmentEpoch)
	c.tag(v.AssignmentTimestamp != 0, func(c *codec) { c.int64(&v.AssignmentTimestamp) })
}

// Subscription is what a member says about itself.
type Subscription struct {
	InstanceID            *string
	RackID                *string
	ClientID              string
	ClientHost            string
	SubscribedTopicNames  []string
	SubscribedTopicRegex  *string
	RebalanceTimeoutMs    int32
	ServerAssignor        *string
	ClassicMemberMetadata *Classic // nil unless the member uses the classic protocol
}

// Classic is what a member of the classic protocol joined with.
type Classic struct {
	SessionTimeoutMs   int32
	SupportedProtocols []Protocol
}

// Protocol is a client-side assignor with the member's encoded subscription.
type Protocol struct {
	Name     string
	Metadata []byte
}

func (v *Subscription) walk(c *codec) {
	c.nullable(&v.InstanceID)
	c.nullable(&v.RackID)
	c.string(&v.ClientID)
	c.string(&v.ClientHost)
	array(c, &v.SubscribedTopicNames, c.string)
	c.nullable(&v.SubscribedTopicRegex)
	c.int32(&v.RebalanceTimeoutMs)
	c.nullable(&v.ServerAssignor)
	c.tag(v.ClassicMemberMetadata != nil, func(c *codec) {
		present := int8(1)
		if c.int8(&present); present <= 0 {
			return
		}
		if v.ClassicMemberMetadata == nil {
			v.ClassicMemberMetadata = new(Classic)
		}
		c.int32(&v.ClassicMemberMetadata.SessionTimeoutMs)
		array(c, &v.ClassicMemberMetadata.SupportedProtocols, func(p *Protocol) {
			c.string(&p.Name)
			c.bytes(&p.Metadata)
			c.end()
		})
		c.end()
	})
}

type topicPartitions struct {
	TopicID          meta.UUID
	Partitions       []int32
	AssignmentEpochs []int32 // only in a current assignment
}

func (c *codec) topicPartitions(v *topicPartitions) {
	c.uuid(&v.TopicID)
	array(c, &v.Partitions, c.int32)
	c.tag(v.AssignmentEpochs != nil, func(c *codec) { array(c, &v.AssignmentEpochs, c.int32) })
}

type targetValue struct{ TopicPartitions []topicPartitions }

func (v *targetValue) walk(c *codec) {
	array(c, &v.TopicPartitions, c.topicPartitions)
	c.end()
}

type currentValue struct {
	MemberEpoch                 int32
	PreviousMemberEpoch         int32
	State                       int8
	AssignedPartitions          []topicPartitions
	PartitionsPendingRevocation []topicPartitions
}

func (v *currentValue) walk(c *codec) {
	c.int32(&v.MemberEpoch)
	c.int32(&v.PreviousMemberEpoch)
	c.int8(&v.State)
	array(c, &v.AssignedPartitions, c.topicPartitions)
	array(c, &v.PartitionsPendingRevocation, c.topicPartitions)
	c.end()
}

type regexValue struct {
	Topics    []string
	Version   int64 // the metadata offset at which the expression was resolved
	Timestamp int64
}

func (v *regexValue) walk(c *codec) {
	array(c, &v.Topics, c.string)
	c.int64(&v.Version)
	c.int64(&v.Timestamp)
	c.end()
}

// Fields returns the key as a struct whose fields have Kafka's names.
func (k Key) Fields(group string) any {
	switch {
	case k.Type == typeRegex:
		return struct{ GroupID, RegularExpression string }{group, k.Name}
	case k.named():
		return struct{ GroupID, MemberID string }{group, k.Name}
	}
	return struct{ GroupID string }{group}
}
