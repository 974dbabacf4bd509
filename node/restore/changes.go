package restore

import (
	"maps"
	"slices"
)

// Changed is a setting that the restore has changed. Topic is empty for a default of the brokers. A value is nil if the
// setting is not set, or the backup does not have it.
type Changed struct {
	Topic string  `json:"topic,omitempty"`
	Name  string  `json:"name"`
	Old   *string `json:"old"`
	New   *string `json:"new"`
}

// noteChanges reports how a topic's settings differ from the old cluster's, whichever step has changed them.
func (c *cluster) noteChanges(t *topic) {
	all := maps.Clone(t.settings)
	maps.Copy(all, t.former)
	delete(all, generationSetting) // the controller maintains it
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c.noteChange(t.name, name, lookUp(t.former, name), lookUp(t.settings, name))
	}
}

func (c *cluster) noteChange(topic, name string, old, next *string) {
	if (old == nil) != (next == nil) || (old != nil && *old != *next) {
		c.report.Changed = append(c.report.Changed, Changed{topic, name, old, next})
	}
}

func lookUp(settings map[string]string, name string) *string {
	if value, set := settings[name]; set {
		return &value
	}
	return nil
}
