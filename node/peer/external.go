package peer

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// Ranged is a request that an External client may send in any version from Min up to the request's own. The
// client sets the request's version to the one that it uses.
type Ranged struct {
	kmsg.Request
	Min int16
}

// highestCommon returns req in the highest version that both sides serve.
func (c *Client) highestCommon(t *task.T, conn net.Conn, req kmsg.Request, until clock.Instant) (kmsg.Request, error) {
	least := req.GetVersion()
	if r, ok := req.(Ranged); ok {
		req = r.Request
		least = r.Min
	} else if req.Key() == int16(kmsg.SASLAuthenticate) {
		least = 0
	}
	if err := c.loadVersions(t, conn, until); err != nil {
		return nil, err
	}
	for _, k := range c.versions.ApiKeys {
		if version := min(k.MaxVersion, req.GetVersion()); k.ApiKey == req.Key() && version >= max(least, k.MinVersion) {
			req.SetVersion(version)
			return req, nil
		}
	}
	return nil, fmt.Errorf("%s v%d to v%d: %w", kmsg.NameForKey(req.Key()), least, req.GetVersion(), ErrVersion)
}
