package server

import (
	"cmp"
	"log/slog"
	"net"
	"slices"
	"strings"

	"seedlog/cmd/internal/declared"
	"seedlog/cmd/internal/testkit/testbed"
	"seedlog/cmd/seedlog/internal/image"
	"seedlog/node/config"
)

// adapt turns the container's settings, which are also t.base, into those of a broker for tests.
func (t *testContainer) adapt(in *image.Inputs) {
	acceptOldSettings(in.Settings)
	addDefaults(in.Settings, testbed.Defaults())
	cfg, err := t.Load(slog.New(slog.DiscardHandler)) // the caller loads again, and reports the error
	t.onlyBroker = err == nil && isOnlyBroker(cfg, in)
	if !t.onlyBroker {
		return
	}
	addDefaults(in.Settings, quickStart)
	for name, value := range in.Settings {
		in.Settings[name] = declared.FitSetting(name, value, 1)
	}
}

func addDefaults(settings, defaults map[string]string) {
	for name, value := range defaults {
		settings[name] = cmp.Or(settings[name], value)
	}
}

// acceptOldSettings removes what Kafka 3 ignored and Kafka 4 refuses: empty entries among the listeners, and KRaft's voters
// in a broker that uses ZooKeeper. The module for .NET sets both.
func acceptOldSettings(settings map[string]string) {
	for _, name := range []string{"listeners", "advertised.listeners", "listener.security.protocol.map"} {
		if entries := config.SplitList(settings[name]); slices.Contains(entries, "") {
			settings[name] = strings.Join(slices.DeleteFunc(entries, func(entry string) bool { return entry == "" }), ",")
		}
	}
	usesKRaft := settings["process.roles"] != "" || settings["controller.listener.names"] != ""
	if settings["zookeeper.connect"] != "" && !usesKRaft {
		delete(settings, "controller.quorum.voters")
	}
}

// isOnlyBroker reports whether the settings describe a cluster of one node. Being the only controller is not enough, because
// other containers may join it as brokers.
func isOnlyBroker(cfg *config.Config, in *image.Inputs) bool {
	severalControllers := len(cfg.Voters) > 1 || len(cfg.BootstrapServers) > 1 || strings.Contains(in.InitialControllers, ",")
	if !cfg.IsBroker || !cfg.IsController || severalControllers {
		return false
	}
	onLoopback := slices.ContainsFunc(cfg.Voters, func(v config.Voter) bool { return v.Host == "localhost" || net.ParseIP(v.Host).IsLoopback() })
	offsetReplicas := in.Settings["offsets.topic.replication.factor"]
	if onLoopback {
		offsetReplicas = cmp.Or(offsetReplicas, "1")
	}
	return cfg.Alone() || offsetReplicas == "1" && cmp.Or(in.Settings["default.replication.factor"], "1") == "1"
}
