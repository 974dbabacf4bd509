package node

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// reportCordons adds the cordoned directories to a heartbeat (KIP-1066), unless there are none and the
// registration shows none. A broker that is not ready may not have read its settings yet.
func (b *broker) reportCordons(req *kmsg.BrokerHeartbeatRequest) {
	image, settings := b.l.image.Load(), b.l.settings.Load()
	own := image.Broker(req.BrokerID)
	if req.WantFence || own == nil || image.MetadataVersion() < meta.MetadataVersion43IV0 {
		return
	}
	cordoned := []meta.UUID{}
	for _, d := range b.l.dirs {
		if d.data && !d.lost && settings.Cordoned(d.Path()) {
			cordoned = append(cordoned, d.id)
		}
	}
	if len(cordoned)+len(own.CordonedLogDirs) > 0 {
		req.Version, req.CordonedLogDirs = 2, cordoned
	}
}
