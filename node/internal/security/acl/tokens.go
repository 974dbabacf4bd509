package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// The operations on a [User].
const (
	CreateTokens   = kmsg.ACLOperationCreateTokens
	DescribeTokens = kmsg.ACLOperationDescribeTokens
)

// User returns the resource that stands for a principal as the owner of delegation tokens.
func User(principal string) Resource { return Resource{kmsg.ACLResourceTypeUser, principal} }

// DelegationToken returns a delegation token resource.
func DelegationToken(id string) Resource { return Resource{kmsg.ACLResourceTypeDelegationToken, id} }
