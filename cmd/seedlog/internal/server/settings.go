package server

import (
	"log/slog"
	"maps"

	"github.com/spf13/cobra"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/config"
)

// quickStart is what a node without a file runs with: one machine, one copy of everything.
var quickStart = map[string]string{
	"listeners":                                "PLAINTEXT://127.0.0.1:9092",
	"offsets.topic.replication.factor":         "1",
	"transaction.state.log.replication.factor": "1",
	"transaction.state.log.min.isr":            "1",
	"group.initial.rebalance.delay.ms":         "0",
}

// NodeFlags choose a node's settings.
type NodeFlags struct {
	file, dataDir, listen string
	set                   []string
	// base, if set, takes the place of the file and of the quick-start values.
	base map[string]string
}

// Register adds the flags to a command.
func (f *NodeFlags) Register(c *cobra.Command) {
	c.Flags().StringVarP(&f.file, "config", "c", "", "properties file, in Kafka's names")
	c.Flags().StringVar(&f.dataDir, "data-dir", "", "directory of the data (log.dirs)")
	c.Flags().StringVar(&f.listen, "listen", "", "host:port to listen on (listeners)")
	c.Flags().StringArrayVar(&f.set, "set", nil, "a setting, name=value; may be repeated")
	c.Flags().Var(c.Flags().Lookup("set").Value, "override", "the same as --set")
}

// properties joins the quick-start values or the file with the flags.
func (f *NodeFlags) properties() (map[string]string, error) {
	props := make(map[string]string)
	if f.base != nil {
		maps.Copy(props, f.base)
	} else if f.file == "" {
		for k, v := range quickStart {
			props[k] = v
		}
	} else {
		var err error
		if props, err = cli.ReadProperties(f.file); err != nil {
			return nil, err
		}
	}
	if f.dataDir != "" {
		props["log.dirs"] = f.dataDir
	}
	if f.listen != "" {
		props["listeners"] = "PLAINTEXT://" + f.listen
	}
	for _, kv := range f.set {
		k, v, err := cli.SplitSetting(kv)
		if err != nil {
			return nil, err
		}
		props[k] = v
	}
	return props, nil
}

// Load reads and validates the settings, and warns of those that are ignored.
func (f *NodeFlags) Load(log *slog.Logger) (*config.Config, error) {
	props, err := f.properties()
	if err != nil {
		return nil, err
	}
	props, err = cli.ResolveProviders(props)
	if err != nil {
		return nil, err
	}
	cfg, unknown, err := config.Parse(props)
	for _, name := range unknown { // a misspelt name may be the cause of err
		log.Warn("unknown setting, ignored", "name", name)
	}
	if err != nil {
		return nil, err
	}
	for _, d := range cfg.Ignored() {
		log.Warn("setting has no effect", "name", d.Name, "reason", d.Reason)
	}
	return cfg, nil
}
