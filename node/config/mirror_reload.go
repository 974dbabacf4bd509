package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// ErrSourceUndefined means that the properties no longer define a mirror source that the broker started with.
var ErrSourceUndefined = errors.New("the properties file no longer defines the source")

// Prefix returns the prefix of the source's settings.
func (s MirrorSource) Prefix() string { return sourcePrefix + s.Name + "." }

// ReloadSecurity returns s.Security with the TLS and SASL settings that props now has for the source. It fails if
// they are invalid, or are meant for another protocol or other brokers than those of s.
func (s MirrorSource) ReloadSecurity(props map[string]string) (Security, error) {
	c := &Config{static: map[string]string{}}
	joined := regexp.MustCompile(`mirror\.source\.\S+\s*=`)
	for _, key := range sortedKeys(props) {
		if !strings.HasPrefix(key, s.Prefix()) || BrokerDef(key) == nil {
			continue
		}
		if joined.MatchString(props[key]) { // other errors would quote the value, and so perhaps a password
			return nil, rulef("the value of %s contains another setting: look for a stray backslash or a missing line break", key)
		}
		if err := CheckBroker(key, props[key]); err != nil {
			return nil, err
		}
		c.static[key] = BrokerDef(key).trim(props[key])
	}
	if len(c.static) == 0 {
		return nil, ErrSourceUndefined
	}
	if err := c.checkMirrorSources(); err != nil {
		return nil, err
	}
	next := c.mirrorSource(s.Name)
	if next.Protocol != s.Protocol {
		return nil, rulef("changing %ssecurity.protocol from %s to %s needs a restart", s.Prefix(), s.Protocol, next.Protocol)
	}
	if !slices.ContainsFunc(next.Bootstrap, func(addr string) bool { return slices.Contains(s.Bootstrap, addr) }) {
		return nil, rulef("replacing all of %sbootstrap.servers needs a restart", s.Prefix())
	}
	security := next.Security
	for _, d := range sourceDefs() {
		if d.Name != "sasl.mechanism" {
			security[d.Name] = s.Security[d.Name]
		}
	}
	return security, nil
}
