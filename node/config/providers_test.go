package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProviders(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("APP_ZONE", "zone-a")
	t.Setenv("APP_NESTED", "${env:APP_ZONE}")
	for name, text := range map[string]string{"ok/a.properties": "rack = r1\r\n", "ok/rack": "r2", "ok2/rack": "r3"} {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(dir+"/ok2/rack", dir+"/ok/link"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ value, want, problem string }{
		{value: "${env:APP_ZONE}", want: "zone-a"},
		{value: "x-${env:APP_ZONE}-${f:DIR/ok/a.properties:rack}-${d:DIR/ok:rack}", want: "x-zone-a-r1-r2"},
		{value: "${env:APP_NESTED}", want: "${env:APP_ZONE}"},
		{value: "${HOME}${a:b}", want: "${HOME}${a:b}"},
		{value: "${env:APP_MISSING}", problem: "APP_MISSING is not set"},
		{value: "${env:MY_APP_ZONE}", problem: "allowlist.pattern"},
		{value: "${f:DIR/ok/a.properties:zone}", problem: "no property zone"},
		{value: "${f:DIR/missing:zone}", problem: "no such file"},
		{value: "${d:DIR/ok2:rack}", problem: "allowed.paths"},
		{value: "${d:DIR/ok:link}", problem: "allowed.paths"},
		{value: "${d:DIR/ok:../ok2/rack}", problem: "expected"},
		{value: "${file:DIR/ok/a.properties:rack}", problem: "does not list file"},
		{value: "${vault:a:b}", problem: "config.providers.vault.class"},
	} {
		props, err := ResolveProviders(map[string]string{
			"broker.rack":                                  strings.ReplaceAll(c.value, "DIR", dir),
			"config.providers":                             "env, f, d, vault",
			"config.providers.env.class":                   envProvider,
			"config.providers.env.param.allowlist.pattern": "APP_.*",
			"config.providers.f.class":                     fileProvider,
			"config.providers.d.class":                     directoryProvider,
			"config.providers.d.param.allowed.paths":       dir + "/ok",
		}, ProviderEnv{os.LookupEnv, os.ReadFile, filepath.EvalSymlinks})
		if c.problem != "" {
			if err == nil || !strings.Contains(err.Error(), c.problem) {
				t.Errorf("%s: got %v, want %s", c.value, err, c.problem)
			}
		} else if got := mustParse(t, props).Rack; err != nil || got != c.want {
			t.Errorf("%s: got %q, %v, want %q", c.value, got, err, c.want)
		}
	}
}

func TestAPlaceholderIsNeverAPassword(t *testing.T) {
	const jaas = "listener.name.a.plain.sasl.jaas.config"
	env := ProviderEnv{LookupEnv: func(string) (string, bool) { return "${kept}", true }}
	for _, c := range []struct {
		name, value     string
		static, dynamic bool // whether the value is accepted as a static setting, and as a dynamic one
	}{
		{"ssl.key.password", "${hunter2}", false, false},
		{"ssl.key.password", "${vault:a:hunter2}", false, false},
		{"ssl.key.password", "a${unlisted:b}", false, false},
		{"ssl.key.password", "${env:A}", true, false},
		{"ssl.key.password", "a${hunter2}b", true, true},
		{"ssl.keystore.location", "${env:A}/store", true, false},
		{jaas, `M required user_a="${hunter2}";`, false, false},
		{jaas, `M required user_a="${env:A}" user_b = '${hunter2}';`, false, false},
		{jaas, `M required user_a="${env:A}";`, true, false},
		{jaas, `M required user_a="\${hunter2}";`, true, true},
	} {
		_, static := ResolveProviders(map[string]string{
			c.name: c.value, "config.providers": "env", "config.providers.env.class": envProvider, "config.providers.unlisted.class": envProvider,
		}, env)
		dynamic := CheckDynamicBroker(c.name, c.value)
		if (static == nil) != c.static || (dynamic == nil) != c.dynamic || strings.Contains(fmt.Sprint(static, dynamic), "hunter2") {
			t.Errorf("%s=%s: in a file: %v; dynamic: %v", c.name, c.value, static, dynamic)
		}
	}
	cfg := mustParse(t, map[string]string{jaas: "static"}).WithDynamic(map[string]string{jaas: `M required user_a="${env:A}";`}, nil)
	if got := cfg.MechanismSecurity("A", "PLAIN")["sasl.jaas.config"]; got != "static" {
		t.Errorf("a stored placeholder is applied: %s", got)
	}
}
