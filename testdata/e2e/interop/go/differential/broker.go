package main

import (
	"fmt"
	"log"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog-interop/wire"
)

// A broker holds the connections and variables for one broker, Seedlog or Kafka.
type broker struct {
	addr         string
	admin, login login
	conns        map[login]*wire.Conn
	vars         map[string]any // the values that requests can refer to, keyed by variable name including the "$"
	active       int32          // the ID of the active controller
	changes      int            // number of metadata changes that broker.settle has made
	requests     int            // number of requests sent
	settleTopic  string         // the topic whose settings broker.settle changes
}

func newBroker(addr string, admin login) *broker {
	return &broker{addr: addr, admin: admin, conns: map[login]*wire.Conn{}, vars: map[string]any{}, settleTopic: prefix + "settle"}
}

// do sends a request and returns the response. broker.fill describes the syntax of body. The result is nil if
// the broker closes the connection, and the SASL response if authentication fails.
func (b *broker) do(key kmsg.Key, version int16, body string) kmsg.Response {
	resp := b.send(b.request(key, version, body))
	b.remember(resp)
	if r, ok := resp.(*kmsg.DescribeClusterResponse); ok && b.login.controller && r.ErrorCode == 0 {
		r.ControllerID -= b.active // the two clusters may have elected different controllers
	}
	return resp
}

func (b *broker) request(key kmsg.Key, version int16, body string) kmsg.Request {
	req := key.Request()
	b.fill(req, body)
	req.SetVersion(version)
	return req
}

// send is like broker.do, but takes a complete request and defines no variables.
func (b *broker) send(req kmsg.Request) kmsg.Response {
	b.requests++
	if b.conns[b.login] == nil {
		conn, refusal := b.dial()
		if conn == nil {
			return refusal
		}
		b.conns[b.login] = conn
	}
	resp := roundTrip(b.conns[b.login], req)
	if resp == nil {
		b.disconnect()
	}
	return resp
}

func (b *broker) disconnect() {
	b.conns[b.login].Close()
	delete(b.conns, b.login)
}

// remember takes the IDs that the broker has generated from resp, and stores them in b.vars for later
// requests.
func (b *broker) remember(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range r.Topics {
			if t.ErrorCode == 0 {
				b.vars["$id-"+strings.TrimPrefix(t.Topic, prefix)] = t.TopicID
			}
		}
	case *kmsg.JoinGroupResponse:
		if uuidSuffix.MatchString(r.MemberID) && b.vars["$member"] != r.MemberID {
			b.vars["$former"], b.vars["$member"] = b.vars["$member"], r.MemberID
		}
	case *kmsg.FetchResponse:
		if r.SessionID != 0 {
			b.vars["$session"] = r.SessionID
		}
	case *kmsg.InitProducerIDResponse:
		if r.ErrorCode == 0 {
			b.vars["$producer"], b.vars["$epoch"] = r.ProducerID, r.ProducerEpoch
		}
	}
}

// await polls until done returns true.
func (b *broker) await(what string, done func() bool) {
	pause := time.Millisecond
	for deadline := time.Now().Add(waitMax); !done(); time.Sleep(pause) {
		pause = min(2*pause, 10*time.Millisecond)
		if time.Now().After(deadline) {
			log.Fatalf("%s: timed out waiting for %s", b.addr, what)
		}
	}
}

// retry repeats a request until its response contains no error.
func (b *broker) retry(key kmsg.Key, version int16, body string) {
	b.await(key.Name()+" "+body, func() bool { return succeeded(b.do(key, version, body)) })
}

// prepare creates the topic that broker.settle uses, and waits until the broker can coordinate groups and
// assign producer IDs. It defines $active as the ID of the active controller.
func (b *broker) prepare() {
	b.retry(kmsg.CreateTopics, 7, `Topics:[{Topic:~settle NumPartitions:1 ReplicationFactor:1}]`)
	b.retry(kmsg.FindCoordinator, 3, `CoordinatorKey:g`)
	b.retry(kmsg.InitProducerID, 4, ``)
	quorum := b.do(kmsg.DescribeQuorum, 1, `Topics:[{Topic:__cluster_metadata Partitions:[{Partition:0}]}]`)
	b.active = quorum.(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0].LeaderID
	b.vars["$active"] = b.active
	b.settle()
	for i := range 50 { // consecutive one-character group IDs cover all 50 partitions of __consumer_offsets
		b.retry(kmsg.OffsetFetch, 7, fmt.Sprintf(`Group:%c Topics:[]`, 200+i))
	}
}

// settle waits until the broker has applied all earlier metadata changes. It is needed because Kafka
// acknowledges a change before its broker has applied it.
func (b *broker) settle() {
	defer func(l login) { b.login = l }(b.login)
	b.login = b.admin
	for range 2 { // make two changes: the first may be visible while still being applied, but is complete once the second shows
		b.changes++
		value := strconv.Itoa(1e9 + b.changes)
		b.alter(topicResource, b.settleTopic, opSet, "retention.ms", value)
		b.await("metadata", func() bool {
			v := b.configs(topicResource, b.settleTopic)["retention.ms"].Value
			return v != nil && *v == value
		})
	}
}
