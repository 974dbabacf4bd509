package catalog

import "slices"

// Cut is one partition's part of the catalog's cut. It decides which transactions a restore keeps.
type Cut struct {
	// Offset and Stable are the high watermark and the last stable offset at the cut.
	Offset, Stable int64
	// Committing lists the producer IDs whose transaction was open in this partition at the cut, although the
	// transaction coordinator had already decided to commit it.
	Committing []int64
}

// Commits reports whether a restore commits a transaction that has no marker below c.Offset. firstOffset is the
// offset of the transaction's first record in the partition.
func (c *Cut) Commits(producerID, firstOffset int64) bool {
	return firstOffset < c.Offset && slices.Contains(c.Committing, producerID)
}
