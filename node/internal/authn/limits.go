package authn

// Limits on dynamic TLS settings. They apply where the settings are used, because a change that is
// sent to a controller reaches the metadata without the broker's check.

import (
	"fmt"
	"maps"
	"slices"

	"seedlog/node/config"
)

const (
	clientAuth     = "ssl.client.auth"
	identification = "ssl.endpoint.identification.algorithm"
)

func weakerClientAuth(a, b config.Security) bool {
	levels := []string{"none", "requested", "required"}
	return slices.Index(levels, a[clientAuth]) < slices.Index(levels, b[clientAuth])
}

// allowedSettings returns a listener's settings, with an ssl.client.auth no weaker than the static one.
func allowedSettings(listener string, cfg *config.Config) config.Security {
	s := cfg.ListenerSecurity(listener)
	if s[clientAuth] == "required" {
		return s
	}
	if static := cfg.StaticListenerSecurity(listener); weakerClientAuth(s, static) {
		s[clientAuth] = static[clientAuth]
	}
	return s
}

// checkClientAuth reports a dynamic ssl.client.auth that allowedSettings ignores.
func checkClientAuth(listener string, cfg *config.Config) error {
	set, used := cfg.ListenerSecurity(listener)[clientAuth], allowedSettings(listener, cfg)[clientAuth]
	if set == used || !cfg.Protocol(listener).UsesTLS() {
		return nil
	}
	return fmt.Errorf("listener %s: the dynamic %s=%s is not applied, because the properties file has %s: delete it, or change the file and restart the node",
		listener, clientAuth, set, used)
}

// limitTLS returns next, except for the TLS settings that allow more than started, which may be nil.
func limitTLS(next, started config.Security) config.Security {
	if started == nil {
		return next
	}
	s := maps.Clone(next)
	if weakerClientAuth(next, started) {
		s[clientAuth] = started[clientAuth]
	}
	if next[identification] == "" {
		s[identification] = started[identification]
	}
	for _, name := range []string{"ssl.enabled.protocols", "ssl.cipher.suites"} {
		if allowsMore(config.SplitList(next[name]), config.SplitList(started[name])) {
			s[name] = started[name]
		}
	}
	return s
}

// allowsMore compares two allow lists, of which an empty one allows everything.
func allowsMore(a, b []string) bool {
	return len(b) > 0 && (len(a) == 0 || slices.ContainsFunc(a, func(name string) bool { return !slices.Contains(b, name) }))
}

// awaitsRestart reports whether limitTLS holds back a setting of cfg.
func (l *listener) awaitsRestart(cfg *config.Config) bool {
	wanted := allowedSettings(l.name, cfg)
	return cfg.Protocol(l.name).UsesTLS() && !maps.Equal(wanted, limitTLS(wanted, l.state.Load().started))
}
