package main

import (
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var aclsAllowed = []allowance{
	{"CreateACLs v3: twice *", "*: seedlog=INVALID_REQUEST kafka=UNKNOWN_SERVER_ERROR", "Both refuse ANY and MATCH in a new ACL. Seedlog says why."},
}

// acls compares how the brokers validate ACLs. With random sets of ACLs installed, it also compares their
// authorization decisions and the results of ACL filters.
func acls(p *pair) {
	const valid = `ResourceType:2 ResourceName:~v Principal:'User:v' Host:* Operation:3 PermissionType:3 `
	for _, x := range []string{
		"", "ResourceType:4", "ResourceType:7 Operation:13", "ResourceType:5 Operation:15", "ResourceName:''", "Principal:v", "Host:''", "Host:example",
		"Host:10.0.0.0/99", "ResourceType:1", "ResourcePatternType:2", "Operation:1", "PermissionType:1",
	} {
		p.change("twice "+x, kmsg.CreateACLs, 3, `Creations:[{`+valid+x+`} {`+valid+x+`}]`)
	}
	names := []string{"a", "ab", "abc", "ac", "b"}
	topics := ""
	for _, name := range names {
		p.create(name, 1, "")
		topics += "{Topic:~" + name + "}"
	}
	rng := rand.New(rand.NewPCG(1, 1))
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	for round := range 40 {
		set := ""
		for range 1 + rng.IntN(12) {
			set += fmt.Sprintf(`{ResourceType:2 ResourceName:%s ResourcePatternType:%s Principal:'User:%s' Host:%s Operation:%s PermissionType:%s}`,
				pick("*", "~", "~a", "~aa", "~ab", "~abc", "~abcd", "~b"), pick("3", "4"), pick("limited", "limited", "*", "other"),
				pick("*", "*", "127.0.0.1", "127.0.0.2"), pick("2", "3", "4", "4", "6", "7", "8", "10", "11"), pick("2", "3", "3"))
		}
		p.setACLs(set)
		p.as(user("limited"))
		p.send(fmt.Sprint("round ", round), kmsg.Metadata, 12, `Topics:[`+topics+`]`+withOperations)
		p.send(fmt.Sprint("round ", round), kmsg.InitProducerID, 4, ``)
		p.as(user("admin"))
		filter := anyACL + fmt.Sprintf("ResourceType:%s ResourcePatternType:%s %s %s", pick("1", "2"), pick("1", "2", "3", "4"),
			pick("", "ResourceName:~ab", "ResourceName:*"), pick("", "", "Principal:'User:*'", "Host:*", "Operation:4", "PermissionType:2"))
		p.compare("filter "+filter, func(b *broker) fields { return b.describeAndDeleteACLs(filter) })
	}
}

func (b *broker) describeAndDeleteACLs(filter string) fields {
	f := fields{}
	for _, r := range b.do(kmsg.DescribeACLs, 3, filter).(*kmsg.DescribeACLsResponse).Resources {
		for _, a := range r.ACLs {
			f[fmt.Sprint(r.ResourceName, r.ResourcePatternType, a)] += "described "
		}
	}
	for _, r := range b.do(kmsg.DeleteACLs, 3, `Filters:[{`+filter+`} {`+filter+`}]`).(*kmsg.DeleteACLsResponse).Results {
		for _, a := range r.MatchingACLs {
			a.ErrorMessage = nil
			f[fmt.Sprint(a)] += "deleted "
		}
	}
	return f
}
