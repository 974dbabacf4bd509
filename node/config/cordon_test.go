package config

import (
	"fmt"
	"testing"
)

func TestCordonedLogDirs(t *testing.T) {
	set := func(value string) map[string]string { return map[string]string{CordonedLogDirs: value} }
	for _, c := range []struct {
		static        string
		own, defaults map[string]string
		want          string
	}{
		{"", nil, nil, "false false"},
		{"/b/", nil, nil, "false true"},
		{"*", nil, nil, "true true"},
		{"*", set(""), nil, "false false"},
		{"", set("/a,/removed"), nil, "true false"},
		{"", nil, set("*"), "false false"},
		{"/c", nil, nil, "refused"},
		{"*,/a", nil, nil, "refused"},
	} {
		got := "refused"
		if cfg, _, err := Parse(map[string]string{"log.dirs": "/a,/b", CordonedLogDirs: c.static}); err == nil {
			cfg = cfg.WithDynamic(c.own, c.defaults)
			got = fmt.Sprint(cfg.Cordoned("/a"), cfg.Cordoned("/b"))
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
