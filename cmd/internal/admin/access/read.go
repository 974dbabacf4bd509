package access

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/acl"
	"seedlog/cmd/internal/cli"
)

// cluster holds the ACLs, quotas and SCRAM users of the source or the destination.
type cluster struct {
	id           string
	noAuthorizer bool
	acls         []acl.Row
	quotas       kadm.DescribedClientQuotas
	mechanisms   map[string][]string // by user
}

// reader reads the part of a cluster that a value of --skip names.
type reader struct {
	part, name, needs string
	read              func(*cluster, context.Context, *kgo.Client) error
}

var readers = []reader{
	{"acls", "ACLs", "Describe", (*cluster).readACLs},
	{"quotas", "quotas", "DescribeConfigs", (*cluster).readQuotas},
	{"users", "users", "Describe", (*cluster).readUsers},
}

// read fails if a part that is not skipped cannot be read, so that a refusal never passes for an empty list.
func (c *cluster) read(ctx context.Context, cl *kgo.Client, skip []string) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(ctx, cli.Bootstrap(cl))
	if err != nil {
		return err
	}
	c.id = cli.Text(resp.ClusterID)
	for _, r := range readers {
		if slices.Contains(skip, r.part) {
			continue
		}
		if err := r.read(c, ctx, cl); errors.Is(err, kerr.ClusterAuthorizationFailed) {
			denied := cli.Detailed(kerr.ClusterAuthorizationFailed, "access denied")
			return fmt.Errorf("cannot read the %s: %w: grant %s on the cluster, or pass --skip %s", r.name, denied, r.needs, r.part)
		} else if err != nil {
			return fmt.Errorf("cannot read the %s (--skip %s leaves them out): %w", r.name, r.part, err)
		}
	}
	return nil
}

func (c *cluster) readACLs(ctx context.Context, cl *kgo.Client) (err error) {
	c.acls, err = acl.All(ctx, cl)
	c.noAuthorizer = errors.Is(err, kerr.SecurityDisabled)
	if c.noAuthorizer {
		return nil
	}
	return err
}

func (c *cluster) readQuotas(ctx context.Context, cl *kgo.Client) (err error) {
	c.quotas, err = kadm.NewClient(cl).DescribeClientQuotas(ctx, false, nil)
	return err
}

func (c *cluster) readUsers(ctx context.Context, cl *kgo.Client) error {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{} // with null, Kafka does not respond if it denies access
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	c.mechanisms = map[string][]string{}
	for _, u := range resp.Results {
		if u.ErrorCode != 0 {
			return cli.ResponseError(u.ErrorCode, u.ErrorMessage)
		}
		for _, info := range u.CredentialInfos {
			c.mechanisms[u.User] = append(c.mechanisms[u.User], kadm.ScramMechanism(info.Mechanism).String())
		}
		slices.Sort(c.mechanisms[u.User])
	}
	return cli.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}
