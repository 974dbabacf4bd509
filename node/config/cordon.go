package config

import (
	"path"
	"slices"
)

// CordonedLogDirs is the setting that keeps new replicas out of log directories (KIP-1066).
const CordonedLogDirs = "cordoned.log.dirs"

// CordonAll is the value of [CordonedLogDirs] that stands for every log directory.
const CordonAll = "*"

// Cordoned reports whether a log directory takes no new replicas.
func (c *Config) Cordoned(dir string) bool {
	return slices.ContainsFunc(c.cordoned, func(e string) bool { return e == CordonAll || path.Clean(e) == path.Clean(dir) })
}

// CheckCordoned returns an error if a value of [CordonedLogDirs] names anything but this node's log
// directories.
func (c *Config) CheckCordoned(value string) error {
	for _, e := range SplitList(value) {
		if e != CordonAll && !slices.Contains(c.LogDirs, path.Clean(e)) {
			return &ValueError{Name: CordonedLogDirs, Value: e, Why: "It is not an entry of log.dirs or log.dir"}
		}
	}
	return nil
}

// resolveCordons reads cordoned.log.dirs from this broker's dynamic settings, or else from the static ones. It
// validates only the static value, because a dynamic one may name a directory that has since left log.dirs. It
// ignores a dynamic default for all brokers, which earlier releases accepted.
func (c *Config) resolveCordons() error {
	value, set := c.perBroker[CordonedLogDirs]
	if !set {
		value = c.static[CordonedLogDirs]
	}
	c.cordoned = SplitList(value)
	return c.CheckCordoned(c.static[CordonedLogDirs])
}

func checkCordonAll(_, value string) string {
	if list := SplitList(value); len(list) > 1 && slices.Contains(list, CordonAll) {
		return "* stands for all log directories, and must be the only entry"
	}
	return ""
}
