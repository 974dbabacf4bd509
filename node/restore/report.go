package restore

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"seedlog/node/group"
	"seedlog/node/internal/remote/catalog"
	"seedlog/node/meta"
)

// namedGroups is the most groups that a warning names.
const namedGroups = 20

// Report says what a restore brings back.
type Report struct {
	// From is the ID of the old cluster. MetadataMs is the time when that cluster last backed up a metadata
	// change.
	From       string `json:"from"`
	MetadataMs int64  `json:"metadataMs"`
	// Brokers lists the brokers with replicas. A partition gets its first leader when all of its brokers have
	// started.
	Brokers    []int32     `json:"brokers"`
	Partitions []Partition `json:"partitions"`
	ACLs       int         `json:"acls"`
	Groups     int         `json:"groups"`
	Offsets    int         `json:"offsets"`
	Rewound    []Rewound   `json:"rewoundOffsets"`
	Warnings   []string    `json:"warnings"`
	// Lost lists the offsets whose objects are missing or damaged. Warnings describes them too.
	Lost []Lost `json:"lostOffsets,omitempty"`
	// Undecided lists the offsets of the transactions that were aborted because their markers may be among the lost
	// offsets. Only Run finds them, and only in the replicas of its node.
	Undecided []Lost `json:"undecidedTransactions,omitempty"`
	// Unreadable lists the keys of objects that are missing or damaged.
	Unreadable []string `json:"unreadableObjects,omitempty"`

	// BackupMs is when the backup of records last changed, or 0 if there is none. CutMs is the time up to which
	// transactions and group offsets are restored consistently, or 0 if they are not.
	BackupMs int64 `json:"backupMs,omitempty"`
	CutMs    int64 `json:"cutMs,omitempty"`
	// BackedUp lists, in sorted order, the restored topics that are in the backup of records.
	BackedUp []string `json:"backedUpTopics,omitempty"`
	// Times lists the earlier states of the backup that Spec.AtMs can select.
	Times       []int64       `json:"times,omitempty"`
	Recoverable []Recoverable `json:"recoverable,omitempty"`
}

// Recoverable describes records that the backup keeps although the old cluster no longer had them.
type Recoverable struct {
	// Name is the value to put in Spec.Topics to restore these records. It has the form TOPIC@NUMBER.
	Name string `json:"name"`
	// DeletedMs is when the topic was deleted, or 0. LostMs is when the cluster was found to have lost the records,
	// as after an unclean election, or 0.
	DeletedMs int64 `json:"deletedMs,omitempty"`
	LostMs    int64 `json:"lostMs,omitempty"`
	Bytes     int64 `json:"bytes"`
}

// Lost is a range of offsets [Start, End) whose records could not be restored. Consumers skip it.
type Lost struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"startOffset"`
	End       int64  `json:"endOffset"`
}

// Partition is a restored partition with the offsets [Start, End). It is empty unless it is tiered or backed up.
// Markers that end open transactions may follow at End.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Tiered    bool   `json:"tiered"`
	Start     int64  `json:"startOffset"`
	End       int64  `json:"endOffset"`
	Bytes     int64  `json:"bytes"`
	// NewestMs is the largest timestamp in the last tiered segment and the backed-up records, or -1.
	NewestMs int64 `json:"newestTimestamp"`
}

// Rewound describes a group's offset that was beyond the restored end of its partition, and was lowered to
// that end.
type Rewound struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

func (c *cluster) finishReport() Report {
	c.report.MetadataMs, c.report.Brokers = c.stamp.WrittenMs, c.brokers()
	for _, t := range c.sorted() {
		if t.name == meta.OffsetsTopic || t.name == meta.ShareStateTopic {
			continue
		}
		if t.backup != nil {
			c.report.BackedUp = append(c.report.BackedUp, t.name)
		}
		if t.newerAt >= 0 {
			c.warnf("Topic %s is newer than the backup of the metadata. It has retention.ms=-1 and may lack partitions: check its settings.", t.name)
		}
		for _, p := range t.partitions {
			c.report.Partitions = append(c.report.Partitions, p.describe())
			for _, note := range p.notes {
				c.warnf("%s-%d: %s", t.name, p.index, note)
			}
			for _, r := range p.lost {
				c.report.addLost(Lost{t.name, p.index, r.From, r.To})
			}
		}
	}
	return c.report
}

// describe returns a partition's line of the report, which covers both its remote and its local log.
func (p *partition) describe() Partition {
	m := &p.manifest
	d := Partition{
		Topic: p.topic.name, Partition: p.index, Tiered: p.topic.tiered(),
		Start: max(m.Start, p.local.Start), End: p.end(), Bytes: m.Bytes() + extentBytes(&p.local), NewestMs: -1,
	}
	if len(m.Entries) > 0 {
		d.NewestMs = m.Entries[len(m.Entries)-1].MaxTimestamp
	}
	for _, e := range p.local.Extents {
		d.NewestMs = max(d.NewestMs, e.MaxTimestamp)
	}
	return d
}

func extentBytes(p *catalog.Partition) (n int64) {
	for _, e := range p.Extents {
		n += int64(e.Bytes)
	}
	return n
}

func (r *Report) warnf(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

func (r *Report) addLost(l Lost) {
	r.Lost = append(r.Lost, l)
	r.warnf("%s-%d lacks offsets %d to %d, whose objects are missing or damaged. Consumers skip them.", l.Topic, l.Partition, l.Start, l.End-1)
}

func (r *Report) addUndecided(l Lost) {
	r.Undecided = append(r.Undecided, l)
	r.warnf("%s-%d has a transaction within offsets %d to %d whose outcome is lost. It is aborted.", l.Topic, l.Partition, l.Start, l.End-1)
}

// lostOffsets lists the offsets that the restored local logs lack. Its argument is the catalog that
// recordBackup.contents returns.
func lostOffsets(contents *catalog.Catalog) (list []Lost) {
	for _, entry := range contents.Topics {
		for i := range entry.Partitions {
			for _, r := range lostRanges(&entry.Partitions[i]) {
				list = append(list, Lost{entry.Name, int32(i), r.From, r.To})
			}
		}
	}
	return list
}

// addBackup adds to r the times of the backup b, its recoverable topics, and warnings about its state.
func (r *Report) addBackup(b *recordBackup, spec *Spec) {
	r.BackupMs, r.CutMs = b.WrittenMs, b.CutMs
	for _, name := range b.found.Copies {
		r.Times = append(r.Times, name.WrittenMs)
	}
	r.Times = slices.Compact(r.Times)
	for _, key := range b.found.Damaged {
		r.Unreadable = append(r.Unreadable, key)
		r.warnf("The catalog %s cannot be read.", key)
	}
	if b.newerPacks > 0 && !b.exists() {
		r.Unreadable = append(r.Unreadable, catalog.LatestKey)
	}
	if b.newerPacks > 0 && spec.AtMs == 0 {
		r.warnf("%d objects below %s are newer than any readable catalog, so their records are not restored. If the bucket is a copy, complete it first.",
			b.newerPacks, catalog.PackPrefix)
	}
	behind := 0
	for _, entry := range b.Topics {
		x := Recoverable{Name: entry.Selector(), DeletedMs: entry.DeletedMs, LostMs: entry.LostMs}
		for i := range entry.Partitions {
			p := &entry.Partitions[i]
			if x.Bytes += extentBytes(p); entry.Current() && p.End() > p.Cut.Offset {
				behind++
			}
		}
		if !entry.Current() {
			r.Recoverable = append(r.Recoverable, x)
		}
	}
	if behind > 0 && b.CutMs != 0 && !spec.PartialTransactions {
		r.warnf("%d partitions have records from the %d seconds after the last consistent cut. Transactions among them are aborted, unless you pass --partial-transactions.",
			behind, max(b.WrittenMs-b.CutMs, 0)/1000)
	}
}

// finalReport adds the given losses to the report of the plan, and returns that report. It also adds a warning
// if the restored transactions may be incomplete.
func (p *plan) finalReport(spec *Spec, found nodeLosses) *Report {
	r := &p.Report
	for _, l := range found.Lost {
		r.addLost(l)
	}
	for _, l := range found.Undecided {
		r.addUndecided(l)
	}
	r.Unreadable = append(r.Unreadable, found.Unreadable...)
	slices.Sort(r.Unreadable)
	r.Unreadable = slices.Compact(r.Unreadable)
	cause := ""
	switch {
	case r.CutMs == 0:
		cause = "The records and the group offsets were stored at different times, which remote.storage.backup.records.enable=true prevents."
	case len(r.Lost) > 0:
		cause = "Some records are lost, which a restore with an earlier --at may avoid."
	case spec.PartialTransactions:
		cause = "Transactions after the last consistent cut are kept."
	case len(spec.Topics) > 0 || p.optsOut():
		cause = "Not all topics are restored with their records."
	}
	offsets, _ := parseOffsets(slices.Concat(p.Offsets, p.Shares)) // this cannot fail, because newPlan has already parsed these offsets
	if names := groupNames(offsets); cause != "" && names != "" {
		r.warnf("%s Transactions may be incomplete, and these groups may skip input whose output is lost: %s.", cause, names)
	} else if r.CutMs != 0 && len(r.Lost) > 0 {
		r.warnf("%s Transactions may be incomplete.", cause)
	}
	return r
}

// optsOut reports whether at least one restored topic is missing from the backup of records.
func (p *plan) optsOut() bool {
	return slices.ContainsFunc(p.Report.Partitions, func(x Partition) bool {
		_, found := slices.BinarySearch(p.Report.BackedUp, x.Topic)
		return !found
	})
}

// groupNames returns, for a warning, the quoted names of the groups that have an offset above 0 in some
// partition. It names at most namedGroups of them.
func groupNames(offsets []group.CommittedOffset) string {
	var names []string
	for _, o := range offsets {
		if o.Offset.Offset > 0 {
			names = append(names, strconv.Quote(o.Key.Group))
		}
	}
	if names = slices.Compact(names); len(names) > namedGroups {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:namedGroups], ", "), len(names)-namedGroups)
	}
	return strings.Join(names, ", ")
}
