package restore

// A restore describes one moment: the cut, or without one the reading of the manifests. A running cluster may delete
// tiered records after that moment, and remove their objects before the restore reads them. They count as lost.

import (
	"cmp"
	"strings"

	"seedlog/clock/task"
	"seedlog/node/backup/catalog"
	"seedlog/node/backup/records"
	"seedlog/node/bucket"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/tiering/salvage"
)

// findVanished adds to each tiered partition's losses the offsets that it had at that moment, but starts after.
func (b *recordBackup) findVanished(t *task.T, c *cluster, logs *remoteLogs, verifies bool) error {
	cut, newest := b.Catalog, b.Catalog
	if (verifies || bucket.TopicOptsIn(c.image)) && len(c.tieredPartitions()) > 0 {
		found, err := records.ReadCatalogs(t, logs.store)
		if err != nil {
			return err
		}
		newest = cmp.Or(found.Newest, newest)
	}
	if verifies { // a verification judges the backup as it is by now
		cut = newest
	}

	entries := c.entriesInCut(cut, newest)
	for _, p := range c.tieredPartitions() {
		var had salvage.Range
		if entry := entries[p.topic]; entry != nil && int(p.index) < len(entry.Partitions) {
			if from := &entry.Partitions[p.index]; from.TieredGeneration == p.topic.generation() {
				had = salvage.Range{From: from.Start, To: min(from.TieredEnd, from.Cut.Offset)}
			}
		} else if m := logs.manifests[p.location()]; !verifies {
			had = salvage.Range{From: m.Start, To: m.End}
			if entry := p.topic.backup; entry != nil && int(p.index) < len(entry.Partitions) {
				had.From = max(had.From, entry.Partitions[p.index].Start) // the manifest may lag behind a deletion that the catalog has recorded
			}
		}

		had.To = min(had.To, p.start())
		if had.From < had.To {
			p.lost = append([]salvage.Range{had}, p.lost...)
		}
	}
	return nil
}

// entriesInCut returns the entries whose log starts belong to the catalog's cut. If only some topics may enable the
// backup, the entries of the others may be from long before, and their tiered records have rightly expired. The bucket
// does not have the brokers' files, which may enable it for all. But only an entry that the backup still follows gets
// new log starts, so a newer catalog shows the case that matters: records were deleted after the cut.
func (c *cluster) entriesInCut(cut, newest *catalog.Catalog) map[*topic]*catalog.Topic {
	defaults := c.image.Config(meta.BrokerResource, "").Map()
	all := !bucket.TopicOptsIn(c.image) || strings.EqualFold(strings.TrimSpace(defaults[config.BackupRecords]), "true")
	later := map[meta.UUID][]catalog.Partition{}
	for _, entry := range newest.Topics {
		if entry.Current() {
			later[entry.ID] = entry.Partitions
		}
	}

	entries := map[*topic]*catalog.Topic{}
	for i, entry := range cut.Topics {
		x := c.byID[entry.ID]
		chosen := x != nil && x.backup != nil && x.backup.Version == entry.Version && entry.LostMs == 0
		if chosen && cut.CutMs != 0 && (all || x.former[config.BackupRecords] != "" || startsLater(later[entry.ID], entry.Partitions)) {
			entries[x] = &cut.Topics[i]
		}
	}
	return entries
}

// startsLater reports whether any partition has a higher log start offset in after than in before.
func startsLater(after, before []catalog.Partition) bool {
	for i := range min(len(after), len(before)) {
		if after[i].Start > before[i].Start {
			return true
		}
	}
	return false
}
