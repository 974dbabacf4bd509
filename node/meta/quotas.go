package meta

import (
	"iter"
	"slices"
)

// Quotas holds the client quotas of an image. It never changes, so equal pointers mean equal quotas. A nil
// *Quotas is a valid, empty set.
type Quotas struct {
	records sorted[string, *ClientQuotaRecord]
}

// Quotas returns the client quotas, or nil if there are none.
func (i *Image) Quotas() *Quotas { return i.quotaView }

// Get returns the value of the named quota for exactly the given entity. It does not fall back to default
// entities.
func (q *Quotas) Get(name string, entity ...QuotaEntity) (value float64, ok bool) {
	if q == nil {
		return 0, false
	}
	r, ok := lookup(&q.records, QuotaKey(name, entity))
	if !ok {
		return 0, false
	}
	return r.Value, true
}

// All visits one record per entity and quota name.
func (q *Quotas) All() iter.Seq[*ClientQuotaRecord] {
	if q == nil {
		q = new(Quotas)
	}
	return values(&q.records)
}

// Named visits the records of one quota name. They are adjacent, because a key begins with the name.
func (q *Quotas) Named(name string) iter.Seq[*ClientQuotaRecord] {
	return func(yield func(*ClientQuotaRecord) bool) {
		if q == nil {
			return
		}
		chunk, at, _ := locate(&q.records, QuotaKey(name, nil))
		for _, c := range q.records.chunks[chunk:] {
			for _, e := range c.entries[at:] {
				if e.value.QuotaName != name || !yield(e.value) {
					return
				}
			}
			at = 0
		}
	}
}

// QuotaKey returns a map key for the named quota of an entity. The key does not depend on the order of the
// entity's parts, such as user and client ID.
func QuotaKey(name string, entity []QuotaEntity) string {
	c := codec{}
	c.string(&name)
	entity = slices.Clone(entity)
	slices.SortFunc(entity, func(x, y QuotaEntity) int { return compareStrings(x.Type, y.Type) })
	for _, e := range entity {
		c.string(&e.Type)
		c.nullableString(&e.Name)
	}
	return string(c.buf)
}

func (b *builder) quota(r *ClientQuotaRecord) {
	if key := QuotaKey(r.QuotaName, r.Entity); r.Remove {
		deleteKey(b.edit, &b.quotas, key)
	} else {
		setKey(b.edit, &b.quotas, key, r)
	}
	b.quotaView = nil
	if b.quotas.size > 0 {
		b.quotaView = &Quotas{b.quotas}
	}
}
