package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var derivedPartitions = allowance{"StreamsGroupDescribe*", "*.NumPartitions: seedlog=* kafka=0", "Kafka shows the derived count only after a later heartbeat."}

var streamsGroupsAllowed = []allowance{
	derivedPartitions,
	{"*: a missed the response", "*Tasks[*", "A member that reports other tasks is sent its assignment again; Kafka waits for the next change."},
	{"*static member repeats its join", "*", "The member holds the instance id itself; a lost response must not be fatal."},
	{"*: malformed*", "ErrorCode: seedlog=STREAMS_INVALID_TOPOLOGY kafka=UNKNOWN_SERVER_ERROR", "Kafka fails with an exception."},
	{"*: two readers of a topic", "*", "A commit could not be fenced by its task. Kafka Streams builds no such topology."},
	{"*: *empty classic group", "*Epoch: *", "Epochs continue from the generation, so that no number is used twice."},
	{"*: empty streams group", "Generation: *", "Generations continue from the epoch, so that no number is used twice."},
}

const (
	// noRoutes sets a heartbeat's endpoint information epoch to -1. A real epoch cannot be sent to both brokers,
	// because Seedlog and Kafka use different values.
	noRoutes = ` EndpointInformationEpoch:-1 `
	noTasks  = ` ActiveTasks:[] StandbyTasks:[] WarmupTasks:[] `
	// counting is a stateful subtopology whose changelog topic, "~store", already exists.
	counting = `{SubtopologyID:0 SourceTopics:[~in] StateChangelogTopics:[{Topic:~store}]}`
)

// joining returns the fields of a heartbeat that joins a group with the given subtopologies.
func joining(subtopologies string) string {
	return noTasks + `RebalanceTimeoutMillis:60000 Topology:{Epoch:1 Subtopologies:[` + subtopologies + `]} `
}

func running(active, standby string) string {
	tasks := func(partitions string) string {
		if partitions == "" {
			return "[]"
		}
		return "[{SubtopologyID:0 Partitions:[" + partitions + "]}]"
	}
	return " ActiveTasks:" + tasks(active) + " StandbyTasks:" + tasks(standby) + " WarmupTasks:[] "
}

// withoutDelay turns off the assignment interval and the initial rebalance delay of the given streams groups,
// so that tasks are assigned at once.
func (p *pair) withoutDelay(groups ...string) {
	p.each(func(b *broker) {
		for _, g := range groups {
			b.alter(groupResource, g, opSet, "streams.assignment.interval.ms", "0")
			b.alter(groupResource, g, opSet, "streams.initial.rebalance.delay.ms", "0")
		}
		b.settle()
	})
}

func streamsGroups(p *pair) {
	p.create("in", 4, "")
	p.create("store", 4, "")
	p.create("narrow", 2, "")
	p.withoutDelay("~g", "~r", "~s", "~i", "~w", "~c", "~t")
	invalidThreads(p)
	taskReconciliation(p)
	standbyTasks(p)
	staticThreads(p)
	internalTopics(p)
	streamsStatuses(p)
	streamsConversion(p)
	groupSettings(p)
}

func (p *pair) sendThread(name string, version int16, body string) {
	p.send(name, kmsg.StreamsGroupHeartbeat, version, noRoutes+body, "StatusDetail", "EndpointInformationEpoch")
}

// thread sends the heartbeat of a stream thread (a member of a streams group), and then describes its group.
func (p *pair) thread(name, body string) {
	p.sendThread(name, 1, body)
	p.compare("StreamsGroupDescribe v1: after "+name, func(b *broker) fields {
		group := regexp.MustCompile(`~\w+`).FindString(body)
		resp := b.do(kmsg.StreamsGroupDescribe, 1, `IncludeAuthorizedOperations:true IncludeTopologyDescription:true Groups:[`+group+`]`)
		if r, ok := resp.(*kmsg.StreamsGroupDescribeResponse); ok {
			slices.SortFunc(r.Groups[0].Members, func(x, y kmsg.StreamsGroupDescribeResponseGroupMember) int {
				return strings.Compare(x.MemberID, y.MemberID)
			})
		}
		return flatten(resp)
	})
}

func invalidThreads(p *pair) {
	const a = `Group:~none MemberID:a `
	for _, x := range []string{
		"Group:''", "MemberID:''", "InstanceID:''", "RackID:''", "RebalanceTimeoutMillis:-1", running("0", ""), "MemberEpoch:1", "MemberEpoch:-1",
		"TaskOffsets:[{SubtopologyID:0} {SubtopologyID:0}]",
	} {
		p.sendThread(x, 1, a+joining(counting)+x)
	}
	for _, x := range []string{
		noTasks + "RebalanceTimeoutMillis:1", "MemberEpoch:-3", "MemberEpoch:-2", "MemberEpoch:-1", "MemberEpoch:1", "MemberEpoch:1 ActiveTasks:[]",
	} {
		p.sendThread("without a topology: "+x, 0, a+x)
	}
	for _, x := range []string{
		"", "SourceTopics:[~in] SourceTopicRegex:[a]", "SourceTopics:[__consumer_offsets]", "SourceTopics:[a/b]",
		"SourceTopics:[~in] StateChangelogTopics:[{Topic:~store NumPartitions:4}]", "RepartitionSourceTopics:[{Topic:~x}]",
		"RepartitionSourceTopics:[{Topic:~x}] RepartitionSinkTopics:[~x]",
	} {
		p.sendThread("topology "+x, 1, a+joining(`{SubtopologyID:0 `+x+`}`))
	}
	p.sendThread("malformed ids", 1, a+joining(counting+`{SubtopologyID:0 SourceTopics:[~narrow]}`))
	p.sendThread("malformed copartition group", 1, a+joining(`{SubtopologyID:0 SourceTopics:[~in] CopartitionGroups:[{SourceTopics:[1]}]}`))
	p.send("unknown", kmsg.StreamsGroupDescribe, 0, `Groups:[~none '']`)
	p.send("no plugin", kmsg.StreamsGroupTopologyDescriptionUpdate, 0, a)
	p.sendThread("two readers of a topic", 1, `Group:~two MemberID:a`+joining(counting+`{SubtopologyID:1 SourceTopics:[~in]}`))
}

func taskReconciliation(p *pair) {
	const a, b = `Group:~g MemberID:a `, `Group:~g MemberID:b `
	p.thread("a joins", a+joining(counting)+`ProcessID:p RackID:r UserEndpoint:{Host:h Port:1} ClientTags:[{Key:k Value:v}]`)
	p.thread("a acknowledges", a+"MemberEpoch:2 TaskOffsets:[{SubtopologyID:0 Offset:5}] TaskEndOffsets:[{SubtopologyID:0 Offset:6}]"+running("0 1 2 3", ""))
	p.sendThread("a in the old version", 0, a+"MemberEpoch:2")
	p.thread("b joins", b+joining(counting)+"ProcessID:q")
	p.thread("a must revoke", a+"MemberEpoch:2")
	p.sendThread("a missed the response", 1, a+"MemberEpoch:2"+running("0 1 2 3", ""))
	p.thread("b waits", b+"MemberEpoch:3")
	p.thread("a has revoked", a+"MemberEpoch:2"+running("0 1", ""))
	p.thread("a repeats its epoch", a+"MemberEpoch:2"+running("0 1", ""))
	p.thread("b receives", b+"MemberEpoch:3")
	for _, x := range []string{
		"MemberEpoch:2", "MemberEpoch:2" + running("2", ""), "MemberEpoch:1", "MemberEpoch:4", "MemberEpoch:3 MemberID:x", "MemberEpoch:3 InstanceID:i",
		"MemberEpoch:3" + running("4", ""), "MemberID:x" + joining(`{SubtopologyID:0 SourceTopics:[~narrow]}`),
	} {
		p.sendThread("refused: "+x, 1, a+x)
	}
	taskOffsets(p)
	for _, filter := range []string{"TypesFilter:[Streams]", "StatesFilter:[stable]"} {
		p.compare("ListGroups v5: "+filter, func(b *broker) fields { return only(flatten(b.do(kmsg.ListGroups, 5, filter)), "~g") })
	}
	p.send("with members", kmsg.DeleteGroups, 2, `Groups:[~g]`)
	p.thread("b leaves", b+"MemberEpoch:-1")
	p.thread("a takes all", a+"MemberEpoch:3")
	p.thread("a leaves", a+"MemberEpoch:-1")
	p.send("empty", kmsg.OffsetDelete, 0, `Group:~g Topics:[{Topic:~in Partitions:[{}]}]`)
	p.send("empty", kmsg.DeleteGroups, 2, `Groups:[~g]`)
	p.thread("deleted", a+"MemberEpoch:4")
}

func taskOffsets(p *pair) {
	for _, member := range []string{"a", "b", "x", "''"} {
		for _, epoch := range []int{-1, 1, 2, 3, 4} {
			for _, version := range []int16{8, 9} {
				for _, topic := range []string{"~in", "~narrow"} {
					body := fmt.Sprintf(`Group:~g MemberID:%s Generation:%d Topics:[{Topic:%s Partitions:[{Offset:7}]}]`, member, epoch, topic)
					p.send(body, kmsg.OffsetCommit, version, body)
				}
			}
			body := fmt.Sprintf(`Groups:[{Group:~g MemberID:%s MemberEpoch:%d}]`, member, epoch)
			p.send(body, kmsg.OffsetFetch, 9, body)
		}
	}
	p.send("with members", kmsg.OffsetDelete, 0, `Group:~g Topics:[{Topic:~in Partitions:[{}]} {Topic:~narrow Partitions:[{}]}]`)
}

func standbyTasks(p *pair) {
	const a, b = `Group:~r MemberID:a `, `Group:~r MemberID:b `
	p.thread("a runs alone", a+joining(counting)+"ProcessID:p UserEndpoint:{Host:h Port:1}")
	p.change("standbys", kmsg.IncrementalAlterConfigs, 1, `Resources:[{ResourceType:32 ResourceName:~r Configs:[{Name:streams.num.standby.replicas Value:1}]}]`)
	p.thread("standbys are asked for", a+"MemberEpoch:2")
	p.thread("b stands by", b+joining(counting)+"ProcessID:q")
	p.thread("a is demoted", a+"MemberEpoch:3")
	p.thread("a confirms", a+"MemberEpoch:3"+running("0 1", "2 3"))
	p.thread("b is activated", b+"MemberEpoch:4")
	p.thread("a fails", a+"MemberEpoch:-1 ShutdownApplication:true")
	p.thread("b is promoted", b+"MemberEpoch:4")
}

func staticThreads(p *pair) {
	const a, b = `Group:~s InstanceID:i ProcessID:p MemberID:a `, `Group:~s InstanceID:i ProcessID:p MemberID:b `
	p.thread("static member joins", a+joining(counting))
	p.thread("instance in use", b+joining(counting))
	p.thread("static member pauses", a+"MemberEpoch:-2")
	p.thread("heartbeat while paused", a+"MemberEpoch:2")
	p.thread("successor joins", b+joining(counting)+"UserEndpoint:{Host:h Port:1}")
	p.thread("predecessor is fenced", a+"MemberEpoch:2")
	p.sendThread("static member repeats its join", 1, b+joining(counting)+"UserEndpoint:{Host:h Port:1}")
	p.thread("static member leaves", b+"MemberEpoch:-1")
}

func internalTopics(p *pair) {
	const a = `Group:~i MemberID:a `
	p.thread("the source is missing", a+joining(`{SubtopologyID:0 SourceTopics:[~late] RepartitionSinkTopics:[~shuffled ~fixed]}
		{SubtopologyID:1 SourceTopics:[~narrow] RepartitionSourceTopics:[{Topic:~shuffled}] CopartitionGroups:[{SourceTopics:[0] RepartitionSourceTopics:[0]}]
			StateChangelogTopics:[{Topic:~log ReplicationFactor:1 Configs:[{Key:cleanup.policy Value:compact}]}]}
		{SubtopologyID:2 RepartitionSourceTopics:[{Topic:~fixed NumPartitions:5}]}`))
	p.create("late", 3, "")
	p.thread("internal topics are missing", a+"MemberEpoch:2")
	p.each(func(b *broker) {
		b.await("the changelog", func() bool {
			return len(only(flatten(b.do(kmsg.Metadata, 12, `Topics:[{Topic:~log}]`)), "Partitions")) > 0
		})
		b.settle()
	})
	p.thread("internal topics exist", a+"MemberEpoch:3")
	p.send("internal topics", kmsg.Metadata, 12, `Topics:[{Topic:~shuffled} {Topic:~fixed} {Topic:~log}]`)
	p.send("changelog", kmsg.DescribeConfigs, 4, `Resources:[{ResourceType:2 ResourceName:~log ConfigNames:[cleanup.policy]}]`)
	p.change("more partitions", kmsg.CreatePartitions, 3, `Topics:[{Topic:~log Count:6}]`)
	p.thread("the changelog is too wide", a+"MemberEpoch:4")
}

func streamsStatuses(p *pair) {
	p.thread("not copartitioned", `Group:~w MemberID:a`+joining(`{SubtopologyID:0 SourceTopics:[~in ~narrow] CopartitionGroups:[{SourceTopics:[0 1]}]}`))
	p.sendThread("initial delay", 1, `Group:~delayed MemberID:a`+joining(counting))
	p.change("tags", kmsg.IncrementalAlterConfigs, 1,
		`Resources:[{ResourceType:32 ResourceName:~t Configs:[{Name:streams.rack.aware.assignment.tags Value:zone}]}]`)
	p.thread("missing tags", `Group:~t MemberID:a`+joining(`{SubtopologyID:0 SourceTopics:[~in ~narrow]}`)+"UserEndpoint:{Host:h Port:1}")
	p.sendThread("missing tags", 0, `Group:~t MemberID:a MemberEpoch:2`)
	p.thread("stale topology",
		`Group:~t MemberID:b RebalanceTimeoutMillis:60000 Topology:{Subtopologies:[`+counting+`]} ClientTags:[{Key:zone Value:z}]`+noTasks)
}

func streamsConversion(p *pair) {
	const classic = `Group:~c SessionTimeoutMillis:60000 RebalanceTimeoutMillis:60000 ProtocolType:consumer Protocols:[{Name:stream}] `
	const a = `Group:~c MemberID:a `
	p.send("offsets", kmsg.OffsetCommit, 9, `Group:~c Topics:[{Topic:~in Partitions:[{Offset:1}]}]`)
	p.send("classic member", kmsg.JoinGroup, 3, classic)
	p.thread("classic group with a member", a+joining(counting))
	p.send("classic member", kmsg.LeaveGroup, 2, `Group:~c MemberID:$member`)
	p.thread("empty classic group", a+joining(counting))
	p.send("streams group", kmsg.JoinGroup, 3, classic)
	p.send("streams group", kmsg.Heartbeat, 4, a)
	p.send("streams group", kmsg.SyncGroup, 3, a)
	p.send("streams group", kmsg.LeaveGroup, 2, a)
	p.send("streams group", kmsg.DescribeGroups, 6, `Groups:[~c]`)
	p.beat("streams group", a+joinFields)
	p.sendThread("last member", 1, a+"MemberEpoch:-1")
	p.send("empty streams group", kmsg.JoinGroup, 3, classic)
	p.send("after both conversions", kmsg.OffsetFetch, 9, `Groups:[{Group:~c}]`)
}

// groupSettings compares how Seedlog and Kafka describe and validate the settings of all group types.
func groupSettings(p *pair) {
	p.send("defaults", kmsg.DescribeConfigs, 4, `IncludeSynonyms:true Resources:[{ResourceType:32 ResourceName:~none}]`)
	p.tryEach(groupResource, "~settings", opSet, `streams.session.timeout.ms=50000 streams.session.timeout.ms=1000 streams.heartbeat.interval.ms=20000
		streams.assignment.interval.ms=20000 streams.num.standby.replicas=2 streams.num.standby.replicas=3 streams.initial.rebalance.delay.ms=-1
		streams.assignor.name=sticky streams.assignor.name=other streams.rack.aware.assignment.tags=a,b streams.rack.aware.assignment.tags=a,a
		streams.num.warmup.replicas=21 streams.task.offset.interval.ms=1 streams.task.offset.interval.ms=15000 streams.acceptable.recovery.lag=5
		share.session.timeout.ms=1000 share.heartbeat.interval.ms=6000 share.record.lock.duration.ms=1000 share.record.lock.duration.ms=15000
		share.delivery.count.limit=10 share.delivery.count.limit=11 share.partition.max.record.locks=100 share.partition.max.record.locks=4001
		share.auto.offset.reset=earliest share.auto.offset.reset=none share.auto.offset.reset=by_duration:PT1H share.auto.offset.reset=by_duration:1h
		share.isolation.level=read_committed share.isolation.level=x share.renew.acknowledge.enable=false share.renew.acknowledge.enable=x
		errors.deadletterqueue.topic.name=dlq.a errors.deadletterqueue.topic.name=__a errors.deadletterqueue.copy.record.enable=true`)
	p.send("overrides", kmsg.DescribeConfigs, 4, `IncludeSynonyms:true Resources:[{ResourceType:32 ResourceName:~r}]`)
}

// streamsACLs repeats a heartbeat whose topology needs internal topics, and grants one more permission each
// time.
func streamsACLs(p *pair) {
	const allow, topics, groups = kmsg.ACLPermissionTypeAllow, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup
	p.create("in", 2, "")
	p.withoutDelay("~g")
	acls := grant("limited", allow, kmsg.ACLOperationDescribe, groups)
	for i, more := range []string{
		"", grant("limited", allow, kmsg.ACLOperationRead, groups), grant("limited", allow, kmsg.ACLOperationDescribe, topics),
		grant("limited", allow, kmsg.ACLOperationCreate, topics),
	} {
		acls += more
		p.setACLs(acls)
		p.send(fmt.Sprint("before step ", i), kmsg.Metadata, 12, `Topics:[{Topic:~store}]`)
		p.as(user("limited"))
		p.thread(fmt.Sprint("step ", i), `Group:~g MemberID:a`+joining(counting))
	}
	p.each(func(b *broker) {
		b.await("the changelog", func() bool {
			return len(only(flatten(b.do(kmsg.Metadata, 12, `Topics:[{Topic:~store}]`)), "Partitions")) > 0
		})
	})
	p.setACLs(grant("limited", allow, kmsg.ACLOperationRead, groups))
	p.as(user("limited"))
	p.thread("hidden topics", `Group:~g MemberID:a MemberEpoch:2`)
}
