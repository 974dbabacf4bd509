package consumer

import (
	"seedlog/node/config"
	"seedlog/node/internal/groups/membership"
	"seedlog/node/meta"
)

// Env holds the inputs of a [Change], other than the group's own state.
type Env struct {
	Image    *meta.Image
	Settings config.ConsumerGroups // the broker's settings, with the group's overrides applied
	NowMs    int64
}

// Change collects the records that result from handling one request or timeout for a group. See
// [membership.Change].
type Change struct {
	*Group
	*membership.Change[*Subscription, partition]
	env Env
}

// Begin starts a Change, to handle one request or timeout. The caller must call End.
func (g *Group) Begin(env Env) *Change {
	c := &Change{Group: g, env: env}
	c.Change = membership.NewChange(g.Group, env.NowMs, func() { c.refresh(true) })
	return c
}

func (c *Change) putTarget(id string, ps partitions) {
	c.Put(typeTarget, id, &membership.TargetValue{TopicPartitions: membership.ByTopic(ps)})
}
