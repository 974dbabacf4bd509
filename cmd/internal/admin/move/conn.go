package move

import (
	"context"
	"errors"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
)

// conn is a command's connection to the cluster.
type conn struct {
	*cli.Session
	client *kgo.Client
	notes  io.Writer // receives messages for the operator
}

// setBrokerConfig sets a dynamic broker setting, or removes it if value is nil. `broker` is a broker ID, or ""
// for the cluster-wide default.
func (c *conn) setBrokerConfig(ctx context.Context, broker, name string, value *string) error {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}
	return c.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			err = errors.Join(err, cli.ResponseError(r.ErrorCode, r.ErrorMessage))
		}
		return err
	})
}

// describeConfig returns one setting of a resource, or nil if the broker does not list it.
func describeConfig(
	ctx context.Context, to kmsg.Requestor, kind kmsg.ConfigResourceType, resource, name string,
) (*kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: resource, ConfigNames: []string{name}}}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if err := cli.ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		for i := range r.Configs {
			if r.Configs[i].Name == name {
				return &r.Configs[i], nil
			}
		}
	}
	return nil, nil
}
