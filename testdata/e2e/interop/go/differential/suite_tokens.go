package main

import (
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const tokenSettings = authorizerSettings + `
delegation.token.secret.key=secret
listener.name.broker.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.broker.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
share.coordinator.state.topic.num.partitions=1`

var tokensAllowed = []allowance{
	{"*an owner that is no user", "*", "Kafka issues such a token, which then logs in as the user of that name."},
	{"Metadata v12: with an expired token*", "*", "Kafka accepts an expired token until its next sweep."},
}

var tokenTimes = []string{"IssueTimestamp", "ExpiryTimestamp", "MaxTimestamp", "TokenID", "HMAC"}

// delegationTokens compares the two brokers over the life cycle of a delegation token. The user named
// "allowed" owns the token, and the user named "limited" may renew it.
func delegationTokens(p *pair) {
	const allow = kmsg.ACLPermissionTypeAllow
	p.create("a", 1, "")
	p.setACLs(grant("allowed", allow, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic))
	createToken(p, "allowed", 3, "with a renewer", `MaxLifetimeMillis:172800000 Renewers:[{PrincipalType:User PrincipalName:limited}]`)
	for _, name := range []string{"allowed", "limited", "unknown", "admin"} {
		p.as(user(name))
		describeTokens(p, "without ACLs")
		p.change("renew", kmsg.RenewDelegationToken, 2, `HMAC:$hmac RenewTimeMillis:-1`, tokenTimes...)
		p.change("later", kmsg.ExpireDelegationToken, 2, `HMAC:$hmac ExpiryPeriodMillis:3600000`, tokenTimes...)
		p.send("unknown", kmsg.RenewDelegationToken, 1, `HMAC:none`)
		p.send("unknown", kmsg.ExpireDelegationToken, 1, `HMAC:none`)
	}
	useToken(p, "with a token")
	for _, c := range everyTokenCall {
		p.send("with a token", c.key, c.version, c.body)
	}
	for _, acl := range []string{
		grant("unknown", allow, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeDelegationToken),
		grant("unknown", allow, kmsg.ACLOperationDescribeTokens, kmsg.ACLResourceTypeUser),
		grant("unknown", allow, kmsg.ACLOperationCreateTokens, kmsg.ACLResourceTypeUser),
	} {
		p.setACLs(acl)
		p.as(user("unknown"))
		describeTokens(p, "with "+acl)
	}
	p.as(user("limited"))
	p.change("now", kmsg.ExpireDelegationToken, 2, `HMAC:$hmac ExpiryPeriodMillis:-1`, tokenTimes...)
	describeTokens(p, "after the removal")
	useToken(p, "with a removed token")
	otherTokens(p)
}

var everyTokenCall = []apiCall{
	{kmsg.CreateDelegationToken, 3, ``, ""},
	{kmsg.RenewDelegationToken, 2, `HMAC:$hmac`, ""},
	{kmsg.ExpireDelegationToken, 2, `HMAC:$hmac`, ""},
	{kmsg.DescribeDelegationToken, 3, ``, ""},
}

func otherTokens(p *pair) {
	const forAllowed = `OwnerPrincipalType:User OwnerPrincipalName:allowed`
	createToken(p, "denied", 3, "for another user", forAllowed)
	createToken(p, "unknown", 3, "for another user", forAllowed)
	describeTokens(p, "by the requester")
	p.send("by the requester", kmsg.RenewDelegationToken, 2, `HMAC:$hmac`)
	createToken(p, "denied", 2, "a renewer that is no user", `Renewers:[{PrincipalType:Group PrincipalName:g}]`)
	createToken(p, "denied", 1, "short-lived", `MaxLifetimeMillis:1`)
	p.send("expired", kmsg.RenewDelegationToken, 2, `HMAC:$hmac`)
	p.send("expired", kmsg.ExpireDelegationToken, 2, `HMAC:$hmac ExpiryPeriodMillis:1000`)
	useToken(p, "with an expired token")
	createToken(p, "admin", 3, "an owner that is no user", `OwnerPrincipalType:Group OwnerPrincipalName:g`)
}

// createToken creates a delegation token and stores it in the variables $hmac and $token. It compares the
// intervals between the token's timestamps, because the timestamps themselves differ between the brokers.
func createToken(p *pair, as string, version int16, name, body string) {
	p.as(user(as))
	p.compare(fmt.Sprintf("CreateDelegationToken v%d: %s", version, name), func(b *broker) fields {
		resp := b.do(kmsg.CreateDelegationToken, version, body).(*kmsg.CreateDelegationTokenResponse)
		f := flatten(resp, tokenTimes...)
		if resp.ErrorCode == 0 {
			b.vars["$hmac"], b.vars["$token"] = resp.HMAC, login{user: resp.TokenID, password: base64.StdEncoding.EncodeToString(resp.HMAC), token: true}
			f["periods"] = fmt.Sprint(resp.ExpiryTimestamp-resp.IssueTimestamp, resp.MaxTimestamp-resp.IssueTimestamp)
			f["lengths"] = fmt.Sprint(len(resp.TokenID), len(resp.HMAC))
		}
		b.settle()
		return f
	})
}

func describeTokens(p *pair, name string) {
	for _, owners := range []string{
		``,
		`Owners:[]`,
		`Owners:[{PrincipalType:User PrincipalName:limited}]`,
		`Owners:[{PrincipalType:User PrincipalName:admin}]`,
	} {
		p.send(name+" "+owners, kmsg.DescribeDelegationToken, 3, owners, tokenTimes...)
	}
}

// useToken logs in with the most recent token on a new connection, and sends a request.
func useToken(p *pair, name string) {
	p.each(func(b *broker) {
		b.login = b.vars["$token"].(login)
		if b.conns[b.login] != nil {
			b.disconnect()
		}
	})
	p.send(name, kmsg.Metadata, 12, `Topics:[{Topic:~a}] IncludeTopicAuthorizedOperations:true`)
}
