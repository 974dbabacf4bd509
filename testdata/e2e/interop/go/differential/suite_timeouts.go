package main

import "github.com/twmb/franz-go/pkg/kmsg"

// timeouts sends each request that has a timeout field with that field set to 0 and to -1, the defaults of
// several clients.
func timeouts(p *pair) {
	p.create("p", 1, "")
	p.set("$batch", batch())
	for _, ms := range []string{"0", "-1"} {
		name := "timeout " + ms
		send := func(key kmsg.Key, version int16, body string) {
			p.send(name, key, version, "TimeoutMillis:"+ms+" "+body)
		}
		p.create("old"+ms, 1, "")
		send(kmsg.CreateTopics, 4, `Topics:[{Topic:~new`+ms+` NumPartitions:1 ReplicationFactor:1}]`)
		send(kmsg.CreateTopics, 4, `ValidateOnly:true Topics:[{Topic:~none NumPartitions:1 ReplicationFactor:1}]`)
		send(kmsg.CreatePartitions, 1, `Topics:[{Topic:~old`+ms+` Count:2}]`)
		send(kmsg.DeleteTopics, 3, `TopicNames:[~old`+ms+`]`)
		p.each((*broker).settle)
		p.send("after "+name, kmsg.Metadata, 12, `Topics:[{Topic:~new`+ms+`} {Topic:~old`+ms+`}]`)
		send(kmsg.ElectLeaders, 2, `Topics:[{Topic:~p Partitions:[0]}]`)
		send(kmsg.AlterPartitionAssignments, 0, `Topics:[{Topic:~p Partitions:[{Replicas:[1]}]}]`)
		send(kmsg.ListPartitionReassignments, 0, ``)
		send(kmsg.UpdateFeatures, 1, `ValidateOnly:true FeatureUpdates:[{Feature:eligible.leader.replicas.version MaxVersionLevel:1 UpgradeType:1}]`)
		send(kmsg.Produce, 9, `Acks:1 Topics:[{Topic:~p Partitions:[{Records:$batch}]}]`)
		send(kmsg.Produce, 9, `Acks:-1 Topics:[{Topic:~p Partitions:[{Records:$batch}]}]`)
		send(kmsg.ListOffsets, 10, `ReplicaID:-1 Topics:[{Topic:~p Partitions:[{Timestamp:-1}]}]`)
		send(kmsg.DeleteRecords, 2, `Topics:[{Topic:~p Partitions:[{Offset:1}]}]`)
		p.fetch(name, 12, "MinBytes:99999 MaxWaitMillis:"+ms, "p", "FetchOffset:3")
		p.send(name, kmsg.InitProducerID, 4, "TransactionTimeoutMillis:"+ms)
		p.send(name, kmsg.JoinGroup, 5, "Group:~g ProtocolType:x Protocols:[{Name:range}] SessionTimeoutMillis:"+ms)
	}
}
