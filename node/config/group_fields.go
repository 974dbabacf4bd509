package config

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"seedlog/node/meta"
)

// groupField binds a group setting to an *int32, *int64, *bool, *string or *OffsetReset.
type groupField struct {
	name string
	to   any
}

// groupFields are the settings that a group of one type can override. The first entries must be those that
// timeFields returns, because they are accessed by index.
type groupFields []groupField

func timeFields(typ string, assignment, heartbeat, session *int32) groupFields {
	return groupFields{{typ + ".assignment.interval.ms", assignment}, {typ + ".heartbeat.interval.ms", heartbeat}, {typ + ".session.timeout.ms", session}}
}

// groupBounds holds the range of values that this broker allows for each entry of a groupFields, at the same
// index. It is immutable once filled.
type groupBounds []struct{ min, max int64 }

func (b *groupBounds) of(i int) (lower, upper int64) {
	if b == nil {
		return math.MinInt64, math.MaxInt64
	}
	return (*b)[i].min, (*b)[i].max
}

func (c *Config) resolveGroupTypes() error {
	return cmp.Or(c.resolveConsumerGroups(), c.resolveShareGroups(), c.resolveStreamsGroups())
}

func defaultGroups() *Config {
	var c Config
	if err := c.resolveGroupTypes(); err != nil {
		panic("config: " + err.Error())
	}
	return &c
}

// set parses an already validated value into f.to, clamping a number to [lower, upper]. It returns false if
// the number had to be clamped.
func (f groupField) set(value string, lower, upper int64) (inside bool) {
	value = strings.TrimSpace(value)
	n, err := strconv.ParseInt(value, 10, 64)
	held := min(max(n, lower), upper)
	switch to := f.to.(type) {
	case *int32:
		if err == nil {
			*to = int32(held)
		}
	case *int64:
		if err == nil {
			*to = held
		}
	case *bool:
		*to = strings.EqualFold(value, "true")
	case *string:
		*to = value
	case *OffsetReset:
		*to, _ = parseOffsetReset(value)
	}
	return err != nil || held == n
}

// boundName returns the name of the broker setting that would limit the group setting TYPE.NAME. That is
// group.TYPE.min.NAME if side is "min", and group.TYPE.max.NAME if it is "max".
func boundName(setting, side string) string {
	typ, rest, _ := strings.Cut(setting, ".")
	return "group." + typ + "." + side + "." + strings.TrimPrefix(rest, "num.")
}

// bound returns the name and value of the broker setting that limits a group setting. If there is no such setting,
// the value is the argument `none`.
func (c *Config) bound(setting, side string, none int64) (name string, n int64) {
	name = boundName(setting, side)
	if brokerByName[name] == nil {
		return "the limit", none
	}
	return name, c.num(name)
}

// resolveFields sets each field to this broker's default, and stores the allowed range of each in *bounds.
func (c *Config) resolveFields(fields groupFields, bounds *groupBounds) error {
	*bounds = make(groupBounds, len(fields))
	for i, f := range fields {
		name := "group." + f.name
		lowerName, lower := c.bound(f.name, "min", 0)
		upperName, upper := c.bound(f.name, "max", math.MaxInt64)
		(*bounds)[i].min, (*bounds)[i].max = lower, upper
		if brokerByName[name] == nil {
			f.set(GroupDef(f.name).Default, lower, upper)
			continue
		}
		// A dynamic value is clamped, not rejected, because the bounds can differ between brokers.
		if _, source, _ := c.lookup(name); !f.set(c.text(name), lower, upper) && source >= SourceStatic {
			why := fmt.Sprintf("Value must be between %s (%d) and %s (%d)", lowerName, lower, upperName, upper)
			return &ValueError{Name: name, Value: c.text(name), Why: why}
		}
	}
	if heartbeat, session := fields.times(); heartbeat >= session {
		name := "group." + fields[1].name
		return &ValueError{Name: name, Value: c.text(name), Why: "Value must be less than group." + fields[2].name}
	}
	return nil
}

func (fields groupFields) times() (heartbeatMs, sessionMs int32) {
	return *fields[1].to.(*int32), *fields[2].to.(*int32)
}

// overridden returns a copy of settings with a group's overrides.
func overridden[S any](settings S, fieldsOf func(*S) groupFields, bounds *groupBounds, overrides meta.Config) S {
	if len(overrides) == 0 {
		return settings
	}
	out := settings
	fields := fieldsOf(&out)
	for _, e := range overrides {
		if i := slices.IndexFunc(fields, func(f groupField) bool { return f.name == e.Name }); i >= 0 {
			lower, upper := bounds.of(i)
			fields[i].set(e.Value, lower, upper)
		}
	}
	return out
}

// check applies a group's overrides to the fields. It returns an error if a value is outside this broker's
// bounds, or the heartbeat interval is not below the session timeout.
func (fields groupFields) check(bounds *groupBounds, overrides map[string]string) error {
	for i, f := range fields {
		lower, upper := bounds.of(i)
		if value, ok := overrides[f.name]; ok && !f.set(value, lower, upper) {
			return &ValueError{Name: f.name, Value: value, Why: fmt.Sprintf("The broker allows %d to %d", lower, min(upper, math.MaxInt32))}
		}
	}
	if heartbeat, session := fields.times(); heartbeat >= session {
		return fmt.Errorf("%s (%d) must be less than %s (%d)", fields[1].name, heartbeat, fields[2].name, session)
	}
	return nil
}
