package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func scramCredentials(p *pair) {
	upsert := func(user string, mechanism, iterations int) string {
		return fmt.Sprintf(`{Name:%s Mechanism:%d Iterations:%d Salt:salt SaltedPassword:password} `, user, mechanism, iterations)
	}
	alter := func(name, deletions, upsertions string) {
		p.change(name, kmsg.AlterUserSCRAMCredentials, 0, `Deletions:[`+deletions+`] Upsertions:[`+upsertions+`]`)
		p.send("after "+name, kmsg.DescribeUserSCRAMCredentials, 0, `Users:[]`)
	}
	alter("nothing", "", "")
	alter("create", "", upsert("~a", 1, 4096)+upsert("~b", 2, 16384))
	alter("add and replace", "", upsert("~a", 2, 5000)+upsert("~b", 2, 6000))
	alter("invalid", "", upsert("''", 1, 4096)+upsert("~c", 0, 4096)+upsert("~d", 3, 4096)+upsert("~e", 1, 4095)+upsert("~f", 1, 16385))
	alter("a user twice", `{Name:~a Mechanism:1}`, upsert("~a", 2, 7000)+upsert("~g", 1, 4096)+upsert("~g", 2, 4096))
	p.send("by name", kmsg.DescribeUserSCRAMCredentials, 0, `Users:[{Name:~a} {Name:~b} {Name:~b} {Name:~missing}]`)
	alter("delete", `{Name:~a Mechanism:1} {Name:~b Mechanism:1} {Name:~c Mechanism:0} {Name:'' Mechanism:1}`, "")
	p.send("on a plaintext listener", kmsg.SASLHandshake, 1, `Mechanism:PLAIN`)
	p.send("on a plaintext listener", kmsg.SASLAuthenticate, 2, `SASLAuthBytes:x`)
}
