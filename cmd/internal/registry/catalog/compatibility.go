package catalog

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// Level is a compatibility level. BACKWARD lets a new schema read old data, FORWARD lets an old schema read new data,
// and FULL does both. They compare with the last version, and their TRANSITIVE forms with all versions.
type Level string

// DefaultLevel applies unless a config names another.
const DefaultLevel Level = "BACKWARD"

// Levels returns all levels.
func Levels() []Level {
	return []Level{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}
}

// Transitive reports whether the level compares with all versions.
func (l Level) Transitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// Backward reports whether a new schema must read old data.
func (l Level) Backward() bool { return l != "NONE" && !strings.HasPrefix(string(l), "FORWARD") }

// Forward reports whether an old schema must read new data.
func (l Level) Forward() bool { return l != "NONE" && !strings.HasPrefix(string(l), "BACKWARD") }

// AllVersions stands for the versions with which a registration compares a schema.
const AllVersions = 0

// Check returns the reasons why a schema is incompatible with a version, which may be Latest or AllVersions. A subject
// without versions accepts any valid schema.
func (c *Catalog) Check(subject string, number int, d Definition, normalize bool) ([]string, error) {
	others := visible(c.subjects[subject], false)
	if number != AllVersions && (number != Latest || len(others) > 0) {
		v, err := c.version(subject, number, false)
		if err != nil {
			return nil, versionNotFound(number)
		}
		others = []*stored{v}
	}
	n, err := c.newCandidate(subject, d, normalize)
	if err != nil {
		return nil, err
	}
	if number == AllVersions && c.nearlyRegistered(subject, n) != nil {
		return nil, nil // a registration would succeed, because the subject has the schema
	}
	if err := c.checkValid(subject, n); err != nil {
		return nil, err
	}
	if number == AllVersions && c.earlierTwin(subject, n) != nil {
		return nil, nil
	}
	return c.problems(subject, n, others), nil
}

// compared returns those of the versions with which the config's group and level compare a new schema.
func compared(config Config, n *candidate, versions []*stored) []*stored {
	if config.Group != "" {
		group, grouped := n.inherited.property(config.Group)
		versions = slices.DeleteFunc(slices.Clone(versions), func(v *stored) bool {
			value, found := v.contract.property(config.Group)
			return value != group || found != grouped
		})
	}
	if config.Level.Transitive() || len(versions) == 0 {
		return versions
	}
	return versions[len(versions)-1:]
}

// problems describes the newest of the versions that is incompatible with the candidate.
func (c *Catalog) problems(subject string, n *candidate, others []*stored) (problems []string) {
	config := c.EffectiveConfig(subject)
	level := config.Level
	if level == "NONE" {
		return nil
	}
	check := c.checkKey(n, level)
	for _, v := range slices.Backward(compared(config, n, others)) {
		if passed := v.accepted.Load(); passed != nil && *passed == *check {
			continue
		}
		if v.Type != n.Type {
			return []string{fmt.Sprintf("version %d has the type %s, and the new schema has %s", v.Number, v.SchemaType(), n.SchemaType())}
		}
		old, err := c.Parse(&v.Definition, schema.Lenient)
		if err != nil {
			return []string{fmt.Sprintf("compatibility cannot be decided, because version %d cannot be parsed: %.400v", v.Number, err)}
		}
		problems = level.compare(n, old, v)
		if messages, ok := old.(schema.Indexed); ok && v.foreign && len(problems) > 0 { // Karapace may have rewritten its maps
			if restored, err := messages.WithMapsRestored(); err == nil && len(level.compare(n, restored, v)) == 0 {
				problems = nil
			}
		}
		if len(problems) > 0 {
			break
		}
		v.accepted.Store(check)
	}
	return problems
}

func (l Level) compare(n *candidate, old schema.Schema, v *stored) (problems []string) {
	if l.Backward() {
		problems = describe(problems, n.unreadable(n.parsed, old), "the new schema (the reader) cannot read data of version %d (the writer)", v)
	}
	if l.Forward() {
		problems = describe(problems, n.unreadable(old, n.parsed), "version %d (the reader) cannot read data of the new schema (the writer)", v)
	}
	return problems
}

// unreadable returns the problems that Confluent's rules find, unless the change is safe in spite of them.
func (n *candidate) unreadable(reader, writer schema.Schema) []schema.Problem {
	problems := reader.Problems(writer)
	switch {
	case len(problems) == 0 && !n.beyondConfluent, reader.Reads(writer):
		return nil
	case len(problems) == 0:
		return reader.Risks(writer) // an unsafe change passes only where Confluent's registry lets it
	}
	return problems
}

// checkKey identifies a candidate together with the level of its check.
type checkKey [sha256.Size]byte

func (c *Catalog) checkKey(n *candidate, level Level) *checkKey {
	hash := sha256.New()
	fmt.Fprintf(hash, "%s %s %t %x", level, n.Type, n.beyondConfluent, sha256.Sum256([]byte(n.Text)))
	for _, r := range n.References {
		fmt.Fprintf(hash, " %q %d", r.Name, c.find(r.Subject, r.Version).ID) // checkValid has found them
	}
	return new(checkKey(hash.Sum(nil)))
}

func describe(lines []string, problems []schema.Problem, direction string, v *stored) []string {
	for _, p := range problems {
		lines = append(lines, fmt.Sprintf("%s at %v", fmt.Sprintf(direction, v.Number), p))
	}
	return lines
}
