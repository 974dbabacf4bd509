package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// defineTopics gives the topics IDs that no broker knows.
func (a *actor) defineTopics() {
	for _, topic := range topicNames {
		for _, name := range []string{"$id-" + topic, "$old-" + topic} {
			var id [16]byte
			copy(id[:], name)
			a.vars[name] = id
		}
	}
}

// changeTopics sends a request that may change topics or their settings, and describes the topics afterwards.
func (a *actor) changeTopics(req kmsg.Request) outcome {
	resp := a.send(req)
	if flatten(resp).hasCode("NONE") {
		a.settle()
	}
	after := a.readTopics()
	f := a.flatten(resp)
	f.include("Then", after)
	return outcome{fields: f}
}

// readTopics learns the IDs of the topics. It returns their partition counts and the settings that they override.
func (a *actor) readTopics() fields {
	f := fields{}
	for _, t := range a.do(kmsg.Metadata, 12, `Topics:[{Topic:~a} {Topic:~b}]`).(*kmsg.MetadataResponse).Topics {
		if t.ErrorCode != 0 {
			continue
		}
		topic := variableName(*t.Topic)
		if a.aliases[t.TopicID] == "" {
			a.vars["$old-"+topic], a.vars["$id-"+topic] = a.vars["$id-"+topic], t.TopicID
		}
		f[topic] = fmt.Sprint(len(t.Partitions), " partitions")
		for name, c := range a.configs(topicResource, *t.Topic) {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Value != nil {
				f[topic+"."+name] = fmt.Sprintf("%q", *c.Value)
			}
		}
	}
	for _, topic := range topicNames {
		a.alias(a.vars["$id-"+topic], topic)
	}
	return f
}

// metadata waits for the topics that the request creates. Kafka creates them after it has responded, whereas
// Seedlog describes them at once. So the first response of Seedlog is compared with the one that Kafka gives afterwards.
func (a *actor) metadata(req *kmsg.MetadataRequest) outcome {
	resp := a.send(req)
	r, ok := resp.(*kmsg.MetadataResponse)
	if ok && (req.Version < 4 || req.AllowAutoTopicCreation) {
		for _, t := range r.Topics {
			if t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
				a.retry(kmsg.Metadata, 12, `Topics:[{Topic:`+*t.Topic+`}]`)
				a.settle()
				resp = a.send(req)
			}
		}
		a.readTopics()
	}
	return outcome{fields: a.flatten(resp)}
}
