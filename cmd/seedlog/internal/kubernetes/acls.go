package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
)

// rule allows or denies a user some operations on a resource.
type rule struct {
	Resource       kmsg.ACLResourceType
	Name, Host     string
	Prefixed, Deny bool
	Operations     []kmsg.ACLOperation
}

// binding is a single ACL.
type binding struct {
	principal, host, name string
	resource              kmsg.ACLResourceType
	pattern               kmsg.ACLResourcePatternType
	operation             kmsg.ACLOperation
	permission            kmsg.ACLPermissionType
}

func (r rule) bindings(user string) (out []binding) {
	b := binding{
		principal: "User:" + user, host: cmp.Or(r.Host, "*"), name: r.Name, resource: r.Resource,
		pattern: kmsg.ACLResourcePatternTypeLiteral, permission: kmsg.ACLPermissionTypeAllow,
	}
	if r.Resource == kmsg.ACLResourceTypeCluster {
		b.name = "kafka-cluster"
	}
	if r.Prefixed {
		b.pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	if r.Deny {
		b.permission = kmsg.ACLPermissionTypeDeny
	}
	for _, b.operation = range r.Operations {
		out = append(out, b)
	}
	return out
}

// syncACLs leaves the managed users with exactly the ACLs that are listed in users. It adds before it deletes,
// so a client keeps its access while one rule replaces another. It adds denials first, so that a failure grants no
// access that the list denies.
func syncACLs(ctx context.Context, cl *kgo.Client, managed []string, users []user) error {
	var wanted []binding
	for _, u := range users {
		for _, r := range u.ACLs {
			wanted = append(wanted, r.bindings(u.Name)...)
		}
	}
	present, err := describeACLs(ctx, cl, managed)
	if err != nil {
		return err
	}
	for _, permission := range []kmsg.ACLPermissionType{kmsg.ACLPermissionTypeDeny, kmsg.ACLPermissionTypeAllow} {
		missing := slices.DeleteFunc(without(wanted, present), func(b binding) bool { return b.permission != permission })
		if err := createACLs(ctx, cl, missing); err != nil {
			return err
		}
	}
	return deleteACLs(ctx, cl, without(present, wanted))
}

func describeACLs(ctx context.Context, cl *kgo.Client, users []string) (out []binding, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			if name, ok := strings.CutPrefix(a.Principal, "User:"); ok && slices.Contains(users, name) {
				out = append(out, binding{a.Principal, a.Host, r.ResourceName, r.ResourceType, r.ResourcePatternType, a.Operation, a.PermissionType})
			}
		}
	}
	return out, cli.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

func createACLs(ctx context.Context, cl *kgo.Client, bindings []binding) error {
	if len(bindings) == 0 {
		return nil
	}
	req := kmsg.NewPtrCreateACLsRequest()
	for _, b := range bindings {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			Principal: b.principal, Host: b.host, ResourceName: b.name, ResourceType: b.resource,
			ResourcePatternType: b.pattern, Operation: b.operation, PermissionType: b.permission,
		})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		if err := cli.ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return fmt.Errorf("adding an ACL: %w", err)
		}
	}
	return nil
}

func deleteACLs(ctx context.Context, cl *kgo.Client, bindings []binding) error {
	if len(bindings) == 0 {
		return nil
	}
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, b := range bindings {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			Principal: &b.principal, Host: &b.host, ResourceName: &b.name, ResourceType: b.resource,
			ResourcePatternType: b.pattern, Operation: b.operation, PermissionType: b.permission,
		})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		err := cli.ResponseError(r.ErrorCode, r.ErrorMessage)
		for _, match := range r.MatchingACLs {
			err = cmp.Or(err, cli.ResponseError(match.ErrorCode, match.ErrorMessage))
		}
		if err != nil {
			return fmt.Errorf("removing an ACL: %w", err)
		}
	}
	return nil
}
