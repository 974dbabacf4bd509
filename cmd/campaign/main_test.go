package main

import (
	"path/filepath"
	"strings"
	"testing"

	"seedlog/scenarios"
)

// A campaign that would run nothing is a mistake, and no success.
func TestCampaignsThatWouldRunNothingAreRefused(t *testing.T) {
	t.Chdir("../..")
	for _, c := range []struct {
		run  func([]string) error
		args string
		want string
	}{
		{mutantsCommand, "-compile -only no-such-bug", "no-such-bug"},
		{runCommand, "-seeds 1-1 -workers 0", "-workers"},
		{runCommand, "-seeds 1-1 -scenario no-such-story", "no-such-story"},
		{verifyCommand, "-seeds 1-1 -scenario no-such-story", "no-such-story"},
		{verifyCommand, "-seeds 1-1 1-1000", "1-1000"},
	} {
		if err := c.run(strings.Fields(c.args)); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "found something") {
			t.Errorf("%s: %v, want %s", c.args, err, c.want)
		}
	}
}

func TestAllMutantsApply(t *testing.T) {
	paths, err := filepath.Glob("../../testdata/mutants/*.patch")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no mutants: %v", err)
	}
	for _, path := range paths {
		m, err := readMutant(path)
		if err != nil {
			t.Error(err)
			continue
		}
		if _, err := m.apply("../.."); err != nil {
			t.Error(err)
		}
		for _, name := range append(m.Scenarios, m.Swarm) {
			if _, err := scenarios.Find(name); err != nil {
				t.Errorf("%s names the unknown scenario %q", m.Name, name)
			}
		}
	}
}
