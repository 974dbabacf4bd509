package topic

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
)

// tierSizes holds a tiered partition's size in bytes on its leader's disk and in the object store. A segment
// can count toward both. An unknown size is -1.
type tierSizes struct {
	Local  int64 `json:"localBytes"`
	Remote int64 `json:"remoteBytes"`
}

func (s *tierSizes) columns() string {
	if s == nil {
		return ""
	}
	text := func(n int64) string {
		if n < 0 {
			return "unknown"
		}
		return strconv.FormatInt(n, 10)
	}
	return "\tLocalBytes: " + text(s.Local) + "\tRemoteBytes: " + text(s.Remote)
}

// sizesTimeout bounds the wait for a broker that is down and not fenced yet.
const sizesTimeout = 3 * time.Second

// addSizes asks the leaders of tiered partitions for the partitions' sizes. A size stays unknown if the leader
// does not respond, or the user is not authorized to describe the cluster.
func addSizes(ctx context.Context, cl *kgo.Client, all []described, warnings io.Writer) {
	type replica struct {
		topic             string
		partition, broker int32
	}
	wanted := map[replica]*tierSizes{}
	req := kmsg.NewPtrDescribeLogDirsRequest()
	for _, d := range all {
		if !strings.EqualFold(d.Configs["remote.storage.enable"], "true") {
			continue
		}
		asked := kmsg.DescribeLogDirsRequestTopic{Topic: d.Topic}
		for i := range d.Partitions {
			p := &d.Partitions[i]
			p.Sizes = &tierSizes{-1, -1}
			wanted[replica{d.Topic, p.Partition, p.Leader}] = p.Sizes
			asked.Partitions = append(asked.Partitions, p.Partition)
		}
		req.Topics = append(req.Topics, asked)
	}
	if len(wanted) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sizesTimeout)
	defer cancel()
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err == nil {
			shard.Err = kerr.ErrorForCode(shard.Resp.(*kmsg.DescribeLogDirsResponse).ErrorCode)
		}
		if shard.Err != nil {
			fmt.Fprintln(warnings, "Warning: some sizes may be unknown:", shard.Err)
			continue
		}
		for _, dir := range shard.Resp.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, topic := range dir.Topics {
				for _, p := range topic.Partitions {
					if sizes := wanted[replica{topic.Topic, p.Partition, shard.Meta.NodeID}]; sizes != nil && !p.IsFuture {
						sizes.Local = p.Size
						sizes.Remote = cli.RemoteBytes(p)
					}
				}
			}
		}
	}
}
