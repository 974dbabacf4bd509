package meta

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"sort"
	"strings"
)

// ACLs holds the ACLs of an image, ordered by resource type, pattern type, resource name and principal. It
// never changes, so equal pointers mean equal ACLs. A nil *ACLs is a valid, empty set.
type ACLs struct {
	index sorted[*AccessControlEntryRecord, struct{}]
}

// ACLs returns the ACLs, or nil if there are none.
func (i *Image) ACLs() *ACLs { return i.aclIndex }

// CheckNoACLs returns an error if there are ACLs, which a node without an authorizer would ignore.
func (i *Image) CheckNoACLs() error {
	if i.acls.size == 0 {
		return nil
	}
	return fmt.Errorf("the metadata contains ACLs (%d), which this node would not enforce: set authorizer.class.name", i.acls.size)
}

// From visits the ACLs in order, beginning with the first that is not less than start.
func (a *ACLs) From(start AccessControlEntryRecord) iter.Seq[*AccessControlEntryRecord] {
	return func(yield func(*AccessControlEntryRecord) bool) {
		if a == nil {
			return
		}
		chunk, at := a.search(&start)
		for _, c := range a.index.chunks[chunk:] {
			for _, e := range c.entries[at:] {
				if !yield(e.key) {
					return
				}
			}
			at = 0
		}
	}
}

// search returns the position of the first ACL that is not less than start. Unlike locate, it does not move start
// to the heap.
func (a *ACLs) search(start *AccessControlEntryRecord) (chunk, at int) {
	chunks := a.index.chunks
	chunk = sort.Search(len(chunks), func(i int) bool { return compareACLs(chunks[i].entries[len(chunks[i].entries)-1].key, start) >= 0 })
	if chunk < len(chunks) {
		found := chunks[chunk].entries
		at = sort.Search(len(found), func(i int) bool { return compareACLs(found[i].key, start) >= 0 })
	}
	return chunk, at
}

// Contains reports whether an ACL equals r in everything but its id.
func (a *ACLs) Contains(r AccessControlEntryRecord) bool {
	r.ID = UUID{}
	for found := range a.From(r) {
		r.ID = found.ID
		return r == *found
	}
	return false
}

func compareACLs(a, b *AccessControlEntryRecord) int {
	if c := cmp.Or(cmp.Compare(a.ResourceType, b.ResourceType), cmp.Compare(a.PatternType, b.PatternType)); c != 0 {
		return c
	}
	if c := strings.Compare(a.ResourceName, b.ResourceName); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.PermissionType, b.PermissionType), bytes.Compare(a.ID[:], b.ID[:]))
}

// ownACLIndex gives the new image an index of its own, because the old image shares the pointer.
func (b *builder) ownACLIndex() {
	switch b.aclIndex {
	case nil:
		b.aclIndex = &ACLs{newSorted[*AccessControlEntryRecord, struct{}](compareACLs)}
	case b.delta.From.aclIndex:
		b.aclIndex = &ACLs{b.aclIndex.index}
	}
}

func (b *builder) addACL(r *AccessControlEntryRecord) {
	b.removeACL(r.ID)
	b.ownACLIndex()
	setKey(b.edit, &b.acls, r.ID, r)
	setKey(b.edit, &b.aclIndex.index, r, struct{}{})
}

func (b *builder) removeACL(id UUID) {
	if r, ok := lookup(&b.acls, id); ok {
		b.ownACLIndex()
		deleteKey(b.edit, &b.acls, id)
		deleteKey(b.edit, &b.aclIndex.index, r)
	}
	if b.acls.size == 0 {
		b.aclIndex = nil
	}
}
