package catalog

// A request finds a version in steps, from its exact text to an equivalent one. Each step looks at all versions of the subject,
// newest first, before the next begins. In every step, data that was written with the request's text decodes with the version's.

import (
	"crypto/sha256"
	"slices"

	"seedlog/cmd/internal/schema"
)

// identity is what matching needs of a parsed version.
type identity struct {
	// printed is the hash of the text that the registry would store today.
	printed [sha256.Size]byte
	// printedByJava is the hash of a Protobuf schema's JavaText.
	printedByJava      [sha256.Size]byte
	looseKey, orderKey string
	// rewritten is set for a text that may come from Karapace, which sorts JSON and has its own layout of Protobuf.
	rewritten bool
}

// looseKey is equal for all spellings of a schema.
func looseKey(t schema.Type, s schema.Schema) string {
	if t == schema.JSON { // its LookupKey depends on the order of names
		hash := sha256.Sum256([]byte(s.Text(true)))
		return string(hash[:])
	}
	return s.LookupKey()
}

// orderKey tells apart the spellings of a Protobuf schema whose declarations have another order.
func orderKey(s schema.Schema) string {
	if messages, ok := s.(schema.Indexed); ok {
		hash := sha256.Sum256([]byte(messages.Serialized()))
		return string(hash[:])
	}
	return ""
}

// identify returns an identity that matches nothing if the version cannot be parsed.
func (c *Catalog) identify(v *stored) *identity {
	if id := v.identity.Load(); id != nil {
		return id
	}
	parsed, err := c.Parse(&v.Definition, schema.Lenient)
	if err != nil {
		return &identity{}
	}
	printed := parsed.Text(false)
	id := &identity{printed: sha256.Sum256([]byte(printed)), looseKey: looseKey(v.Type, parsed), orderKey: orderKey(parsed)}
	if messages, ok := parsed.(schema.Indexed); ok {
		id.printedByJava = sha256.Sum256([]byte(messages.JavaText()))
	}
	if v.foreign && v.Type == schema.JSON {
		id.rewritten = printed == parsed.Text(true)
	} else if v.foreign {
		id.rewritten = v.Text != printed && v.Text != parsed.Text(true)
	}
	v.identity.Store(id)
	return id
}

// legacy reports whether Seedlog 0.6.0 has written the version. It printed schemas differently, and inherited no contracts.
func (v *stored) legacy() bool { return !v.foreign && v.MD5 == nil }

// search finds the version that has a candidate's schema.
type search struct {
	catalog *Catalog
	*candidate
	// contracts are those that the version may have, the preferred one first.
	contracts []contract
	// anySpelling is set for a look-up, because a generated class may spell its schema differently from the registered file.
	anySpelling bool
}

func (c *Catalog) newSearch(n *candidate) search {
	inherited := n.inherited
	if _, asked := n.contract.property(versionProperty); !asked {
		inherited = inherited.unnumbered()
	}
	return search{catalog: c, candidate: n, contracts: slices.CompactFunc([]contract{n.contract, inherited}, contract.equal)}
}

// among returns nil if none of the versions matches.
func (s search) among(versions []*stored) *stored {
	for _, step := range []func(*stored) bool{s.hasOwnText, s.hasText, s.printsAlike, s.isEquivalent, s.isSpellingInOrder, s.isOtherSpelling} {
		for _, wanted := range s.contracts {
			for _, v := range slices.Backward(versions) {
				describes := wanted.describes
				if v.legacy() {
					describes = wanted.or(v.contract).describes
				}
				if v.Type == s.Type && step(v) && describes(v) {
					return v
				}
			}
		}
	}
	return nil
}

func (s search) hasOwnText(v *stored) bool { return v.sameSource(&s.own) }
func (s search) hasText(v *stored) bool    { return v.sameSource(&s.Definition) }

// referencesFit also holds for a request without references, because a generated class has the referenced types in its text.
func (s search) referencesFit(v *stored) bool {
	return len(s.References) == 0 || slices.Equal(v.References, s.References)
}

// printsAlike never normalizes the version, because that can change its message indexes.
func (s search) printsAlike(v *stored) bool {
	return s.referencesFit(v) && s.catalog.identify(v).printed == s.textHash
}

func (s search) isEquivalent(v *stored) bool {
	return v.SchemaType() == schema.Avro && s.referencesFit(v) && s.catalog.identify(v).looseKey == s.key()
}

func (s search) isSpellingInOrder(v *stored) bool {
	return s.isOtherSpelling(v) && s.catalog.identify(v).orderKey == s.orderKey()
}

// isOtherSpelling goes beyond Confluent's registry. A registration needs it only for a version that was stored in another form.
func (s search) isOtherSpelling(v *stored) bool {
	missing := func(r Reference) bool { return !slices.Contains(v.References, r) }
	if len(v.References) != len(s.given.References) || slices.ContainsFunc(s.given.References, missing) {
		return false
	}
	id := s.catalog.identify(v)
	return (s.anySpelling || v.legacy() || id.rewritten) && id.looseKey == s.looseKey()
}

// reprinted finds a descriptor with a group by Java's text, as a sink connector does to learn a record's version. That text has a
// message in place of the group, so a producer must not get an ID this way. Unlike sinks, producers do not ask for deleted versions.
func (s search) reprinted(versions []*stored) *stored {
	for _, v := range slices.Backward(versions) {
		if s.referencesFit(v) && s.catalog.identify(v).printedByJava == s.textHash && s.contract.describes(v) {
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
	s := c.newSearch(n)
	s.anySpelling = true
	if v := s.among(versions); v != nil {
		return v.Version, nil
	}
	if withDeleted {
		if v := s.reprinted(versions); v != nil {
			return v.Version, nil
		}
	}
	return Version{}, errNoSuchSchema
}

// registered returns the version that a registration returns instead of making a new one, or nil.
func (c *Catalog) registered(subject string, n *candidate, r Registration) *stored {
	versions := visible(c.subjects[subject], false)
	if r.Version == Latest && len(versions) > 0 {
		versions = versions[len(versions)-1:]
	}
	versions = slices.DeleteFunc(versions, func(v *stored) bool { return r.ID > 0 && v.ID != r.ID })
	versions = slices.DeleteFunc(versions, func(v *stored) bool { return r.Version > 0 && v.Number != r.Version })
	s := c.newSearch(n)
	if r.ID <= 0 && c.EffectiveConfig(subject).changesContracts() { // a version without the defaults and overrides will not do
		s.contracts = s.contracts[len(s.contracts)-1:]
	}
	return s.among(versions)
}
