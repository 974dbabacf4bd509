package api

import (
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/storage/record"
)

// admit validates a batch and returns the bytes to append. With compression.validation=header it may check
// only the batch's header; otherwise it calls Service.admit. Batches that the broker itself will read or
// recompress are always validated in full.
func (op *produceOp) admit(t *task.T, c *caller, topic *meta.Topic, batch []byte, limits record.Limits, settings *config.Topic) ([]byte, record.Info, error) {
	if settings.ValidateHeaderOnly && settings.MaxMessageBytes > 0 && !isInternal(topic.Name) {
		if info, ok := record.ValidateHeader(batch, limits); ok && topicCodec(settings, info.Header.Codec()) == info.Header.Codec() {
			return batch, info, nil
		}
	}
	return op.s.admit(t, c, batch, limits, settings)
}
