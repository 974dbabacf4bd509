package catalog

// In this file, the subject "" stands for the whole registry.

import (
	"cmp"
	"slices"
)

// Mode says which changes a subject allows.
type Mode string

// The modes.
const (
	ReadWrite Mode = "READWRITE"
	ReadOnly  Mode = "READONLY"
	// ReadOnlyOverride, as the mode of the registry, also applies to the subjects that have their own.
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	// Import takes the IDs and versions from the requests, and does not check compatibility.
	Import Mode = "IMPORT"
)

// EffectiveMode returns the mode that applies to a subject.
func (c *Catalog) EffectiveMode(subject string) Mode {
	if c.modes[""] == ReadOnlyOverride {
		return ReadOnlyOverride
	}
	return cmp.Or(c.modes[subject], c.modes[""], ReadWrite)
}

// Mode is like EffectiveMode, but fails for a subject without a mode of its own.
func (c *Catalog) Mode(subject string) (Mode, error) {
	if _, set := c.modes[subject]; !set && subject != "" {
		return "", Errorf(ModeNotFound, "Subject '%s' does not have subject-level mode configured", subject)
	}
	return c.EffectiveMode(subject), nil
}

// SetMode sets a mode. An import into existing subjects needs `force`, because their IDs may collide.
func (c *Catalog) SetMode(subject string, mode Mode, force bool) ([]Record, error) {
	if modes := []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}; !slices.Contains(modes, mode) {
		return nil, Errorf(InvalidMode, "Invalid mode. Valid values are %v", modes)
	}
	inUse := newest(c.subjects[subject], false) != nil || (subject == "" && len(c.Subjects("", false)) > 0)
	if mode == Import && c.EffectiveMode(subject) != Import && inUse && !force {
		return nil, Errorf(NotPermitted, "Cannot import since found existing subjects. Set force=true to import beside them.")
	}
	return []Record{{key{Type: keyMode, Subject: subject}.bytes(), encode(modeValue{mode})}}, nil
}

// DeleteMode removes a subject's mode, and returns it.
func (c *Catalog) DeleteMode(subject string) (Mode, []Record, error) {
	mode, set := c.modes[subject]
	if !set && subject != "" {
		return "", nil, subjectNotFound(subject)
	}
	return cmp.Or(mode, ReadWrite), c.tombstones(key{Type: keyMode, Subject: subject}), nil
}

// checkWritable also refuses a mode that only another registry knows.
func (c *Catalog) checkWritable(subject string) error {
	if mode := c.EffectiveMode(subject); mode != ReadWrite && mode != Import {
		return Errorf(NotPermitted, "Subject %s is in read-only mode (%s).", cmp.Or(subject, "*"), mode)
	}
	return nil
}
