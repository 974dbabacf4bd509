package catalog

import (
	"cmp"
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
	if last := newest(c.subjects[subject], false); last != nil && strings.TrimSpace(r.Text) == "" && r.ID == 0 {
		r.Type, r.Text, r.References = last.Type, last.Text, last.References // only the metadata or the rules change
	}
	n, err := c.newCandidate(subject, r.Definition, normalize)
	if err != nil {
		return Version{}, nil, err
	}
	if known := c.registered(subject, n, r); known != nil {
		return known.Version, nil, nil
	}
	if err := c.checkWritable(subject); err != nil {
		return Version{}, nil, err
	}
	v := Version{Subject: subject, Number: 1, Definition: n.Definition}
	if last := newest(c.subjects[subject], true); last != nil {
		v.Number = last.Number + 1
	}
	if c.EffectiveMode(subject) == Import {
		err = c.completeImport(&v, n, r)
	} else {
		err = c.completeNew(&v, n, r)
	}
	switch {
	case err != nil:
		return Version{}, nil, err
	case v.ID > math.MaxInt32 || v.Number > math.MaxInt32:
		return Version{}, nil, Errorf(NotPermitted, "An ID or a version cannot exceed %d.", math.MaxInt32)
	}
	guid := v.GUID()
	v.MD5 = guid[:]
	if other := newest(c.byGUID[guid], true); other != nil && r.ID == 0 && !other.sameSource(&v.Definition) {
		return Version{}, nil, Errorf(InvalidSchema,
			"The schema would have the GUID of the %s schema %d. Change its text or its metadata.", other.SchemaType(), other.ID)
	}
	return v, []Record{v.record()}, nil
}

// completeNew checks a new version, and chooses its ID.
func (c *Catalog) completeNew(v *Version, n *candidate, r Registration) error {
	if r.ID != 0 {
		return Errorf(NotPermitted, "Subject %s is not in import mode, so the registry chooses the ID.", v.Subject)
	}
	if r.Version > 0 && r.Version != v.Number {
		return Errorf(InvalidSchema, "The next version of the subject %q is %d, not %d.", v.Subject, v.Number, r.Version)
	}
	if _, numbered := n.inherited.property(versionProperty); numbered || r.Version != 0 {
		n.inherited = n.inherited.numbered(v.Number)
	}
	v.Metadata, v.RuleSet = n.inherited.encode()
	if err := c.checkValid(v.Subject, n); err != nil {
		return err
	}
	if problems := c.problems(v.Subject, n, visible(c.subjects[v.Subject], false)); len(problems) > 0 {
		return Errorf(Incompatible, "Schema being registered is incompatible with an earlier schema for subject %q, whose compatibility is %s: %s",
			v.Subject, c.EffectiveConfig(v.Subject).Level, strings.Join(problems, "; "))
	}
	v.ID = c.highestID + 1
	for _, other := range slices.Backward(c.byGUID[v.hash()]) {
		if other.sameSource(&v.Definition) && other.contract.equal(n.inherited) {
			v.ID, v.Definition = other.ID, other.Definition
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
	v.ID, v.Number = r.ID, cmp.Or(max(r.Version, 0), v.Number)
	v.Metadata, v.RuleSet = n.contract.encode()
	if other := newest(c.byID[v.ID], true); other != nil {
		s := search{catalog: c, candidate: n, contracts: []contract{n.contract.or(other.contract)}}
		if s.among([]*stored{other}) == nil {
			return Errorf(NotPermitted, "The ID %d belongs to another schema, version %d of the subject %q.", v.ID, other.Number, other.Subject)
		}
		v.Definition, v.MD5 = other.Definition, other.MD5
	}
	if other := c.find(v.Subject, v.Number); other != nil && other.ID != v.ID {
		return Errorf(NotPermitted, "Version %d of the subject %q exists, and has the ID %d.", v.Number, v.Subject, other.ID)
	}
	return n.storeErr
}
