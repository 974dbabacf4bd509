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

// fileOf adds to a node's settings those of the given names and values that its role reads.
func fileOf(node map[string]string, r role, settings ...string) map[string]string {
	for pair := range slices.Chunk(settings, 2) {
		if readersOf(pair[0])&r != 0 {
			node[pair[0]] = pair[1]
		}
	}
	return node
}

func TestEachRoleStartsWithLimitsThatExcludeKafkasDefaults(t *testing.T) {
	settings := []string{
		"group.consumer.min.assignment.interval.ms", "2000", "group.consumer.assignment.interval.ms", "2000",
		"group.consumer.min.session.timeout.ms", "50000", "group.consumer.session.timeout.ms", "50000",
		"group.streams.min.task.offset.interval.ms", "90000", "group.streams.task.offset.interval.ms", "90000",
	}
	mustParse(t, fileOf(brokerOnly(), brokerRole, settings...))
	mustParse(t, fileOf(controllerOnly(), controllerRole, settings...))
}

func TestADedicatedControllerKnowsTheInterBrokerListener(t *testing.T) {
	for value, want := range map[string]string{"internal": "INTERNAL", "": "", "CONTROLLER": ""} {
		c := mustParse(t, fileOf(controllerOnly(), controllerRole, "inter.broker.listener.name", value))
		if c.InterBrokerListener != want {
			t.Errorf("inter.broker.listener.name=%s gives %q, want %q", value, c.InterBrokerListener, want)
		}
	}
}
