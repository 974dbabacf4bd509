package config

import (
	"slices"
	"strings"
	"testing"
)

func TestEverySupportedSettingHasARole(t *testing.T) {
	for _, d := range brokerDefs {
		roles := readersOf(d.Name)
		if d.Status == Supported && roles == 0 {
			t.Errorf("%s has no entry in readers", d.Name)
		}
		if safeguards.match(d.Name) > 0 && roles == bothRoles {
			t.Errorf("%s is listed in safeguards, but both roles read it", d.Name)
		}
	}
	for _, entry := range append(slices.Concat(readers[:]...), safeguards...) {
		if !slices.ContainsFunc(brokerDefs, func(d *Def) bool { return settingNames{entry}.match(d.Name) > 0 }) {
			t.Errorf("%s covers no setting", entry)
		}
	}
}

func TestASafeguardOfTheOtherRoleIsReportedAsIgnored(t *testing.T) {
	settings := []string{
		"unclean.leader.election.enable", "true", "log.flush.interval.messages", "1",
		"offsets.topic.replication.factor", "3", // the default
		"num.replica.fetchers", "2", // no safeguard
		"default.replication.factor", "3", // both roles read it
	}
	for want, node := range map[string]map[string]string{
		"":                               combined(),
		"unclean.leader.election.enable": brokerOnly(),
		"log.flush.interval.messages":    controllerOnly(),
	} {
		var names []string
		for _, d := range mustParse(t, with(node, settings...)).Ignored() {
			names = append(names, d.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("process.roles=%s ignores %q, want %q", node["process.roles"], got, want)
		}
	}
}
