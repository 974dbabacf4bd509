package registry

import (
	"slices"
	"testing"
)

func TestTheMachinesNames(t *testing.T) {
	const hosts = "127.0.0.1 registry.test # old.test\n::1\tip6-localhost\n192.0.2.1 build.corp.test build\n192.0.2.2 other.test\n#127.0.0.1 off.test\n"
	names := namesOf("build", hosts)
	for name, want := range map[string]bool{
		"build": true, "build.local": true, "build.corp.test": true, "registry.test": true, "ip6-localhost": true,
		"old.test": false, "other.test": false, "off.test": false,
	} {
		if slices.Contains(names, name) != want {
			t.Errorf("%s: want %t in %v", name, want, names)
		}
	}
}
