// Package backuprpc carries the backup messages of package node/internal/backup/records between brokers. Each
// message is a tagged field of a ListOffsets request or response that lists no topics. Kafka and earlier
// Seedlog releases ignore the field.
package backuprpc

import "github.com/twmb/franz-go/pkg/kmsg"

const (
	tag = 10080
	// layersTag has no contents. Its sender reads catalogs with layers, which Seedlog 0.4.0 does not.
	layersTag = 10085
)

// Request returns a ListOffsets request that carries the message. self is the ID of the sending broker.
func Request(self int32, message []byte) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 7, self
	Attach(&req.UnknownTags, message)
	return req
}

// Attach adds a message to the tagged fields of a request or response.
func Attach(tags *kmsg.Tags, message []byte) {
	tags.Set(tag, message)
	tags.Set(layersTag, nil)
}

// ReadsLayers reports whether the sender of a message reads catalogs with layers.
func ReadsLayers(tags *kmsg.Tags) (found bool) {
	tags.Each(func(key uint32, _ []byte) { found = found || key == layersTag })
	return found
}

// Message returns the message in the tagged fields of a request or response, or nil if there is none.
func Message(tags *kmsg.Tags) (message []byte) {
	tags.Each(func(key uint32, b []byte) {
		if key == tag {
			message = b
		}
	})
	return message
}
