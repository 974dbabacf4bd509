package config

// ShareDelivery holds the broker-wide settings for delivering records to share groups.
type ShareDelivery struct {
	MemoryMaxBytes int64
	// DeadLetterPrefix is the prefix that the name of every dead-letter topic must have.
	DeadLetterPrefix       string
	CreateDeadLetterTopics bool
}

func (c *Config) resolveShareDelivery() error {
	c.ShareDelivery = ShareDelivery{
		MemoryMaxBytes:         c.num("share.delivery.memory.max.bytes"),
		DeadLetterPrefix:       c.text("errors.deadletterqueue.topic.name.prefix"),
		CreateDeadLetterTopics: c.flag("errors.deadletterqueue.auto.create.topics.enable"),
	}
	return nil
}
