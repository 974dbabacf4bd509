package declared

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// merger joins YAML documents into one File. Several documents may declare the same thing, and each may add to it.
// They must not contradict each other, so that none overrides another.
type merger struct {
	file File
	// positions holds the index of each declaration in its list in file.
	positions map[declarationKey]int
	errs      []error
}

type declarationKey struct {
	kind, topic, name string
	entity            Entity
}

// merge returns the union of the documents, or their contradictions.
func merge(documents []*File) (*File, error) {
	m := merger{positions: map[declarationKey]int{}}
	for _, d := range documents {
		m.add(d)
	}
	if err := joinSome(m.errs); err != nil {
		return nil, err
	}
	for i, u := range m.file.Users {
		if u.Mechanisms == nil {
			m.file.Users[i].Mechanisms = AllMechanisms()
		}
	}
	return &m.file, nil
}

// firstOf returns the first declaration with the key. If there is none yet, it appends d to the list.
func firstOf[D any](m *merger, list *[]D, key declarationKey, d D) *D {
	if _, ok := m.positions[key]; !ok {
		m.positions[key] = len(*list)
		*list = append(*list, d)
	}
	return &(*list)[m.positions[key]]
}

// contradiction records an error. The error has no values, because they may be secrets.
func (m *merger) contradiction(here, first Place, format string, args ...any) {
	m.errs = append(m.errs, here.errorf("%s conflicts with an earlier declaration; the first is at %s", fmt.Sprintf(format, args...), first))
}

func (m *merger) add(d *File) {
	m.file.ACLs = append(m.file.ACLs, d.ACLs...)
	m.file.HasACLs = m.file.HasACLs || d.HasACLs
	m.addSettings(&m.file.Settings, "", d.Settings)
	for _, t := range d.Topics {
		m.addTopic(t)
	}
	for _, u := range d.Users {
		m.addUser(u)
	}
	for _, q := range d.Quotas {
		first := firstOf(m, &m.file.Quotas, declarationKey{kind: "quota", name: q.Name, entity: q.Entity}, q)
		if !reflect.DeepEqual(first.Value, q.Value) {
			m.contradiction(q.Place, first.Place, "%s of %s", q.Name, q.Entity)
		}
	}
	for _, s := range d.Schemas {
		first := firstOf(m, &m.file.Schemas, declarationKey{kind: "schema", name: s.Subject}, s)
		first.Level = cmp.Or(first.Level, s.Level)
		if cmp.Or(s.Level, first.Level) != first.Level || !reflect.DeepEqual(first.Definition, s.Definition) {
			m.contradiction(s.Place, first.Place, "subject %s", printable(s.Subject))
		}
	}
}

func (m *merger) addSettings(list *[]Setting, topic string, settings []Setting) {
	for _, s := range settings {
		first := firstOf(m, list, declarationKey{kind: "setting", topic: topic, name: s.Name}, s)
		first.Secret = first.Secret || s.Secret
		same := reflect.DeepEqual(first.Value, s.Value)
		bothSet := first.Value != nil && s.Value != nil
		if bothSet && first.show(first.Value) != hidden { // 010 and 10 are different passwords
			same = sameValue(*first.Value, *s.Value)
		}
		if !same {
			m.contradiction(s.Place, first.Place, "%s of %s", printable(s.Name), resourceName(topic))
		}
	}
}

func (m *merger) addTopic(t Topic) {
	key := declarationKey{kind: "topic", name: strings.ReplaceAll(t.Name, ".", "_")}
	first := firstOf(m, &m.file.Topics, key, Topic{Place: t.Place, Name: t.Name, Partitions: t.Partitions, Replicas: t.Replicas})
	if first.Name != t.Name {
		m.contradiction(t.Place, first.Place, "topic %s, which differs from %s only in dots and underscores,", t.Name, first.Name)
		return
	}
	if countsDiffer(first.Partitions, t.Partitions) {
		m.contradiction(t.Place, first.Place, "the number of partitions of topic %s", t.Name)
	}
	if countsDiffer(first.Replicas, t.Replicas) {
		m.contradiction(t.Place, first.Place, "the number of replicas of topic %s", t.Name)
	}
	first.Partitions, first.Replicas = max(first.Partitions, t.Partitions), max(first.Replicas, t.Replicas) // BrokerDefault is negative
	m.addSettings(&first.Settings, t.Name, t.Settings)
}

func countsDiffer[N int16 | int32](a, b N) bool {
	return a != b && a != BrokerDefault && b != BrokerDefault
}

func (m *merger) addUser(u User) {
	first := firstOf(m, &m.file.Users, declarationKey{kind: "user", name: u.Name}, u)
	first.Password = cmp.Or(first.Password, u.Password)
	if u.Password != "" && u.Password != first.Password {
		m.contradiction(u.Place, first.Place, "the password of user %s", printable(u.Name))
	}
	if first.Mechanisms == nil {
		first.Mechanisms = u.Mechanisms
	}
	if u.Mechanisms != nil && !slices.Equal(u.Mechanisms, first.Mechanisms) {
		m.contradiction(u.Place, first.Place, "the list of mechanisms of user %s", printable(u.Name))
	}
}
