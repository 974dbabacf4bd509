package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"unicode/utf16"
)

// versionProperty holds the number of a version whose registration has asked for a number.
const versionProperty = "confluent:version"

// contract is the parsed metadata and rule set of a definition, which Confluent calls a data contract. A part that is
// missing is nil. Contracts share their parts, and never change them.
type contract struct {
	metadata *metadata
	rules    *ruleSet
}

type metadata struct {
	Tags       map[string]set    `json:"tags,omitempty"`
	Properties map[string]scalar `json:"properties,omitempty"`
	Sensitive  set               `json:"sensitive,omitempty"`
	unknown    unknownFields
}

func (m *metadata) UnmarshalJSON(text []byte) error {
	type known metadata
	return m.unknown.decode(text, (*known)(m))
}

func (m metadata) MarshalJSON() ([]byte, error) {
	type known metadata
	return m.unknown.encode(known(m)), nil
}

// scalar is a string that JSON may also give as a number or a boolean. Null is the empty string.
type scalar string

func (s *scalar) UnmarshalJSON(text []byte) error {
	switch text[0] {
	case '"', 'n':
		return json.Unmarshal(text, (*string)(s))
	case '{', '[':
		return errors.New("the value of a property or a parameter must be a string")
	}
	*s = scalar(text)
	return nil
}

// set is sorted, and has no duplicates.
type set []string

// newSet sorts by UTF-16 as Java does, because a GUID depends on the order.
func newSet(members []string) set {
	slices.SortFunc(members, func(a, b string) int { return slices.Compare(utf16.Encode([]rune(a)), utf16.Encode([]rune(b))) })
	return slices.Compact(members)
}

func (s *set) UnmarshalJSON(text []byte) error {
	var members []string
	err := json.Unmarshal(text, &members)
	*s = newSet(append([]string{}, members...))
	return err
}

// parseContract returns what it has understood even with an error, because the topic may have any JSON in these fields.
func parseContract(metadata, rules json.RawMessage) (c contract, err error) {
	metadataErr := decodePart(metadata, &c.metadata)
	rulesErr := decodePart(rules, &c.rules)
	c.rules.setDefaults()
	if metadataErr != nil {
		return c, Errorf(InvalidSchema, "Invalid metadata: %.400v", metadataErr)
	}
	if err := cmp.Or(rulesErr, c.rules.check()); err != nil {
		return c, Errorf(InvalidRuleSet, "Invalid rule set: %.400v", err)
	}
	return c, nil
}

func storedContract(metadata, rules json.RawMessage) contract {
	c, _ := parseContract(metadata, rules) // what is stored cannot be refused
	return c
}

func decodePart(text json.RawMessage, into any) error {
	if len(text) == 0 {
		return nil
	}
	return json.Unmarshal(text, into)
}

// Property returns a property of the metadata.
func (d *Definition) Property(name string) (value string, found bool) {
	return storedContract(d.Metadata, nil).property(name)
}

func (c contract) property(name string) (value string, found bool) {
	if c.metadata == nil {
		return "", false
	}
	text, found := c.metadata.Properties[name]
	return string(text), found
}

func (c contract) encode() (metadata, rules json.RawMessage) {
	return compact(encode(c.metadata)), compact(encode(c.rules))
}

// equal tells an empty part from a missing one, as a GUID does.
func (c contract) equal(other contract) bool {
	return c == other || bytes.Equal(encode([]any{c.metadata, c.rules}), encode([]any{other.metadata, other.rules}))
}

// describes reports whether a request with this contract means a stored version. Either may leave out the version's number.
func (c contract) describes(v *stored) bool {
	asked, asks := c.property(versionProperty)
	number, numbered := v.contract.property(versionProperty)
	switch {
	case asks && asked != cmp.Or(number, strconv.Itoa(v.Number)):
		return false
	case asks || numbered:
		return c.numbered(v.Number).equal(v.contract.numbered(v.Number))
	}
	return c.equal(v.contract)
}

func (c contract) numbered(number int) contract {
	return c.overlay(contract{metadata: &metadata{Properties: map[string]scalar{versionProperty: scalar(strconv.Itoa(number))}}})
}

func (c contract) unnumbered() contract {
	if _, found := c.property(versionProperty); found {
		c.metadata = &metadata{c.metadata.Tags, maps.Clone(c.metadata.Properties), c.metadata.Sensitive, c.metadata.unknown}
		delete(c.metadata.Properties, versionProperty)
	}
	return c
}

// or takes each missing part from another contract.
func (c contract) or(other contract) contract {
	return contract{cmp.Or(c.metadata, other.metadata), cmp.Or(c.rules, other.rules)}
}

// overlay merges two contracts. For a property, path or rule that both have, `top` wins.
func (c contract) overlay(top contract) contract {
	merged := top.or(c)
	if a, b := c.metadata, top.metadata; a != nil && b != nil {
		merged.metadata = &metadata{
			Tags:       overlayMap(a.Tags, b.Tags),
			Properties: overlayMap(a.Properties, b.Properties),
			Sensitive:  newSet(slices.Concat(a.Sensitive, b.Sensitive)),
			unknown:    overlayMap(a.unknown, b.unknown),
		}
	}
	if c.rules != nil && top.rules != nil {
		merged.rules = c.rules.overlay(top.rules)
	}
	return merged
}

func overlayMap[V any](bottom, top map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, bottom)
	maps.Copy(merged, top)
	return merged
}

// inherit returns the contract of a subject's next version. A part that the request lacks comes from another version,
// which is usually the last one, and may be nil. The result lies between the config's defaults and its overrides.
func (c *Catalog) inherit(subject string, given contract, from *stored) contract {
	if from != nil {
		given = given.or(from.contract)
	}
	config := c.EffectiveConfig(subject)
	defaults := storedContract(config.DefaultMetadata, config.DefaultRuleSet)
	overrides := storedContract(config.OverrideMetadata, config.OverrideRuleSet)
	return defaults.overlay(given).overlay(overrides)
}
