package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func quotas(p *pair) {
	alter := func(entity, ops string) {
		p.change(entity+" "+ops, kmsg.AlterClientQuotas, 1, `Entries:[{Entity:[`+entity+`] Ops:[`+ops+`]}]`, "Entity")
	}
	entities := []string{
		"{Type:user Name:u}", "{Type:user}", "{Type:client-id Name:c}", "{Type:user Name:u} {Type:client-id}", "{Type:client-id Name:c} {Type:user}",
		"{Type:ip Name:127.0.0.9}", "{Type:ip}", "", "{Type:other}", "{Type:user Name:''}", "{Type:ip} {Type:user}",
	}
	for _, entity := range entities {
		alter(entity, "{Key:producer_byte_rate Value:1e9}")
		alter(entity, "{Key:connection_creation_rate Value:1e6}")
	}
	for _, ops := range []string{
		"", "{Key:other Value:1}", "{Key:other Remove:true}", "{Key:consumer_byte_rate Value:0}", "{Key:consumer_byte_rate Value:1.5}",
		"{Key:consumer_byte_rate Value:1e30}", "{Key:request_percentage Value:0.5}", "{Key:request_percentage Value:1} {Key:request_percentage Value:2}",
	} {
		alter(entities[0], ops)
	}
	for _, components := range []string{
		"", "{EntityType:user Match:u}", "{EntityType:user MatchType:1}", "{EntityType:user MatchType:2}", "{EntityType:ip MatchType:2}",
		"{EntityType:user MatchType:2} {EntityType:client-id Match:c}", "{EntityType:user}", "{EntityType:user MatchType:1 Match:u}",
		"{EntityType:other MatchType:2}", "{EntityType:user MatchType:9}", "{EntityType:ip MatchType:2} {EntityType:user MatchType:2}",
	} {
		for _, strict := range []bool{false, true} {
			filter := fmt.Sprintf("Components:[%s] Strict:%t", components, strict)
			p.compare("DescribeClientQuotas "+filter, func(b *broker) fields { return b.describeQuotas(filter) })
		}
	}
	for _, entity := range entities {
		alter(entity, "{Key:producer_byte_rate Remove:true} {Key:connection_creation_rate Remove:true} {Key:request_percentage Remove:true}")
	}
	p.compare("DescribeClientQuotas after removal", func(b *broker) fields { return b.describeQuotas("") })
	p.setACLs(grant("limited", kmsg.ACLPermissionTypeAllow, kmsg.ACLOperationAll, kmsg.ACLResourceTypeTopic))
	alter("{Type:user Name:limited}", "{Key:controller_mutation_rate Value:0.001} {Key:producer_byte_rate Value:1}")
	throttledRequests(p)
	alter("{Type:user Name:limited}", "{Key:controller_mutation_rate Remove:true} {Key:producer_byte_rate Remove:true}")
}

// throttledRequests sends requests as a user with tiny quotas. It compares which of them the two brokers
// refuse, and which get a throttle time.
func throttledRequests(p *pair) {
	p.as(user("limited"))
	defer p.as(user("admin"))
	p.set("$batch", batch())
	topic := func(name string) string { return `Topics:[{Topic:~` + name + ` NumPartitions:1 ReplicationFactor:1}]` }
	for _, c := range []apiCall{
		{key: kmsg.CreateTopics, version: 7, body: topic("first")},
		{key: kmsg.CreateTopics, version: 7, body: topic("second")},
		{key: kmsg.CreateTopics, version: 6, body: `ValidateOnly:true ` + topic("second")},
		{key: kmsg.CreateTopics, version: 5, body: topic("old")},
		{key: kmsg.CreatePartitions, version: 3, body: `Topics:[{Topic:~first Count:2}]`},
		{key: kmsg.CreatePartitions, version: 3, body: `ValidateOnly:true Topics:[{Topic:~first Count:2}]`},
		{key: kmsg.CreatePartitions, version: 2, body: `Topics:[{Topic:~first Count:2}]`},
		{key: kmsg.DeleteTopics, version: 5, body: `TopicNames:[~old]`},
		{key: kmsg.DeleteTopics, version: 4, body: `TopicNames:[~old]`},
		{key: kmsg.Produce, version: 9, body: `Acks:1 Topics:[{Topic:~first Partitions:[{Records:$batch}]}]`},
	} {
		p.compare(fmt.Sprintf("%s v%d: %s", c.key.Name(), c.version, c.body), func(b *broker) fields {
			resp := b.do(c.key, c.version, c.body)
			b.disconnect() // the broker may have stopped reading this connection to throttle it
			b.settle()
			f := flatten(resp, "Configs")
			ms, _ := resp.(kmsg.ThrottleResponse).Throttle()
			f["Throttled"] = fmt.Sprint(ms > 0)
			return f
		})
	}
}

func (b *broker) describeQuotas(filter string) fields {
	resp := b.do(kmsg.DescribeClientQuotas, 1, filter).(*kmsg.DescribeClientQuotasResponse)
	f := flatten(resp, "Entries")
	for _, e := range resp.Entries {
		var entity []string
		for _, part := range e.Entity {
			if part.Name != nil {
				part.Type += "=" + *part.Name
			}
			entity = append(entity, part.Type)
		}
		slices.Sort(entity)
		for _, v := range e.Values {
			f[fmt.Sprint(entity, v.Key)] = fmt.Sprint(v.Value)
		}
	}
	return f
}
