package catalog

// A request finds a version in steps, from its exact text to an equivalent one. Each step looks at all versions of the subject,
// newest first, before the next begins. In every step, data that was written with the request's text decodes with the version's.
//
// A registration must find as much as a look-up where a producer can be the sender. Most producers register their schema at each
// start. If one of version 1 did not find it after version 2 has come, it would be refused, or its old schema would become the last.

import (
	"slices"

	"seedlog/cmd/internal/registry/schema"
)

// reach says how far a version's text may be from the request's.
type reach int

const (
	// reachSame finds a version that a new one would only repeat.
	reachSame reach = iota
	// reachAny finds every spelling that decodes alike, such as one with another order, or one whose default Confluent's normalizing has dropped.
	reachAny
)

// search finds the version that has a candidate's schema.
type search struct {
	catalog *Catalog
	*candidate
	reach reach
	// contracts are those that the version may have, the preferred one first.
	contracts []contract
	// completed returns the request's contract with the missing parts of a version. If it is set, the search tries it last,
	// because a serializer does not know the metadata and the rules that a tool has registered.
	completed func(*stored) contract
	// ignoresEntries lets the indexes of nested messages differ by the entry types of maps.
	ignoresEntries bool
	// acceptsCopies lets the references name other subjects or versions, if those have the same files. It needs ignoresEntries.
	acceptsCopies bool
}

func (c *Catalog) newSearch(n *candidate, r reach) search {
	inherited := n.inherited
	if _, asked := n.contract.property(versionProperty); !asked {
		inherited = inherited.unnumbered()
	}
	return search{
		catalog:   c,
		candidate: n,
		reach:     r,
		contracts: slices.CompactFunc([]contract{n.contract, inherited}, contract.equal),
		completed: func(v *stored) contract { return n.contract.or(v.contract) },
	}
}

// among returns nil if none of the versions matches.
func (s search) among(versions []*stored) *stored {
	var wanted []func(*stored) contract
	for _, c := range s.contracts {
		wanted = append(wanted, func(v *stored) contract {
			if v.legacy() {
				return c.or(v.contract)
			}
			return c
		})
	}

	found := s.first(versions, wanted...)
	if found == nil && s.completed != nil {
		found = s.first(versions, s.completed)
	}
	return found
}

func (s search) first(versions []*stored, contracts ...func(*stored) contract) *stored {
	for _, step := range []func(*stored) bool{s.hasOwnText, s.hasText, s.printsAlike, s.isEquivalent, s.isSpellingInOrder, s.isOtherSpelling} {
		for _, wanted := range contracts {
			for _, v := range slices.Backward(versions) {
				if v.Type == s.Type && step(v) && wanted(v).describes(v) {
					return v
				}
			}
		}
	}
	return nil
}

// amongTwins also finds a Protobuf version that differs from the request only in the indexes of nested messages. That is
// how a .proto file differs from its generated class if a nested message follows a map.
func (s search) amongTwins(versions []*stored) *stored {
	if s.Type != schema.Protobuf {
		return nil
	}
	s.ignoresEntries = true
	return s.among(versions)
}

// in searches the versions of a subject as far as its config allows.
func (s search) in(subject string, versions []*stored) *stored {
	found := s.among(versions)
	// A producer writes the message indexes of its own text. In a twin, those of a nested message can name another
	// message, and consumers would read the wrong type. Only the config can say that no record has a nested type.
	if found == nil && s.catalog.EffectiveConfig(subject).ignoresNestedIndexes() {
		found = s.amongTwins(versions)
	}
	return found
}

func (s search) hasOwnText(v *stored) bool { return v.sameSource(&s.own) }
func (s search) hasText(v *stored) bool    { return v.sameSource(&s.Definition) }

// referencesFit also holds for a request without references, because a generated class has the referenced types in its text.
func (s search) referencesFit(v *stored) bool {
	return len(s.References) == 0 || slices.Equal(v.References, s.References)
}

// printsAlike never normalizes the version, because that can change its message indexes.
func (s search) printsAlike(v *stored) bool {
	if s.lossy && s.reach == reachSame {
		return false // the request may differ from the version in just what the print has lost
	}
	return s.referencesFit(v) && s.catalog.identify(v).printed == s.printed
}

func (s search) isEquivalent(v *stored) bool {
	return v.SchemaType() == schema.Avro && s.referencesFit(v) && s.catalog.identify(v).looseKey == s.key()
}

// isSpellingInOrder finds a .proto file by its generated class, which has full type names but the same order of declarations.
func (s search) isSpellingInOrder(v *stored) bool {
	return s.isSpelling(v) && s.catalog.identify(v).orderKey == s.orderKey()
}

// isOtherSpelling ignores the order. With reachSame, another order is another schema, unless the request or the version was sorted.
func (s search) isOtherSpelling(v *stored) bool {
	if !s.isSpelling(v) {
		return false
	}
	return s.reach == reachAny || s.normalize || v.legacy() || s.catalog.identify(v).rewritten
}

// isSpelling goes beyond Confluent's registry, which compares only the printed texts of Protobuf and JSON schemas.
func (s search) isSpelling(v *stored) bool {
	if s.acceptsCopies {
		return s.catalog.identify(v).topLevelKey == s.topLevelKey() && s.catalog.sameImports(v.References, s.given.References)
	}

	missing := func(r Reference) bool { return !slices.Contains(v.References, r) }
	if len(v.References) != len(s.given.References) || slices.ContainsFunc(s.given.References, missing) {
		return false
	}

	id := s.catalog.identify(v)
	sortsReferences := s.normalize && v.SchemaType() == schema.Avro && !slices.Equal(v.References, s.References)
	if sortsReferences && s.reach == reachSame && !v.legacy() && !id.rewritten {
		return false // as in Confluent's registry, the sorted list is a new version
	}
	if s.ignoresEntries {
		return id.topLevelKey == s.topLevelKey()
	}
	return id.looseKey == s.looseKey()
}

// reprinted finds a descriptor with a group by Java's text, as a sink connector does to learn a record's version. That text has a
// message in place of the group, so a producer must not get an ID this way. Unlike sinks, producers do not ask for deleted versions.
func (s search) reprinted(versions []*stored) *stored {
	for _, v := range slices.Backward(versions) {
		if s.referencesFit(v) && s.catalog.identify(v).printedByJava == s.printed && s.contract.describes(v) {
			return v
		}
	}
	return nil
}

// LookUp returns the version of a subject that has a schema.
func (c *Catalog) LookUp(subject string, d Definition, normalize, withDeleted bool) (Version, error) {
	versions := visible(c.subjects[subject], withDeleted)
	if len(versions) == 0 {
		return Version{}, subjectNotFound(subject)
	}
	n, err := c.newCandidate(subject, d, normalize)
	if err != nil {
		return Version{}, err
	}

	s := c.newSearch(n, reachAny)
	if v := s.in(subject, versions); v != nil {
		return v.Version, nil
	}
	if withDeleted {
		if v := s.reprinted(versions); v != nil {
			return v.Version, nil
		}
	}

	if twin := s.amongTwins(versions); twin != nil {
		return Version{}, Errorf(SchemaNotFound, "Schema not found. Version %d has the same messages, but a nested message after a map or a group "+
			"has other indexes in it, so records of that type would be misread. If all record types are top-level messages, "+
			`set {"topLevelMessagesOnly":true} with PUT /config/%s or PUT /config. Otherwise register the producer's own schema.`, twin.Number, subject)
	}
	return Version{}, errNoSuchSchema
}

// registrationSearch returns the search of a registration without an ID.
func (c *Catalog) registrationSearch(subject string, n *candidate, r reach) search {
	s := c.newSearch(n, r)
	if c.EffectiveConfig(subject).changesContracts() { // a version without the defaults and overrides will not do
		s.contracts = s.contracts[len(s.contracts)-1:]
		s.completed = func(v *stored) contract { return c.inherit(subject, n.contract, v) }
	}
	if n.onlyContract {
		s.completed = nil // the request is about the last version
	}
	return s
}

// registered returns the version that a registration returns instead of making a new one, or nil.
func (c *Catalog) registered(subject string, n *candidate, r Registration) *stored {
	versions := visible(c.subjects[subject], false)
	last := newest(versions, false)
	if r.Version == Latest && last != nil {
		versions = []*stored{last}
	}
	versions = slices.DeleteFunc(versions, func(v *stored) bool { return r.ID > 0 && v.ID != r.ID })
	versions = slices.DeleteFunc(versions, func(v *stored) bool { return r.Version > 0 && v.Number != r.Version })
	if r.ID > 0 {
		return c.newSearch(n, reachAny).among(versions)
	}

	if same := c.registrationSearch(subject, n, reachSame).in(subject, versions); same != nil {
		return same
	}

	// Another spelling may follow the last version. After an earlier version, it would hide those in between.
	if near := c.registrationSearch(subject, n, reachAny).in(subject, versions); near != last || r.Version > 0 {
		return near
	}
	return nil
}

// nearlyRegistered returns a version that serves a registration which cannot make a new one, or nil.
func (c *Catalog) nearlyRegistered(subject string, n *candidate) *stored {
	return c.registrationSearch(subject, n, reachAny).in(subject, visible(c.subjects[subject], false))
}

// earlierTwin returns a version before the last one that has the candidate's .proto file, or nil. The two may differ in the
// indexes of nested messages, and in the subjects of their imports, because a serializer registers its own copy of each import.
func (c *Catalog) earlierTwin(subject string, n *candidate) *stored {
	versions := visible(c.subjects[subject], false)
	s := c.registrationSearch(subject, n, reachAny)
	s.acceptsCopies = true

	if twin := s.amongTwins(versions); twin != newest(versions, false) {
		return twin
	}
	return nil
}
