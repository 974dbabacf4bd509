package replica

import (
	"slices"

	"seedlog/node/config"
	"seedlog/node/meta"
)

// derivedSettings holds a topic's settings and the inputs from which they were computed.
type derivedSettings struct {
	broker    *config.Config
	overrides meta.Config
	topic     config.Topic
}

// topicSettings returns the settings of a topic. Consecutive calls with the same result share it.
func (m *Manager) topicSettings(broker *config.Config, image *meta.Image, topic string) *config.Topic {
	overrides, last := image.Config(meta.TopicResource, topic), m.lastSettings.Load()
	if last.broker != broker || !slices.Equal(last.overrides, overrides) {
		last = &derivedSettings{broker, overrides, broker.Topic(overrides.Map())}
		m.lastSettings.Store(last)
	}
	return &last.topic
}
