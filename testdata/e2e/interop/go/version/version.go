// Package version tells a driver which version of a client library it was built with.
package version

import (
	"runtime/debug"
	"strings"
)

// Of returns the version of a module, without the leading "v".
func Of(module string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, d := range info.Deps {
			if d.Path == module {
				return strings.TrimPrefix(d.Version, "v")
			}
		}
	}
	return "unknown"
}
