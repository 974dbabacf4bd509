package catalog

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ruleSet holds rules that serializers run. The registry only keeps them.
type ruleSet struct {
	Migration []rule `json:"migrationRules,omitempty"`
	Domain    []rule `json:"domainRules,omitempty"`
	Encoding  []rule `json:"encodingRules,omitempty"`
	EnableAt  string `json:"enableAt,omitempty"` // from clients after 8.1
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
		r.Kind, r.Mode = cmp.Or(r.Kind, "TRANSFORM"), cmp.Or(r.Mode, "WRITEREAD")
	}
}

var ruleName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_-]*$`)

const ruleNameMaxBytes = 256

func (s *ruleSet) check() error {
	seen := map[string]bool{}
	for i, r := range s.all() {
		modes := []string{"WRITEREAD", "WRITE", "READ"}
		if i < len(s.Migration) {
			modes = []string{"UPDOWN", "UPGRADE", "DOWNGRADE"}
		}
		switch {
		case seen[r.Name] || len(r.Name) > ruleNameMaxBytes || !ruleName.MatchString(r.Name):
			return fmt.Errorf("each rule needs its own name of up to %d letters, digits, _ and -, unlike %q", ruleNameMaxBytes, r.Name)
		case r.Type == "" || r.Kind != "TRANSFORM" && r.Kind != "CONDITION":
			return fmt.Errorf("the rule %s needs a type, and the kind TRANSFORM or CONDITION", r.Name)
		case !slices.Contains(modes, r.Mode):
			return fmt.Errorf("the rule %s needs one of the modes %v", r.Name, modes)
		case r.Mode != modes[0] && strings.Contains(r.OnSuccess+r.OnFailure, ","):
			return fmt.Errorf("the rule %s has an action for each direction, which needs the mode %s", r.Name, modes[0])
		}
		seen[r.Name] = true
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
	return &ruleSet{phase(s.Migration, top.Migration), phase(s.Domain, top.Domain), phase(s.Encoding, top.Encoding), cmp.Or(top.EnableAt, s.EnableAt)}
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
