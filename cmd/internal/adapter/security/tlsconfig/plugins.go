package tlsconfig

import (
	"fmt"
	"slices"
	"strings"

	"seedlog/node/config"
)

// partOfJDK lists the JDK's own implementations, by the setting that chooses among them.
var partOfJDK = []struct {
	setting string
	names   []string
}{
	{"ssl.keymanager.algorithm", []string{"SunX509", "NewSunX509", "PKIX"}},
	{"ssl.trustmanager.algorithm", []string{"PKIX", "SunPKIX", "X509", "X.509", "SunX509"}},
	{"ssl.provider", []string{"SunJSSE"}},
}

// checkNoPlugins refuses settings that name a Java implementation which partOfJDK does not list. Such a plugin
// may have its own rules for which certificates to trust, and Seedlog cannot load it.
func checkNoPlugins(s config.Security) error {
	for _, p := range partOfJDK {
		if v := s[p.setting]; v != "" && !slices.ContainsFunc(p.names, func(name string) bool { return strings.EqualFold(name, v) }) {
			return fmt.Errorf("%s is %q, and Java classes cannot be loaded: remove the setting or use %s", p.setting, v, p.names[0])
		}
	}
	return nil
}
