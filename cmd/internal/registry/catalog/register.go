package catalog

import (
	"cmp"
	"crypto/md5"
	"math"
	"slices"
	"strings"
)

// Registration is a request to register a schema. Only an import has a positive ID. A positive Version must be the
// next number, except in an import. Latest asks for a new version unless the last one has the schema.
type Registration struct {
	Definition
	ID      int `json:"id"`
	Version int `json:"version"`
}

// Register returns the version of a subject that has the schema, and the records that create it if it is new.
func (c *Catalog) Register(subject string, r Registration, normalize bool) (Version, []Record, error) {
	r.ID = max(r.ID, 0)
	last := newest(c.subjects[subject], false)
	onlyContract := last != nil && strings.TrimSpace(r.Text) == "" && r.ID == 0
	if onlyContract {
		r.Type = last.Type
		r.Text = last.Text
		r.References = last.References
	}
	n, err := c.newCandidate(subject, r.Definition, normalize)
	if err != nil {
		return Version{}, nil, err
	}
	n.onlyContract = onlyContract

	if known := c.registered(subject, n, r); known != nil {
		return known.Version, nil, nil
	}

	v, records, err := c.create(subject, n, r)
	if err != nil && r.ID == 0 && r.Version <= 0 && !onlyContract {
		// A producer needs only an ID that decodes its records, so it is not refused while the subject has one.
		if near := c.nearlyRegistered(subject, n); near != nil {
			return near.Version, nil, nil
		}
	}
	return v, records, err
}

// create returns a new version and its records.
func (c *Catalog) create(subject string, n *candidate, r Registration) (v Version, records []Record, err error) {
	if err := c.checkWritable(subject); err != nil {
		return Version{}, nil, err
	}

	imports := c.EffectiveMode(subject) == Import
	v = Version{Subject: subject, Number: 1, NewerThan: c.newerThan(r), Definition: n.Definition}
	if last := newest(c.subjects[subject], true); last != nil {
		v.Number = last.Number + 1
	}

	var twin *stored
	if imports {
		err = c.completeImport(&v, n, r)
	} else {
		if r.Version == 0 && !n.onlyContract {
			twin = c.earlierTwin(subject, n)
		}
		err = c.completeNew(&v, n, r, twin)
	}
	if err == nil {
		err = c.setGUID(&v, r.ID > 0)
	}
	if err != nil {
		return Version{}, nil, err
	}

	created := []Version{v}
	if twin != nil || (imports && c.hidesLatest(&v)) {
		// A lost schema and the producer of an earlier version need an ID, but their schema must not become the last one.
		// So the last version follows it again, with the ID that it has.
		again := newest(c.subjects[subject], false).Version
		again.Number = max(v.Number, newest(c.subjects[subject], true).Number) + 1
		again.NewerThan = max(again.NewerThan, v.NewerThan)
		created = append(created, again)
	}
	for _, version := range created {
		if version.ID > math.MaxInt32 || version.Number > math.MaxInt32 {
			return Version{}, nil, Errorf(NotPermitted, "An ID or a version cannot exceed %d.", math.MaxInt32)
		}
		records = append(records, version.record())
	}
	return v, records, nil
}

// setGUID gives a new version the GUID of Confluent's registry, unless another schema has it. That GUID does not cover the
// type, and a text can be valid both as Avro and as JSON Schema.
func (c *Catalog) setGUID(v *Version, imported bool) error {
	usual := v.GUID()
	if !imported {
		usual = c.newGUID(&v.Definition)
	}
	if same := newest(c.byID[v.ID], true); same != nil {
		usual = same.guid // an ID has one GUID
	}

	for _, guid := range []GUID{usual, md5.Sum(append(usual[:], v.SchemaType()...))} {
		if other := newest(c.byGUID[guid], true); imported || other == nil || other.sameSource(&v.Definition) {
			v.MD5 = guid[:]
			return nil
		}
	}
	return Errorf(InvalidSchema, "The schema would have the GUID of another schema. Change its text or its metadata.")
}

// completeNew checks a new version, and chooses its ID. If the version repeats a twin, it takes that one's contract, and
// is not compared with the later versions.
func (c *Catalog) completeNew(v *Version, n *candidate, r Registration, twin *stored) error {
	if r.ID != 0 {
		return Errorf(NotPermitted, "Subject %s is not in import mode, so the registry chooses the ID.", v.Subject)
	}
	if r.Version > 0 && r.Version != v.Number {
		return Errorf(InvalidSchema, "The next version of the subject %q is %d, not %d.", v.Subject, v.Number, r.Version)
	}

	inherited := n.inherited
	others := visible(c.subjects[v.Subject], false)
	if twin != nil {
		inherited = c.inherit(v.Subject, n.contract, twin)
		others = nil
	}
	if _, numbered := inherited.property(versionProperty); numbered || r.Version != 0 {
		inherited = inherited.numbered(v.Number)
	}
	v.Metadata, v.RuleSet = inherited.encode()

	if err := c.checkValid(v.Subject, n); err != nil {
		return err
	}
	if problems := c.problems(v.Subject, n, others); len(problems) > 0 {
		return Errorf(Incompatible, "Schema being registered is incompatible with an earlier schema for subject %q, whose compatibility is %s: %s",
			v.Subject, c.EffectiveConfig(v.Subject).Level, strings.Join(problems, "; "))
	}
	v.ID = c.highestID + 1
	for _, other := range slices.Backward(slices.Concat(c.byGUID[v.hash()], c.byGUID[c.newGUID(&v.Definition)])) {
		if other.sameSource(&v.Definition) && other.contract.equal(inherited) {
			v.ID = other.ID
			v.Definition = other.Definition
			break
		}
	}
	return nil
}

// sameSource compares all but the contracts. Equal GUIDs do not imply that, because a GUID does not cover the type.
func (d *Definition) sameSource(other *Definition) bool {
	return d.Type == other.Type && d.Text == other.Text && slices.Equal(d.References, other.References)
}

// completeImport takes the given ID and version, unless one of them has another meaning.
func (c *Catalog) completeImport(v *Version, n *candidate, r Registration) error {
	if r.ID == 0 {
		return Errorf(NotPermitted, "Subject %s is in import mode, so a schema needs an id.", v.Subject)
	}
	v.ID = r.ID
	v.Number = cmp.Or(max(r.Version, 0), v.Number)
	v.Metadata, v.RuleSet = n.contract.encode()
	if other := newest(c.byID[v.ID], true); other != nil {
		s := search{catalog: c, candidate: n, reach: reachAny, contracts: []contract{n.contract.or(other.contract)}}
		if s.among([]*stored{other}) == nil {
			return Errorf(NotPermitted, "The ID %d belongs to another schema, version %d of the subject %q.", v.ID, other.Number, other.Subject)
		}
		v.Definition = other.Definition
		v.MD5 = other.MD5
	}
	if other := c.find(v.Subject, v.Number); other != nil && other.ID != v.ID {
		return Errorf(NotPermitted, "Version %d of the subject %q exists, and has the ID %d.", v.Number, v.Subject, other.ID)
	}
	return n.storeErr
}
