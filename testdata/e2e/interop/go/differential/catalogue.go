package main

import "slices"

// A suite is a sequence of cases that depends on no other suite.
type suite struct {
	Name string
	// Settings are lines added to the server.properties of both brokers. $address and $controller stand for the
	// two listener addresses, and $directory for the broker's own directory. Suites with equal settings share a
	// pair of brokers.
	Settings string
	// admin is the login that prepares the brokers. It also sends the suite's requests, unless the suite calls
	// pair.as.
	admin   login
	run     func(*pair)
	allowed []allowance
}

var catalogue = []suite{
	{Name: "topics", run: topics, allowed: topicsAllowed},
	{Name: "records", run: produceAndFetch, allowed: recordsAllowed},
	{Name: "classic-groups", run: classicGroups},
	{Name: "consumer-groups", run: consumerGroups, allowed: consumerGroupsAllowed},
	{Name: "streams-groups", run: streamsGroups, allowed: streamsGroupsAllowed},
	{Name: "share-groups", Settings: shareSettings, run: shareGroups, allowed: shareGroupsAllowed},
	{Name: "share-delivery", Settings: shareSettings, run: shareDelivery, allowed: shareDeliveryAllowed},
	{Name: "configs", run: configs, allowed: configsAllowed},
	{Name: "loggers", run: loggers},
	{Name: "transactions", Settings: transactionsSettings, run: transactions, allowed: transactionsAllowed},
	{Name: "cluster", run: cluster},
	{Name: "scram", run: scramCredentials},
	{Name: "authorization", Settings: authorizerSettings, admin: user("admin"), run: authorization, allowed: authorizationAllowed},
	{Name: "acls", Settings: authorizerSettings, admin: user("admin"), run: acls, allowed: aclsAllowed},
	{Name: "streams-acls", Settings: authorizerSettings, admin: user("admin"), run: streamsACLs, allowed: []allowance{derivedPartitions}},
	{Name: "quotas", Settings: authorizerSettings, admin: user("admin"), run: quotas},
	{Name: "acls-open", Settings: authorizerSettings + "\nallow.everyone.if.no.acl.found=true", admin: user("admin"), run: acls, allowed: aclsAllowed},
	{Name: "share-state", Settings: tokenSettings, admin: user("admin"), run: shareState, allowed: shareStateAllowed},
	{Name: "tokens", Settings: tokenSettings, admin: user("admin"), run: delegationTokens, allowed: tokensAllowed},
	{Name: "tiering", Settings: tieringSettings, run: tiering, allowed: tieringAllowed},
	{Name: "timeouts", run: timeouts},
	{Name: "duplicates", run: duplicates, allowed: duplicatesAllowed},
	{Name: "empty", run: emptyRequests, allowed: emptyAllowed},
	{Name: "large", run: largeRequests, allowed: largeAllowed},
	{Name: "random", Settings: randomSettings, run: random, allowed: slices.Concat(randomAllowed, randomDiverging)},
}
