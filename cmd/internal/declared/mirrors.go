package declared

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deferMirrors turns the changes that a mirror refuses until its promotion into conflicts, if the options skip those. A standby,
// or a cluster that is undoing a deletion, can then start with its usual file. Only the controller knows which settings a mirror
// takes from its source, so the changes are validated. Other errors are left to the caller's own requests.
func (p *Plan) deferMirrors(ctx context.Context, broker kmsg.Requestor, o Options) *Plan {
	if !o.SkipConflicts {
		return p
	}
	deferred := map[*Change]bool{}
	rest := slices.DeleteFunc(slices.Clone(p.Changes), func(c *Change) bool { return c.step != addPartitions && c.step != alterTopic })
	for len(rest) > 0 {
		batch := nextBatch(rest)
		results, _ := request{broker, batch, true}.send(ctx)
		for i, refusal := range results {
			if refusal != nil && strings.Contains(refusal.Error(), "from its source") {
				c := batch[i]
				deferred[c] = true
				p.Conflicts = append(p.Conflicts, fmt.Errorf("%w The first start after the promotion makes this change: %s", c.explain(refusal), c.Detail))
			}
		}
		rest = rest[len(batch):]
	}
	p.Changes = slices.DeleteFunc(p.Changes, func(c *Change) bool { return deferred[c] })
	return p
}
