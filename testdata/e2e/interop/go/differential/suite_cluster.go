package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

func cluster(p *pair) {
	p.create("p", 1, "")
	p.send("bad software name", kmsg.ApiVersions, 3, `ClientSoftwareName:'a b' ClientSoftwareVersion:1`)
	for _, x := range []string{"", "ClusterID:other NodeID:1", "ClusterID:other", "NodeID:1"} {
		p.send("expects "+x, kmsg.ApiVersions, 5, `ClientSoftwareName:a ClientSoftwareVersion:1 `+x,
			"ApiKeys", "SupportedFeatures", "FinalizedFeatures", "FinalizedFeaturesEpoch")
	}
	for _, c := range everyTokenCall {
		p.send("on a plaintext listener", c.key, c.version, c.body)
	}
	for _, x := range []string{"EndpointType:1", "EndpointType:2", "IncludeClusterAuthorizedOperations:true"} {
		p.send(x, kmsg.DescribeCluster, 2, x)
	}
	p.send("two partitions", kmsg.DescribeLogDirs, 4, `Topics:[{Topic:~p Partitions:[0 99]}]`)
	p.send("unknown directory", kmsg.AlterReplicaLogDirs, 2, `Dirs:[{Dir:/~none Topics:[{Topic:~p Partitions:[0]}]}]`)
	for _, x := range []string{"ElectionType:0", "ElectionType:1"} {
		p.send(x, kmsg.ElectLeaders, 2, x+` Topics:[{Topic:~p Partitions:[0 99]} {Topic:~none Partitions:[0]}]`)
	}
	for _, x := range []string{"Replicas:[1]", "Replicas:[9]", "Replicas:[]", "Partition:0", "Partition:99 Replicas:[1]"} {
		p.send(x, kmsg.AlterPartitionAssignments, 0, `Topics:[{Topic:~p Partitions:[{`+x+`}]}]`)
	}
	p.send("all", kmsg.ListPartitionReassignments, 0, ``)
	p.send("no authorizer", kmsg.DescribeACLs, 3, anyACL)
	p.send("no authorizer", kmsg.DeleteACLs, 3, `Filters:[{`+anyACL+`}]`)
	p.send("unknown broker", kmsg.UnregisterBroker, 0, `BrokerID:99`)
	p.send("active controller", kmsg.UnregisterController, 0, `ControllerID:$active`)
	p.send("unknown feature", kmsg.UpdateFeatures, 2, `ValidateOnly:true FeatureUpdates:[{Feature:nope MaxVersionLevel:1 UpgradeType:1}]`)
	p.send("brokers", kmsg.ListConfigResources, 1, `ResourceTypes:[4]`)
	p.send("no producers", kmsg.DescribeProducers, 0, `Topics:[{Topic:~p Partitions:[0]}]`)
}
