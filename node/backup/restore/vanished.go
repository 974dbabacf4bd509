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
	cut := b.Catalog
	if verifies && len(c.tieredPartitions()) > 0 { // a verification judges the backup as it is by now
		found, err := records.ReadCatalogs(t, logs.store)
		if err != nil {
			return err
		}
		cut = cmp.Or(found.Newest, cut)
	}

	entries := c.entriesInCut(cut, t.UnixMilli())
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
// backup, the entries of the others may be from long before, and their tiered records have rightly expired.
//
// The bucket does not show whether the brokers' files enable the backup for all topics. That does not matter until the
// cut is KeepMs old, because no record that was deleted after it can have left the store, unless that setting
// was lowered since. From then on, the restore assumes that they do, so that it hides no loss.
func (c *cluster) entriesInCut(cut *catalog.Catalog, nowMs int64) map[*topic]*catalog.Topic {
	enabled, known := c.image.Config(meta.BrokerResource, "").Get(config.BackupRecords)
	mayHaveVanished := max(nowMs-cut.CutMs, 0) >= cut.KeepMs
	all := !bucket.TopicOptsIn(c.image) || strings.EqualFold(strings.TrimSpace(enabled), "true") || (!known && mayHaveVanished)

	entries := map[*topic]*catalog.Topic{}
	for i, entry := range cut.Topics {
		x := c.byID[entry.ID]
		chosen := x != nil && x.backup != nil && x.backup.Version == entry.Version && entry.LostMs == 0
		if chosen && cut.CutMs != 0 && (all || x.former[config.BackupRecords] != "") {
			entries[x] = &cut.Topics[i]
		}
	}
	return entries
}
