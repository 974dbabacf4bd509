package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
	"seedlog/node/health"
)

var errNoInventory = errors.New("it runs Kafka or an earlier release, which cannot list what is set aside")

// inventory lists the data that one node no longer uses, but keeps in case an operator needs it: stray folders
// and backups. The list is incomplete if err is set.
type inventory struct {
	health.SetAsideResponse
	from kmsg.Requestor
	err  error
}

func requestSetAside(ctx context.Context, node kmsg.Requestor, command health.SetAsideRequest) (result health.SetAsideResponse, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	health.SetAsideCommand.Set(&req.UnknownTags, command)
	resp, err := req.RequestWith(ctx, node)
	if err == nil {
		err = cli.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return result, err
	}
	result, ok := health.SetAsideResult.Get(&resp.UnknownTags, health.ResponseMaxBytes)
	switch {
	case !ok:
		return result, errNoInventory
	case result.Error != "":
		return result, errors.New(cli.Cell(result.Error))
	}
	return result, nil
}

func scanNode(ctx context.Context, node kmsg.Requestor, name string, thorough bool) inventory {
	result, err := requestSetAside(ctx, node, health.SetAsideRequest{Thorough: thorough})
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return inventory{result, node, err}
}

func scanBrokers(ctx context.Context, cl *kgo.Client, brokers []int32, thorough bool) []inventory {
	inventories := make([]inventory, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() { inventories[i] = scanNode(ctx, cl.Broker(int(id)), fmt.Sprint("broker ", id), thorough) })
	}
	requests.Wait()
	return inventories
}

func itemsOf(inventories []inventory) (items []health.SetAsideItem, err error) {
	items = []health.SetAsideItem{}
	for _, in := range inventories {
		items = append(items, in.Items...)
		err = errors.Join(err, in.err)
	}
	return items, err
}
