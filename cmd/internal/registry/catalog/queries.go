package catalog

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Latest stands for the number of a subject's last version.
const Latest = -1

// SubjectMaxBytes limits the name of a subject. It is above the longest topic name with the longest name of a type.
const SubjectMaxBytes = 2048

// ParseSubject checks the name of a subject in a request, and removes the prefix of the default context.
func ParseSubject(name string) (string, error) {
	name = strings.TrimPrefix(name, contextPrefix+":")
	switch {
	case strings.HasPrefix(name, contextPrefix):
		return "", Errorf(InvalidSubject, "The subject '%.200s' names a context, and contexts are not supported.", name)
	case name == "" || len(name) > SubjectMaxBytes:
		return "", Errorf(InvalidSubject, "A subject has 1 to %d bytes.", SubjectMaxBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return "", Errorf(InvalidSubject, "The specified subject %q is not valid: it has control characters or is not UTF-8.", name)
	}
	return name, nil
}

// Subjects returns the sorted subjects with a prefix that have a visible version.
func (c *Catalog) Subjects(prefix string, withDeleted bool) []string {
	names := []string{}
	for name, versions := range c.subjects {
		if strings.HasPrefix(name, prefix) && newest(versions, withDeleted) != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Versions returns the visible versions of a subject, in order.
func (c *Catalog) Versions(subject string, withDeleted bool) ([]Version, error) {
	versions := visible(c.subjects[subject], withDeleted)
	if len(versions) == 0 {
		return nil, subjectNotFound(subject)
	}
	return copies(versions), nil
}

func copies(versions []*stored) []Version {
	out := make([]Version, len(versions))
	for i, v := range versions {
		out[i] = v.Version
	}
	return out
}

// Version returns one version of a subject. The number may be Latest.
func (c *Catalog) Version(subject string, number int, withDeleted bool) (Version, error) {
	v, err := c.version(subject, number, withDeleted)
	if err != nil {
		return Version{}, err
	}
	return v.Version, nil
}

func (c *Catalog) version(subject string, number int, withDeleted bool) (*stored, error) {
	v := newest(c.subjects[subject], withDeleted)
	if v == nil {
		return nil, subjectNotFound(subject)
	}
	if number != Latest {
		v = c.find(subject, number)
	}
	if v == nil || (v.Deleted && !withDeleted) {
		return nil, versionNotFound(number)
	}
	return v, nil
}

// Schema returns what an ID stands for. Old records need it, so a soft deletion does not hide it.
func (c *Catalog) Schema(id int) (Definition, error) {
	if d, lost := c.remembered[id]; lost {
		return d, nil
	}
	v := newest(c.byID[id], true)
	if v == nil {
		return Definition{}, Errorf(SchemaNotFound, "Schema %d not found", id)
	}
	return v.Definition, nil
}

// VersionWithID returns a version that has an ID, if possible of the given subject. A schema that a recovery has lost has no subject.
func (c *Catalog) VersionWithID(id int, subject string) (Version, error) {
	for _, v := range slices.Backward(c.subjects[subject]) {
		if v.ID == id {
			return v.Version, nil
		}
	}
	if v := newest(c.byID[id], true); v != nil {
		return v.Version, nil
	}
	d, err := c.Schema(id)
	return Version{ID: id, Definition: d}, err
}

// LatestWith returns the last visible version whose metadata has all the properties.
func (c *Catalog) LatestWith(subject string, properties map[string]string, withDeleted bool) (Version, error) {
	versions := visible(c.subjects[subject], withDeleted)
	if len(versions) == 0 {
		return Version{}, subjectNotFound(subject)
	}
	for _, v := range slices.Backward(versions) {
		fits := v.contract.metadata != nil
		for name, want := range properties {
			value, found := v.contract.property(name)
			fits = fits && found && value == want
		}
		if fits {
			return v.Version, nil
		}
	}
	return Version{}, errNoSuchSchema
}

// HighestID returns the highest ID that was ever registered or skipped.
func (c *Catalog) HighestID() int { return c.highestID }

// VersionsOf returns the visible versions that have an ID, in the order of their subjects.
func (c *Catalog) VersionsOf(id int, withDeleted bool) ([]Version, error) {
	if _, err := c.Schema(id); err != nil {
		return nil, err
	}
	versions := copies(visible(c.byID[id], withDeleted))
	slices.SortFunc(versions, func(a, b Version) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
	})
	return versions, nil
}

// ReferencedBy returns the sorted IDs of the schemas that refer to a version, and are not soft-deleted.
func (c *Catalog) ReferencedBy(subject string, number int) ([]int, error) {
	v, err := c.version(subject, number, number != Latest)
	if err != nil {
		return nil, err
	}
	ids := []int{}
	for _, referrer := range visible(c.referrers[versionKey{subject, v.Number}], false) {
		ids = append(ids, referrer.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}
