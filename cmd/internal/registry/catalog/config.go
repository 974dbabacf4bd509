package catalog

// In this file, the subject "" stands for the whole registry.

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// Config holds the options of a subject. An option that is not set has its zero value.
type Config struct {
	// Alias names the subject that requests for this one go to.
	Alias         string `json:"alias,omitempty"`
	Normalize     *bool  `json:"normalize,omitempty"`
	ValidateNames *bool  `json:"validateNames,omitempty"`
	Level         Level  `json:"compatibilityLevel,omitempty"`
	// Group names a property of the metadata. Only versions with the same value of it must be compatible.
	Group            string          `json:"compatibilityGroup,omitempty"`
	DefaultMetadata  json.RawMessage `json:"defaultMetadata,omitempty"`
	OverrideMetadata json.RawMessage `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   json.RawMessage `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  json.RawMessage `json:"overrideRuleSet,omitempty"`
	// TopLevelMessagesOnly is the operator's word that no Protobuf record has a nested message as its type. A producer then
	// also finds a version in which nested messages have other indexes. Only Seedlog has this option.
	TopLevelMessagesOnly *bool `json:"topLevelMessagesOnly,omitempty"`
}

func (c Config) normalizes() bool { return c.Normalize != nil && *c.Normalize }

func (c Config) ignoresNestedIndexes() bool {
	return c.TopLevelMessagesOnly != nil && *c.TopLevelMessagesOnly
}

func (c Config) changesContracts() bool {
	return len(c.DefaultMetadata)+len(c.OverrideMetadata)+len(c.DefaultRuleSet)+len(c.OverrideRuleSet) > 0
}

// Options is a config as JSON. In a record, it may have options that only another registry knows.
type Options map[string]json.RawMessage

func (o Options) config() (config Config) {
	if len(o) > 0 {
		_ = json.Unmarshal(encode(o), &config) // an option of the wrong type stays unset
	}
	return config
}

// nearestConfig returns the subject's config if it has one, and otherwise the registry's.
func (c *Catalog) nearestConfig(subject string) Config {
	if own, set := c.configs[subject]; set {
		return own.config()
	}
	return c.configs[""].config()
}

// EffectiveConfig returns the options that apply to a subject. Its own config takes only the level, Normalize and
// TopLevelMessagesOnly from the registry's.
func (c *Catalog) EffectiveConfig(subject string) Config {
	config, global := c.nearestConfig(subject), c.nearestConfig("")
	config.Level = cmp.Or(config.Level, global.Level, DefaultLevel)
	config.Normalize = cmp.Or(config.Normalize, global.Normalize)
	config.TopLevelMessagesOnly = cmp.Or(config.TopLevelMessagesOnly, global.TopLevelMessagesOnly)
	return config
}

// Config is like EffectiveConfig, but fails for a subject without options of its own.
func (c *Catalog) Config(subject string) (Config, error) {
	if _, set := c.configs[subject]; !set && subject != "" {
		return Config{}, Errorf(ConfigNotFound, "Subject '%s' does not have subject-level compatibility configured", subject)
	}
	return c.EffectiveConfig(subject), nil
}

// Resolve returns the subject that an alias stands for, and any other subject as it is. It follows only one alias.
func (c *Catalog) Resolve(subject string) (string, error) {
	if alias := c.configs[subject].config().Alias; alias != "" && subject != "" {
		return ParseSubject(alias)
	}
	return subject, nil
}

// Aliases returns the sorted aliases with a prefix, by the subject that they stand for.
func (c *Catalog) Aliases(prefix string) map[string][]string {
	aliases := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(c.configs)) {
		if target, err := c.Resolve(name); err == nil && target != name && strings.HasPrefix(name, prefix) {
			aliases[target] = append(aliases[target], name)
		}
	}
	return aliases
}

// SetConfig applies the body of a request, and returns the subject's own options. The value null removes an option.
func (c *Catalog) SetConfig(subject string, change Options) (Config, []Record, error) {
	options := Options(overlayMap(c.configs[subject], nil))
	for _, name := range slices.Sorted(maps.Keys(change)) {
		if name == "compatibilityLevel" && compact(change["compatibility"]) != nil {
			continue // the client has read the config and set a new level in it
		}
		if isPlaceholder(name, change) {
			continue
		}
		if err := options.set(name, compact(change[name])); err != nil {
			return Config{}, nil, err
		}
	}
	if err := c.checkWritable(subject); err != nil {
		return Config{}, nil, err
	}
	config := options.config()
	// Karapace needs a level in each record.
	options["compatibilityLevel"] = encode(cmp.Or(config.Level, c.EffectiveConfig("").Level))
	return config, []Record{{key{Type: keyConfig, Subject: subject}.bytes(), encode(options)}}, nil
}

// isPlaceholder reports whether a request has "" or false for an option that cannot have this value. Clients that send all
// fields of a struct write an option so if it is not set.
func isPlaceholder(name string, change Options) bool {
	value := string(compact(change[name]))
	switch name {
	case "compatibility":
		return value == `""` && len(change) > 1
	case "validateNames":
		return value == `""`
	case "alias", "compatibilityGroup":
		return value == "false"
	case "defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet":
		return value == `""` || value == "false"
	}
	return false
}

// set checks and stores one option of a request. A nil value removes it.
func (o Options) set(name string, value json.RawMessage) (err error) {
	var given Config
	if json.Unmarshal(encode(Options{name: value}), &given) != nil {
		return Errorf(InvalidConfig, "The option %.80q has a value of the wrong type.", name)
	}
	var parsed contract
	switch name {
	case "normalize", "validateNames", "compatibilityGroup", "topLevelMessagesOnly":
	case "compatibility":
		name, value = "compatibilityLevel", json.RawMessage(strings.ToUpper(string(value)))
		if len(value) > 0 && !slices.Contains(Levels(), Level(strings.Trim(string(value), `"`))) {
			err = Errorf(InvalidConfig, "Invalid compatibility level. Valid values are %v", Levels())
		}
	case "alias":
		if given.Alias != "" {
			_, err = ParseSubject(given.Alias)
		}
	case "defaultMetadata", "overrideMetadata":
		parsed, err = parseContract(value, nil)
		value, _ = parsed.encode()
	case "defaultRuleSet", "overrideRuleSet":
		parsed, err = parseContract(nil, value)
		_, value = parsed.encode()
	default:
		isDefault := slices.Contains([]string{"", "false", `""`}, string(value)) || (name == "compatibilityPolicy" && string(value) == `"STRICT"`)
		if !isDefault {
			return Errorf(InvalidConfig, "The option %.80q is not supported with this value.", name)
		}
		if name == "compatibilityLevel" { // a request sets the level under another name
			return nil
		}
		value = nil
	}
	o[name] = value
	if len(value) == 0 {
		delete(o, name)
	}
	return err
}

// DeleteConfig removes a subject's options, and returns them.
func (c *Catalog) DeleteConfig(subject string) (Config, []Record, error) {
	if _, set := c.configs[subject]; !set && subject != "" {
		return Config{}, nil, subjectNotFound(subject)
	}
	if err := c.checkWritable(subject); err != nil {
		return Config{}, nil, err
	}
	return c.EffectiveConfig(subject), c.tombstones(key{Type: keyConfig, Subject: subject}), nil
}
