package meta

// Obstacles returns an error for each part of the image that a node cannot serve if it supports only the given
// feature levels. Errors about unsupported feature levels come first.
func (i *Image) Obstacles(served Levels) (list []error) {
	for name, level := range entries(&i.features) {
		if err := served.Check(name, level); err != nil {
			list = append(list, err)
		}
	}
	return append(list, i.tieringObstacles(served)...)
}

// NumDelegationTokens is the number of delegation tokens.
func (i *Image) NumDelegationTokens() int { return i.tokens.size }

// RegisteredByKafka reports whether the node's current registration comes from Apache Kafka rather than
// Seedlog. It decides by the node's lowest supported metadata.version, which is lower in every Kafka up to 4.4
// than in any Seedlog.
func (i *Image) RegisteredByKafka(id int32) bool {
	var features []FeatureRange
	if b := i.Broker(id); b != nil {
		features = b.Features
	} else if c := i.Controller(id); c != nil {
		features = c.Features
	}
	return Levels(features).ofKafka()
}

func (l Levels) ofKafka() bool {
	for _, f := range l {
		if f.Name == MetadataVersionFeature {
			return f.Min < MetadataVersion39IV0
		}
	}
	return false
}
