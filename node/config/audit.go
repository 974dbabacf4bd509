package config

import "strings"

// AuditEnabled returns audit.log.enable.
func (c *Config) AuditEnabled() bool { return c.flag("audit.log.enable") }

// Loggable reports whether a value of this setting may appear in a log. An invalid value may not, because it
// could be a misplaced secret. Neither may a URL, which can include credentials.
func (d *Def) Loggable(value string) bool {
	hidden := BrokerDef(d.Name) != nil && d.sensitive()
	return !hidden && !strings.Contains(value, "://") && d.Check(value) == nil
}
