package standby

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
	"seedlog/sim/timeline"
)

// session is a client's task. It sends single requests to one cluster without retries, as a command-line tool does.
type session struct {
	t *task.T
	*client.Env
	site *harness.Run
}

// at returns the same client's session with another cluster.
func (c *session) at(site *harness.Run) *session { return &session{c.t, c.Env, site} }

func (c *session) sleep(lo, hi time.Duration) bool {
	return c.t.Sleep(c.t.Now().Add(harness.LogUniform(c.Rand, lo, hi)))
}

func (c *session) topic(name string) *meta.Topic { return c.site.BlackBox.Image.Topic(name) }

func setting(image *meta.Image, topic, name string) string {
	value, _ := image.Config(meta.TopicResource, topic).Get(name)
	return value
}

func (c *session) anyServer() *harness.Server { return c.Pick(c.site.BrokerNodes...) }

// leader returns a partition's leader, or any server if the partition has no leader.
func (c *session) leader(topic *meta.Topic, partition int32) *harness.Server {
	if p := topic.Partition(partition); p != nil && p.Leader > 0 {
		return c.site.Servers[p.Leader-1]
	}
	return c.anyServer()
}

// call returns the response to a request, or nil if there is none.
func (c *session) call(to *harness.Server, req kmsg.Request) kmsg.Response {
	return c.Once(c.t, to.Addr(), req)
}

func succeeded(resp kmsg.Response) bool { return resp != nil && wiretap.FirstError(resp) == 0 }

// manage sends a request about mirrors. ok is false if the whole request has failed.
func (c *session) manage(to *harness.Server, req mirror.Request) (resp mirror.Response, ok bool) {
	req.TimeoutMs = int32(c.RequestTimeout.Milliseconds() * 2 / 3)
	err := errors.New("no response")
	if raw := c.call(to, req.Message()); raw != nil {
		resp, err = mirror.Decode(raw.(*kmsg.DescribeClusterResponse))
	}
	invalid := func(topic mirror.Topic) bool {
		return topic.Error != nil && topic.Error.Code == kerr.InvalidConfig.Code
	}
	if errors.Is(err, mirror.ErrUnsupported) || errors.Is(err, kerr.InvalidConfig) || slices.ContainsFunc(resp.Topics, invalid) {
		c.Rec.Failf(checker.StepsSucceed, c.Name, "%s", describe(req, resp, err))
	}
	c.site.NoteOperation(func() timeline.Entry {
		return timeline.Entry{Actor: c.Name, Text: to.Name + ": " + describe(req, resp, err)}
	})
	return resp, err == nil
}

func describe(req mirror.Request, resp mirror.Response, err error) string {
	return fmt.Sprintf("mirror %s %v%s: %+v, problems %+v, error %v", req.Action, req.Topics, req.Pattern, resp.Topics, resp.Problems, err)
}

// set changes a setting. An empty value removes it.
func (c *session) set(kind kmsg.ConfigResourceType, resource, name, value string) {
	given := &value
	if value == "" {
		given = nil
	}
	c.call(c.anyServer(), wire.ChangeConfig(0, kind, resource, name, given))
}

// deleteTopic retries until the topic is gone, so that no delayed request can delete the topic later.
func (c *session) deleteTopic(topic *meta.Topic) {
	for c.site.BlackBox.Image.TopicByID(topic.ID) != nil && c.sleep(20*time.Millisecond, 200*time.Millisecond) {
		c.call(c.anyServer(), wire.DeleteTopicByID(time.Second, topic.ID))
	}
}

// produce writes one batch without a producer ID, and reports whether the batch was acknowledged.
func (c *session) produce(topic *meta.Topic, partition int32, codec client.Codec, records ...client.Record) bool {
	batch := client.Encode(client.BatchSpec{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, Codec: codec}, records)
	return succeeded(c.call(c.leader(topic, partition), client.ProduceRequest(&client.Topic{Name: topic.Name, ID: topic.ID}, partition, 13, -1, batch)))
}

// newConsumer returns a Java client that passes each of its operations to onReturn.
func (c *session) newConsumer(onReturn func(*contract.Op)) *libclient.Client {
	env := *c.Env
	// Use a separate Recorder. Leader epochs start over when a mirror is deleted and created again, which the
	// run's Recorder would report as a violation.
	env.Routes = new(client.Routes)
	env.Rec = client.NewRecorder()
	for _, s := range c.site.BrokerNodes {
		env.Routes.Bootstrap = append(env.Routes.Bootstrap, s.Addr())
	}
	now := func() time.Duration { return time.Duration(c.site.World.Now()) }
	return &libclient.Client{Env: env, Library: libclient.Java, Name: c.Name, History: &libclient.History{Now: now, OnReturn: onReturn}}
}

func partitionOf(topic *meta.Topic, index int32) libclient.Partition {
	return libclient.Partition{Topic: &client.Topic{Name: topic.Name, ID: topic.ID}, Index: index}
}
