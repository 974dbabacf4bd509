package catalog

import "slices"

// DeleteVersion deletes a version, and returns its number. A permanent deletion must follow a soft one.
func (c *Catalog) DeleteVersion(subject string, number int, permanent bool) (int, []Record, error) {
	v, err := c.version(subject, number, permanent || number != Latest)
	switch {
	case err != nil:
		return 0, nil, err
	case v.Deleted && !permanent:
		return 0, nil, Errorf(VersionSoftDeleted, "Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently", subject, v.Number)
	case !v.Deleted && permanent:
		return 0, nil, Errorf(VersionNotSoftDeleted, "Subject '%s' Version %d was not deleted first before being permanently deleted", subject, v.Number)
	}
	if err := c.checkDeletable([]*stored{v}, permanent); err != nil {
		return 0, nil, err
	}
	if !permanent {
		deleted := v.Version
		deleted.Deleted = true
		return v.Number, []Record{deleted.record()}, nil
	}
	records := c.tombstones(key{keySchema, subject, v.Number})
	if len(c.subjects[subject]) == 1 {
		records = append(records, c.settingsTombstones(subject)...)
	}
	return v.Number, records, nil
}

// DeleteSubject deletes all versions of a subject, and returns their numbers. A permanent deletion must follow a soft one.
func (c *Catalog) DeleteSubject(subject string, permanent bool) (numbers []int, records []Record, err error) {
	all := c.subjects[subject]
	live := visible(c.subjects[subject], false)
	switch {
	case len(all) == 0:
		return nil, nil, subjectNotFound(subject)
	case len(live) == 0 && !permanent:
		return nil, nil, Errorf(SubjectSoftDeleted, "Subject '%s' was soft deleted. Set permanent=true to delete permanently", subject)
	case len(live) > 0 && permanent:
		return nil, nil, Errorf(SubjectNotSoftDeleted, "Subject '%s' was not deleted first before being permanently deleted", subject)
	}
	doomed := visible(all, permanent)
	if err := c.checkDeletable(doomed, permanent); err != nil {
		return nil, nil, err
	}
	for _, v := range doomed {
		numbers = append(numbers, v.Number)
		if permanent {
			records = append(records, c.tombstones(key{keySchema, subject, v.Number})...)
		}
	}
	if !permanent {
		// Compaction keeps only the last of these records, so it must also cover the versions that earlier ones have deleted.
		upTo := deleteSubjectValue{subject, all[len(all)-1].Number}
		return numbers, []Record{{key{Type: keyDeleteSubject, Subject: subject}.bytes(), encode(upTo)}}, nil
	}
	return numbers, append(records, c.settingsTombstones(subject)...), nil
}

// checkDeletable refuses to delete versions of one subject that another version needs. A soft-deleted schema still
// decodes old records, so its references cannot be deleted permanently.
func (c *Catalog) checkDeletable(doomed []*stored, permanent bool) error {
	if err := c.checkWritable(doomed[0].Subject); err != nil {
		return err
	}
	for _, v := range doomed {
		for _, referrer := range visible(c.referrers[versionKey{v.Subject, v.Number}], permanent) {
			if referrer.Subject != v.Subject || !slices.Contains(doomed, referrer) {
				return Errorf(ReferenceExists, "One or more references exist to version %d of the subject %q, such as from version %d of the subject %q.",
					v.Number, v.Subject, referrer.Number, referrer.Subject)
			}
		}
	}
	return nil
}

// settingsTombstones removes a subject's config and mode, which end with the permanent deletion of its last version.
func (c *Catalog) settingsTombstones(subject string) (records []Record) {
	if _, set := c.configs[subject]; set {
		records = c.tombstones(key{Type: keyConfig, Subject: subject})
	}
	if _, set := c.modes[subject]; set {
		records = append(records, c.tombstones(key{Type: keyMode, Subject: subject})...)
	}
	return records
}
