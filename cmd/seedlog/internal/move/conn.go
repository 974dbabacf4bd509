package move

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
)

const (
	requestTimeout = 20 * time.Second
	// outageMax is how long a command retries failing requests before it gives up. It is longer than a failover
	// takes.
	outageMax = time.Minute
)

// conn sends all requests to the same broker until a request fails. It avoids switching brokers, because
// another broker's metadata could be older than what the command has already seen.
type conn struct {
	client *kgo.Client
	live   []int32   // live brokers; requests go to the first
	notes  io.Writer // receives messages for the operator
}

// connect gets the list of live brokers from any broker.
func (c *conn) connect(ctx context.Context) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(ctx, cli.Bootstrap(c.client))
	if err != nil {
		return err
	}
	for _, b := range resp.Brokers {
		c.live = append(c.live, b.NodeID)
	}
	if len(c.live) == 0 {
		return kerr.BrokerNotAvailable
	}
	return nil
}

// Request implements kmsg.Requestor. After a failure, the next request goes to another broker.
func (c *conn) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if len(c.live) == 0 {
		if err := c.connect(ctx); err != nil {
			return nil, err
		}
	}
	resp, err := c.client.Broker(int(c.live[0])).Request(ctx, req)
	if err != nil {
		c.live = c.live[1:]
	}
	return resp, err
}

// retry repeats step while it fails with a retriable error, for up to outageMax.
func (c *conn) retry(ctx context.Context, step func() error) error {
	for began, first := time.Now(), true; ; first = false {
		err := step()
		refusal, answered := errors.AsType[*kerr.Error](err)
		if err == nil || answered && !refusal.Retriable || time.Since(began) > outageMax || !sleep(ctx, 500*time.Millisecond) {
			return err
		}
		if first {
			fmt.Fprintf(c.notes, "Retrying for up to a minute: %v\n", err)
		}
		if answered && len(c.live) > 0 { // this broker may be cut off from the controller
			c.live = c.live[1:]
		}
	}
}

// sleep waits for d and returns true. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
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
	return c.retry(ctx, func() error {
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
func describeConfig(ctx context.Context, to kmsg.Requestor, kind kmsg.ConfigResourceType, resource, name string) (*kmsg.DescribeConfigsResponseResourceConfig, error) {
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
