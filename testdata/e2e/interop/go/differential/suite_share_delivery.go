package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var shareDeliveryAllowed = []allowance{
	{"ShareFetch v2: poison: it is archived", "Topics[0].*kafka=", "Seedlog answers each partition that a request names. Kafka leaves out those without news."},
	{"ShareAcknowledge v2: sessions: GroupID:''", "Topics[0].*kafka=", "The same, for a partition without acknowledgements."},
	{"ShareFetch v2: sessions: GroupID:''", "*ErrorCode: seedlog=NONE|OFFSET_NOT_AVAILABLE kafka=UNKNOWN_SERVER_ERROR",
		"Kafka fails to read the state of a group without a name. Seedlog answers NONE, or OFFSET_NOT_AVAILABLE once it has found no state."},
}

// These are the values of AcknowledgeTypes in ShareFetch and ShareAcknowledge requests.
const (
	ackAccept = iota + 1
	ackRelease
	ackReject
	ackRenew
)

// A shareSession sends the requests of one share group member for partition 0 of a topic, and tracks the share
// session epoch.
type shareSession struct {
	p                    *pair
	group, topic, member string
	epoch                int
}

// queue creates a topic with three batches of three records, and a share group that starts at the first
// record.
func (p *pair) queue(name string, settings ...string) *shareSession {
	p.create(name, 1, "")
	for range 3 {
		p.produce(name, 9, name, 0, batch())
	}
	p.each(func(b *broker) {
		for i := 0; i < len(settings); i += 2 {
			b.alter(groupResource, "~"+name, opSet, settings[i], settings[i+1])
		}
		b.settle()
		b.retry(kmsg.AlterShareGroupOffsets, 0, fmt.Sprintf(`GroupID:~%s Topics:[{Topic:~%[1]s Partitions:[{StartOffset:0}]}]`, name))
	})
	return &shareSession{p: p, group: name, topic: name, member: "a"}
}

func (s *shareSession) other(member string) *shareSession {
	return &shareSession{p: s.p, group: s.group, topic: s.topic, member: member}
}

func (s *shareSession) body(acks string) string {
	s.epoch++
	return fmt.Sprintf(`GroupID:~%s MemberID:%s ShareSessionEpoch:%d Topics:[{TopicID:$id-%s Partitions:[{AcknowledgementBatches:[%s]}]}] `,
		s.group, s.member, s.epoch-1, s.topic, acks)
}

// fetch sends a ShareFetch request. Its MaxWaitMillis leaves the partition leader enough time to load the
// group's state.
func (s *shareSession) fetch(name, acks, more string) {
	s.p.send(s.group+": "+name, kmsg.ShareFetch, 2, s.body(acks)+`MaxWaitMillis:1500 MinBytes:1 MaxBytes:1000000 MaxRecords:100 BatchSize:100 `+more)
}

func (s *shareSession) acknowledge(name, acks, more string) {
	s.p.send(s.group+": "+name, kmsg.ShareAcknowledge, 2, s.body(acks)+more)
}

func acks(first, last int, types ...int) string {
	return fmt.Sprintf(`{FirstOffset:%d LastOffset:%d AcknowledgeTypes:%v}`, first, last, types)
}

func shareDelivery(p *pair) {
	acknowledgements(p.queue("acks"))
	recordLimits(p.queue("limits"))
	deliveryLimit(p.queue("poison", "share.delivery.count.limit", "2"))
	shareSessions(p.queue("sessions"))
}

func acknowledgements(a *shareSession) {
	b := a.other("b")
	a.fetch("all", "", "")
	b.fetch("nothing is left", "", "MaxWaitMillis:100")
	b.acknowledge("another member's record", acks(0, 0, ackAccept), "")
	a.acknowledge("one type per offset", acks(0, 2, ackAccept, ackRelease, ackReject), "")
	a.acknowledge("below the start offset", acks(0, 0, ackAccept), "")
	a.acknowledge("a rejected record", acks(2, 2, ackAccept), "")
	a.acknowledge("beyond the acquired records", acks(20, 21, ackAccept), "")
	for name, invalid := range map[string]string{
		"reversed range": acks(5, 4, ackAccept), "no type": acks(4, 4), "unknown type": acks(4, 4, 9), "too few types": acks(3, 5, ackAccept, ackAccept),
		"overlapping ranges": acks(3, 5, ackAccept) + acks(4, 6, ackAccept), "renewal without the flag": acks(3, 3, ackRenew),
	} {
		a.acknowledge(name, invalid, "")
	}
	a.acknowledge("renewal", acks(3, 5, ackRenew), "IsRenewAck:true")
	a.fetch("renewal that asks for records", acks(3, 5, ackRenew), "IsRenewAck:true")
	a.epoch--
	b.fetch("the released record", "", "")
	b.fetch("acknowledgement in a fetch", acks(1, 1, ackAccept), "MaxWaitMillis:100")
	a.acknowledge("the session closes", acks(3, 5, ackAccept), "ShareSessionEpoch:-1")
	b.fetch("what the closed session held", "", "")
	b.acknowledge("the rest", acks(6, 8, ackAccept), "")
	a.p.send("all accepted", kmsg.DescribeShareGroupOffsets, 1, `Groups:[{GroupID:~acks}]`, "StartOffset") // StartOffset is not compared, because it may lag
}

func recordLimits(a *shareSession) {
	a.fetch("whole batches", "", "MaxRecords:2")
	a.fetch("exact limit", "", "MaxRecords:2 ShareAcquireMode:1")
	a.fetch("the rest of a batch", "", "MaxRecords:1 ShareAcquireMode:1")
	a.fetch("one byte", "", "MaxBytes:1")
	a.acknowledge("the middle", acks(3, 5, ackAccept), "")
	a.p.send("lag behind a gap", kmsg.DescribeShareGroupOffsets, 1, `Groups:[{GroupID:~limits}]`)
}

func deliveryLimit(a *shareSession) {
	a.fetch("first attempt", "", "")
	a.acknowledge("one fails", acks(0, 0, ackRelease)+acks(1, 8, ackAccept), "")
	a.fetch("last attempt", "", "")
	a.acknowledge("it fails again", acks(0, 0, ackRelease), "")
	a.fetch("it is archived", "", "MaxWaitMillis:100")
}

func shareSessions(a *shareSession) {
	for _, x := range []string{"ShareSessionEpoch:1", "ShareSessionEpoch:-1", "MemberID:''", "GroupID:''"} {
		a.other("x").fetch(x, "", x+" MaxWaitMillis:0")
		a.other("x").acknowledge(x, "", "ShareSessionEpoch:1 "+x)
	}
	a.other("x").acknowledge("epoch 0", "", "")
	a.other("x").fetch("acknowledgement in the first fetch", acks(0, 0, ackAccept), "")
	a.other("y").fetch("unknown topic", "", "MaxWaitMillis:0 Topics:[{TopicID:none Partitions:[{}]}]")
	a.other("z").fetch("unknown partition", "", "MaxWaitMillis:0 Topics:[{TopicID:$id-sessions Partitions:[{Partition:7}]}]")
	a.p.send("first version", kmsg.ShareFetch, 1, a.body("")+`MaxWaitMillis:1500 MinBytes:1 MaxBytes:1000000 MaxRecords:100 BatchSize:100`)
	a.p.send("first version", kmsg.ShareAcknowledge, 1, a.body(acks(0, 8, ackAccept)))
	a.other("a").fetch("wrong epoch", "", "ShareSessionEpoch:7")
	a.other("a").acknowledge("wrong epoch", "", "ShareSessionEpoch:7")
}
