package catalog

// A recovered topic lacks the schemas that were registered after its copy was made, but records and clients still have their
// IDs. So new IDs continue in the next range of idRange IDs. The same copy can be recovered twice, and the second recovery
// cannot see which IDs the first has given out. The place within the range therefore follows the clock, and IDs are not given
// out faster than that place moves. See docs/decisions/0126-recovered-registries-skip-ids.md.

import (
	"crypto/md5"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	idRange = 10_000_000
	// lostIDsMax is how many IDs a copy may lack.
	lostIDsMax = 1_000_000
	// The clock passes one place in each idInterval, and all places of a range in 25 hours.
	idInterval = 10 * time.Millisecond
	places     = idRange - lostIDsMax
)

func placeAt(now time.Time) int64 { return now.UnixMilli() / idInterval.Milliseconds() % places }

// SkipIDs returns all records of a write that skips the IDs which a lost part of the topic may have, and the next ID.
// known is an ID that the lost part has reached, or 0.
func (c *Catalog) SkipIDs(known int, now time.Time) (records []Record, next int) {
	highest := int64(max(c.highestID, known))
	skipTo := ((highest+lostIDsMax)/idRange+1)*idRange + placeAt(now)
	if skipTo > math.MaxInt32-idRange { // no range is left, so take a small share of the remaining IDs
		share := max(math.MaxInt32-highest, 0) / 32
		skipTo = highest + share + placeAt(now)%(share+1)
	}
	return c.batch(nil, noopValue{int(skipTo), c.lostBelow}), int(skipTo) + 1
}

// SkipAfterLoss is like SkipIDs, for a topic that has probably lost versions. Later versions use the lost numbers again, so
// they get NewerThan.
func (c *Catalog) SkipAfterLoss(known int, now time.Time) (records []Record, next int) {
	_, next = c.SkipIDs(known, now)
	return c.batch(nil, noopValue{next - 1, next}), next
}

// newerThan returns Version.NewerThan for a new version.
func (c *Catalog) newerThan(r Registration) int {
	switch {
	case r.ID == 0:
		return c.lostBelow
	case r.Version <= 0:
		return min(r.ID, c.lostBelow)
	}
	return 0 // an import with its old number
}

// hidesLatest reports whether importing v would put a lost schema in the place of the subject's newer one.
func (c *Catalog) hidesLatest(v *Version) bool {
	latest := newest(c.subjects[v.Subject], false)
	return latest != nil && v.ID < latest.NewerThan && v.ID != latest.ID && v.Number > latest.Number
}

// newGUID returns the GUID for a new schema. Confluent's covers only the subject and the number of a reference. If
// that number may have been a lost version's, the GUID also covers what the reference stands for.
func (c *Catalog) newGUID(d *Definition) GUID {
	guid := d.hash()
	for _, r := range d.References {
		if to := c.find(r.Subject, r.Version); to != nil && to.NewerThan > 0 {
			guid = md5.Sum(append(guid[:], to.guid[:]...))
		}
	}
	return guid
}

// IDDelay returns how long a write must wait, so that the IDs after a recovery do not run ahead of the clock.
func (c *Catalog) IDDelay(now time.Time) time.Duration {
	ahead := time.Duration((int64(c.highestID)%idRange-placeAt(now)+places)%places) * idInterval
	if c.highestID < idRange || ahead > time.Second { // the IDs were never skipped, or the clock has left them behind
		return 0
	}
	return ahead
}

// Contradiction returns the lowest ID that stands for different schemas in the two catalogs.
func (c *Catalog) Contradiction(other *Catalog) (id int, found bool) {
	for _, id := range c.knownIDs() {
		ours, _ := c.Schema(id)
		if theirs, err := other.Schema(id); err == nil && (ours.Text != theirs.Text || !ours.equalBesidesText(&theirs)) {
			return id, true
		}
	}
	return 0, false
}

func (c *Catalog) knownIDs() []int {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(c.byID)), maps.Keys(c.remembered))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Remember returns the IDs that only the catalog from before a recovery has, and lets Schema keep resolving them. It leaves
// out a schema that refers to a lost version, because another schema can get that version's number. It needs exclusive access.
func (c *Catalog) Remember(before *Catalog) (lost []int) {
	isLost := func(r Reference) bool {
		was := before.find(r.Subject, r.Version)
		is := c.find(r.Subject, r.Version)
		return was == nil || is == nil || was.ID != is.ID
	}
	c.remembered = map[int]Definition{}
	for _, id := range before.knownIDs() {
		if c.byID[id] != nil {
			continue
		}
		lost = append(lost, id)
		if d, _ := before.Schema(id); !slices.ContainsFunc(d.References, isLost) {
			c.remembered[id] = d
		}
	}
	return lost
}
