package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ruleSet holds rules that serializers run. The registry only keeps them.
type ruleSet struct {
	Migration []rule `json:"migrationRules,omitempty"`
	Domain    []rule `json:"domainRules,omitempty"`
	Encoding  []rule `json:"encodingRules,omitempty"`
	EnableAt  string `json:"enableAt,omitempty"` // from clients after 8.1
	unknown   unknownFields
}

func (s *ruleSet) UnmarshalJSON(text []byte) error {
	type known ruleSet
	return s.unknown.decode(text, (*known)(s))
}

func (s ruleSet) MarshalJSON() ([]byte, error) {
	type known ruleSet
	return s.unknown.encode(known(s)), nil
}

type rule struct {
	Name      string            `json:"name"`
	Doc       string            `json:"doc,omitempty"`
	Kind      string            `json:"kind"`
	Mode      string            `json:"mode"`
	Type      string            `json:"type"`
	Tags      set               `json:"tags,omitempty"`
	Params    map[string]scalar `json:"params,omitempty"`
	Expr      string            `json:"expr,omitempty"`
	OnSuccess string            `json:"onSuccess,omitempty"`
	OnFailure string            `json:"onFailure,omitempty"`
	Disabled  bool              `json:"disabled"`
	unknown   unknownFields
}

func (r *rule) UnmarshalJSON(text []byte) error {
	type known rule
	return r.unknown.decode(text, (*known)(r))
}

func (r rule) MarshalJSON() ([]byte, error) {
	type known rule
	return r.unknown.encode(known(r)), nil
}

// all returns the rules in the order of their phases. The set may be nil.
func (s *ruleSet) all() (rules []*rule) {
	if s == nil {
		return nil
	}
	for _, phase := range [][]rule{s.Migration, s.Domain, s.Encoding} {
		for i := range phase {
			rules = append(rules, &phase[i])
		}
	}
	return rules
}

func (s *ruleSet) setDefaults() {
	for _, r := range s.all() {
		r.Kind = cmp.Or(r.Kind, "TRANSFORM")
		r.Mode = cmp.Or(r.Mode, "WRITEREAD")
	}
}

// check refuses a rule that no serializer would run as it is meant.
func (s *ruleSet) check() error {
	for i, r := range s.all() {
		modes := []string{"WRITEREAD", "WRITE", "READ"}
		if i < len(s.Migration) {
			modes = []string{"UPDOWN", "UPGRADE", "DOWNGRADE"}
		}
		switch {
		case r.Type == "" || (r.Kind != "TRANSFORM" && r.Kind != "CONDITION"):
			return fmt.Errorf("the rule %q needs a type, and the kind TRANSFORM or CONDITION", r.Name)
		case !slices.Contains(modes, r.Mode):
			return fmt.Errorf("the rule %q needs one of the modes %v", r.Name, modes)
		case r.Mode != modes[0] && strings.Contains(r.OnSuccess+r.OnFailure, ","):
			return fmt.Errorf("the rule %q has an action for each direction, which needs the mode %s", r.Name, modes[0])
		}
	}
	return nil
}

func (s *ruleSet) overlay(top *ruleSet) *ruleSet {
	phase := func(bottom, top []rule) []rule {
		replaced := map[string]bool{}
		for _, r := range top {
			replaced[r.Name] = true
		}
		return append(slices.DeleteFunc(slices.Clone(bottom), func(r rule) bool { return replaced[r.Name] }), top...)
	}
	return &ruleSet{
		Migration: phase(s.Migration, top.Migration),
		Domain:    phase(s.Domain, top.Domain),
		Encoding:  phase(s.Encoding, top.Encoding),
		EnableAt:  cmp.Or(top.EnableAt, s.EnableAt),
		unknown:   overlayMap(s.unknown, top.unknown),
	}
}

// HasRule reports whether the definition has a rule of a type, such as ENCRYPT.
func (d *Definition) HasRule(ruleType string) bool {
	return slices.ContainsFunc(storedContract(nil, d.RuleSet).rules.all(), func(r *rule) bool { return r.Type == ruleType })
}

// EncodesPayload reports whether an enabled rule transforms the serialized data, such as by encrypting it.
func (d *Definition) EncodesPayload() bool {
	rules := storedContract(nil, d.RuleSet).rules
	return rules != nil && slices.ContainsFunc(rules.Encoding, func(r rule) bool { return !r.Disabled })
}
