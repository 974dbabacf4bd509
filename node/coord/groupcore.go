package coord

import (
	"seedlog/clock/task"
	"seedlog/node/group"
	"seedlog/storage/record"
)

type groupEffects = effects[group.Command, group.TimerKey]

// groupCore adapts a group.Shard to the host.
type groupCore struct {
	*group.Shard
	cfg    group.Config
	config func() group.Config
}

func (g *groupCore) unserved() int64 { return g.Unserved }

func (g *groupCore) unloaded() { g.Unloaded(CodeNotCoordinator, group.Now{}) }

func (g *groupCore) refresh() {
	if cfg := g.config(); cfg != g.cfg {
		g.cfg = cfg
		g.SetConfig(cfg)
	}
}

func (g *groupCore) loaded(t *task.T) groupEffects { return fromGroup(g.Loaded(groupNow(t))) }

func (g *groupCore) handle(t *task.T, _ ticket, c group.Command) groupEffects {
	return fromGroup(g.Handle(c, groupNow(t)))
}

func (g *groupCore) expired(t *task.T, key group.TimerKey) groupEffects {
	return g.handle(t, 0, group.Expired{Key: key})
}

func (g *groupCore) appended(t *task.T, base int64) groupEffects {
	return fromGroup(g.Appended(base, groupNow(t)))
}

func (g *groupCore) refused(t *task.T, code int16) groupEffects {
	return fromGroup(g.Refused(code, groupNow(t)))
}

func groupNow(t *task.T) group.Now { return group.Now{Mono: t.Now(), UnixMs: t.UnixMilli()} }

func fromGroup(fx group.Effects) groupEffects {
	out := groupEffects{events: fx.Events, inTxn: fx.Producer != nil, records: make([]record.Record, len(fx.Records))}
	for i, r := range fx.Records {
		out.records[i] = record.Record{Key: r.Key, Value: r.Value}
	}
	for _, tm := range fx.Timers {
		out.timers = append(out.timers, timer[group.TimerKey]{tm.Key, tm.At})
	}
	for _, r := range fx.Replies {
		out.replies = append(out.replies, reply{ticket(r.Ticket), r.Msg})
	}
	return out
}
