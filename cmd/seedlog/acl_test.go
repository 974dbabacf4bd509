package main

import (
	"testing"

	"seedlog/node/config"
)

func TestACLAndQuotaCommands(t *testing.T) {
	n := startSecured(t, "authorizer.class.name="+config.StandardAuthorizer, "super.users=User:admin")
	admin, alice := n.login("admin", "s3cret,1"), n.login("alice", "s3cret")
	n.expect(admin, "user set alice", "s3cret", 0, "alice")
	n.expect(alice, "topic create app-1", "", 1, "TOPIC_AUTHORIZATION_FAILED")
	n.expect(alice, "acl add --allow-principal User:alice --cluster --operation all", "", 1, "CLUSTER_AUTHORIZATION_FAILED")
	n.expect(alice, "topic reassign --list", "", 1, "CLUSTER_AUTHORIZATION_FAILED")
	n.expect(admin, "acl add --allow-principal alice --topic t --producer", "", 2, "User:alice")
	n.expect(admin, "acl add --allow-principal User:alice --topic app- --resource-pattern-type prefixed --producer", "", 0, "WRITE")
	n.expect(alice, "topic create app-1", "", 0, "app-1")
	n.expect(alice, "produce app-1", "hello\n", 0, "")
	n.expect(alice, "consume app-1 -o start -e", "", 1, "TOPIC_AUTHORIZATION_FAILED")
	n.expect(admin, "acl add --allow-principal User:alice --topic app-1 --operation read,describe-configs", "", 0, "DESCRIBE_CONFIGS")
	n.expect(alice, "consume app-1 -o start -e", "", 0, "hello")
	n.expect(admin, "acl list --topic app-1 --resource-pattern-type match --format json", "", 0, `"pattern_type": "PREFIXED"`)
	n.expect(admin, "acl remove", "", 2, "required")
	n.expect(admin, "acl remove --principal User:alice", "", 0, "CREATE")
	n.expect(admin, "acl remove --principal User:alice", "", 1, "no ACL matches")
	n.expect(alice, "produce app-1", "hello\n", 1, "AUTHORIZATION_FAILED")

	n.expect(admin, "acl add --allow-principal User:alice --user-principal bob --operation create-tokens", "", 2, "User:NAME")
	n.expect(admin, "acl add --allow-principal User:alice --user-principal User:bob --operation create-tokens", "", 0, "CREATE_TOKENS")
	n.expect(admin, "acl add --allow-principal User:alice --delegation-token id --operation describe", "", 0, "DELEGATION_TOKEN")
	n.expect(admin, "acl remove --user-principal User:bob", "", 0, "CREATE_TOKENS")

	n.expect(admin, "quota set --user alice --default-client-id producer_byte_rate=1048576", "", 0, "user=alice client-id=<default>")
	n.expect(admin, "quota list --user alice", "", 0, "producer_byte_rate  1048576")
	n.expect(admin, "quota set --user alice bytes=1", "", 2, "unknown quota")
	n.expect(admin, "quota set --ip nowhere connection_creation_rate=1", "", 1, "not an IP address")
	n.expect(admin, "quota delete --user alice --default-client-id", "", 0, "Updated")
	n.expect(admin, "quota list --format json", "", 0, "[]")
}
