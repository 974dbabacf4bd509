package consumer

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/config"
	"seedlog/node/meta"
)

// Record is a record of the group; a nil Value is a tombstone.
type Record struct {
	Key   Key
	Value []byte
}

// Error is a refusal with Kafka's error code.
type Error struct {
	Code    int16
	Message string
}

// Errorf returns a refusal.
func Errorf(code *kerr.Error, format string, args ...any) *Error {
	// The message may quote a request, and must still fit into a string of the protocol.
	return &Error{code.Code, fmt.Sprintf("%.2000s", fmt.Sprintf(format, args...))}
}

// Env is what a decision depends on besides the group.
type Env struct {
	Image    *meta.Image
	Settings config.ConsumerGroups // with the group's own overrides
	NowMs    int64
}

// Change is one decision. Its records are applied to the group as they are made, so that each step
// sees the earlier ones. End takes them back: the group changes for good when the log has them.
type Change struct {
	*Group
	env        Env
	done, undo []Record
	// Removed lists the members that the decision removed or replaced.
	Removed []string
	// Assignor names the assignor if the decision computed a target assignment.
	Assignor string
	// Revoked says that the member finished a revocation. It may have to begin the next one.
	Revoked bool
}

// Begin starts a decision. The caller must call End.
func (g *Group) Begin(env Env) *Change { return &Change{Group: g, env: env} }

// End restores the group. It returns the records of the decision, and by how many bytes they grow
// the group.
func (c *Change) End() (records []Record, growth int64) {
	growth = c.bytes
	for _, r := range slices.Backward(c.undo) {
		c.apply(r)
	}
	return c.done, growth - c.bytes
}

// put writes a record unless the key has that value already. A nil value deletes.
func (c *Change) put(typ int16, name string, v value) {
	r := Record{Key: Key{typ, name}}
	if v != nil {
		r.Value = encode(v)
	}
	if old := c.records[r.Key]; !bytes.Equal(old, r.Value) {
		c.done, c.undo = append(c.done, r), append(c.undo, Record{r.Key, old})
		c.apply(r)
	}
}

func (c *Change) apply(r Record) {
	if err := c.Replay(r.Key, r.Value); err != nil {
		panic(fmt.Sprintf("consumer: own record of type %d does not replay: %v", r.Key.Type, err))
	}
}

func (c *Change) putCurrent(id string, m current) {
	c.put(typeCurrent, id, &currentValue{m.epoch, m.previous, m.state, m.assigned.byTopicWithEpochs(), m.revoking.byTopicWithEpochs()})
}

func (c *Change) putTarget(id string, ps partitions) {
	c.put(typeTarget, id, &targetValue{ps.byTopic()})
}

// Remove takes members out of the group and frees their partitions.
func (c *Change) Remove(ids ...string) {
	for _, id := range ids {
		c.drop(id)
	}
	c.refresh(true)
	if c.Size() == 0 {
		c.put(typeTargetEpoch, "", &targetEpochValue{c.Epoch(), c.env.NowMs})
	}
}

// drop deletes a member's records, in the order that Kafka's loader requires.
func (c *Change) drop(id string) {
	c.put(typeCurrent, id, nil)
	c.put(typeTarget, id, nil)
	c.put(typeMember, id, nil)
	c.Removed = append(c.Removed, id)
}

// replace hands the place and the partitions of a static member to its successor.
func (c *Change) replace(old, id string) {
	sub, target, m := c.members[old], c.targets[old], c.currents[old]
	merged := c.members[id] != nil
	m.epoch, m.previous = 0, 0
	c.drop(old)
	c.put(typeMember, id, sub)
	c.putTarget(id, target)
	c.putCurrent(id, m)
	if merged { // the successor was a member already, and its former target has no owner now
		c.refresh(true)
	}
}
