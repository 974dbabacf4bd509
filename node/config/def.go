package config

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Type is the type of a value, numbered as DescribeConfigs does.
type Type int8

const (
	Boolean  Type = 1
	String   Type = 2
	Int      Type = 3
	Short    Type = 4
	Long     Type = 5
	Double   Type = 6
	List     Type = 7
	Class    Type = 8
	Password Type = 9
)

// Scope says whether and how a broker setting can change at run time.
type Scope uint8

const (
	// ReadOnly settings can be changed only by a restart.
	ReadOnly Scope = iota
	// PerBroker settings can be changed at run time, for one broker or for all.
	PerBroker
	// ClusterWide is like PerBroker, but is meant to be the same on all brokers.
	ClusterWide
)

// Def defines one setting.
type Def struct {
	Name     string
	Type     Type
	Default  string
	Unset    bool // there is no default: the value is null
	Doc      string
	Scope    Scope
	Internal bool // DescribeConfigs lists the setting only if it is set
	Status   Status
	Reason   string // why the status is not Supported

	min, max int64
	ranged   bool
	oneOf    []string
	nonEmpty bool
	foldCase bool
	// rule validates a value that has passed the type check. It returns the reason why the value is invalid, or
	// "".
	rule func(name, value string) string
	// synonyms are the broker settings that supply the value, in order of precedence. Each has a factor that
	// converts its unit to this setting's.
	synonyms []synonym
}

type synonym struct {
	name   string
	factor int64
}

// ValueError reports an invalid value, with Kafka's message.
type ValueError struct {
	Name, Value, Why string
}

func (e *ValueError) Error() string {
	s := fmt.Sprintf("Invalid value %s for configuration %s", e.Value, e.Name)
	if e.Why != "" {
		s += ": " + e.Why
	}
	return s
}

// UnknownError reports an unknown setting name.
type UnknownError struct{ What, Name string }

func (e *UnknownError) Error() string {
	return fmt.Sprintf("Unknown %s config name: %s", e.What, e.Name)
}

// SplitList splits a comma-separated list and trims its elements.
func SplitList(v string) []string {
	if strings.TrimSpace(v) == "" {
		return nil
	}
	parts := strings.Split(v, ",")
	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	return parts
}

// EditList edits the comma-separated list in value. It appends each entry of the list `elements` that is not
// present yet. If subtract is true, it removes one occurrence of each instead. As in Kafka, the empty entries of
// value are dropped.
func EditList(value, elements string, subtract bool) string {
	list := slices.DeleteFunc(SplitList(value), func(e string) bool { return e == "" })
	given := SplitList(elements)
	if subtract {
		remove := make(map[string]int, len(given))
		for _, e := range given {
			remove[e]++
		}
		return strings.Join(slices.DeleteFunc(list, func(e string) bool {
			remove[e]--
			return remove[e] >= 0
		}), ",")
	}
	if elements == "" {
		given = []string{""} // as in Kafka, which leaves it to the setting to refuse an empty element
	}
	have := setOf(list)
	for _, e := range given {
		if !have[e] {
			have[e] = true
			list = append(list, e)
		}
	}
	return strings.Join(list, ",")
}

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, e := range list {
		set[e] = true
	}
	return set
}

func (t Type) bits() int {
	switch t {
	case Short:
		return 16
	case Int:
		return 32
	default:
		return 64
	}
}

func (t Type) String() string {
	return [...]string{"", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"}[t]
}

func contains(list []string, s string) bool {
	for _, e := range list {
		if e == s {
			return true
		}
	}
	return false
}

// The builders below keep each setting's definition on one line.

func def(name string, typ Type, dflt, doc string) *Def {
	return &Def{Name: name, Type: typ, Default: dflt, Doc: doc}
}

func unset(name string, typ Type, doc string) *Def {
	return &Def{Name: name, Type: typ, Unset: true, Doc: doc}
}

func (d *Def) atLeast(min int64) *Def {
	d.min = min
	d.max = math.MaxInt64
	d.ranged = true
	return d
}

func (d *Def) between(min, max int64) *Def {
	d.min = min
	d.max = max
	d.ranged = true
	return d
}

func (d *Def) in(values ...string) *Def { d.oneOf = values; return d }

func (d *Def) anyCase() *Def { d.foldCase = true; return d }

func (d *Def) checkedBy(rule func(name, value string) string) *Def { d.rule = rule; return d }

func (d *Def) required() *Def { d.nonEmpty = true; return d }

func (d *Def) dynamic(s Scope) *Def { d.Scope = s; return d }

func (d *Def) internal() *Def { d.Internal = true; return d }

func (d *Def) from(names ...string) *Def {
	for _, n := range names {
		d.synonyms = append(d.synonyms, synonym{n, 1})
	}
	return d
}

func (d *Def) fromScaled(name string, factor int64) *Def {
	d.synonyms = append(d.synonyms, synonym{name, factor})
	return d
}
