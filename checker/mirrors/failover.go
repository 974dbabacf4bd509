package mirrors

import (
	"time"

	"seedlog/checker"
)

// lacks returns a record that the source had committed before the given time, and that a failover would lose.
func (c *Copy) lacks(before time.Duration) *record {
	from := c.source.firstUsed(max(c.end, c.source.DeletedBelow))
	for offset := from; c.source.at[offset] != nil; offset = c.source.firstUsed(offset + 1) {
		if r := c.source.at[offset][0]; r.at < before && r.visible() && r.Value != nil && !(c.source.Compacted && r.superseded()) {
			return r
		}
	}
	return nil
}

// CheckAge checks the status's claim that the mirror had all of the source's records at a time.
func (c *Copy) CheckAge(caughtUp time.Duration) {
	if r := c.lacks(caughtUp); r != nil {
		c.fail(checker.MirrorsCatchUp, "claims to have been complete at %v, but lacks offset %d of %v", caughtUp, r.Offset, r.at)
	}
}

// checkOutputs checks that a group would not skip input whose output a failover loses. An application may have written
// any record that the source had before the group's commit.
func (c *Checker) checkOutputs(key offsetKey, offset int64, input *Copy) {
	if c.Standby == nil || offset <= input.source.DeletedBelow {
		return
	}
	for _, commit := range c.groups.source[key] {
		if !commit.stored.visible() || commit.offset < offset {
			continue
		}
		for _, output := range c.Standby() {
			r := output.lacks(commit.stored.ended)
			for _, own := range output.records {
				if o := own.original; o != nil && own.outcome == open && o.visible() && o.at < commit.stored.at && !output.deleted(o) {
					r = o
				}
			}
			if r != nil && output.created < commit.stored.ended {
				input.fail(checker.CopiedOffsetsSafe, "group %s is at offset %d, but a failover would lose the older offset %d of %s",
					key.group, offset, r.Offset, output.source.name)
			}
		}
		return // the first commit that reaches the offset demands the least
	}
}
