package catalog

import "slices"

// NextVersion returns an unused [Topic].Version for a topic name.
func (c *Catalog) NextVersion(name string) (version int64) {
	for i := range c.Topics {
		if t := &c.Topics[i]; t.Name == name {
			version = max(version, t.Version)
		}
	}
	return version + 1
}

// KeepLost preserves extents whose records a partition of topic t has lost. It adds them to a separate entry
// of c.Topics that has LostMs set, and returns that entry's [Topic.Selector]. Partitions of one topic that
// lose records at the same time share an entry.
func (c *Catalog) KeepLost(t Topic, partition int, extents []Extent, nowMs int64) string {
	end := extents[len(extents)-1].End
	lost := Partition{Start: max(extents[0].Base, t.Partitions[partition].Start), Cut: Cut{Offset: end, Stable: end}, Extents: extents}
	for i := len(c.Topics) - 1; i >= 0 && c.Topics[i].LostMs == nowMs; i-- {
		if entry := &c.Topics[i]; entry.ID == t.ID && partition < len(entry.Partitions) {
			if p := &entry.Partitions[partition]; len(p.Extents) == 0 || slices.Equal(p.Extents, extents) {
				*p = lost
				return entry.Selector()
			}
		}
	}
	t.Version = c.NextVersion(t.Name)
	t.LostMs = nowMs
	t.Partitions = make([]Partition, len(t.Partitions))
	t.Partitions[partition] = lost
	// Disable tiering for the new entry. The topic's tiered segments belong to the log that the cluster kept, and
	// must not be restored together with the lost records.
	t.Settings = slices.DeleteFunc(slices.Clone(t.Settings), func(s Setting) bool { return s.Name == "remote.storage.enable" })
	c.Topics = append(c.Topics, t)
	return t.Selector()
}
