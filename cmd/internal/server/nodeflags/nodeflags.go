// Package nodeflags reads and validates a node's settings from --config, --set and the related flags. The commands that
// run, format or repair a node share it, so that they all see the same settings.
package nodeflags

import (
	"cmp"
	"log/slog"
	"maps"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/adapter/stores"
	"seedlog/cmd/internal/cli"
	"seedlog/node/config"
)

// QuickStart holds the settings of a node without a properties file: a single broker with one replica of each
// internal topic.
var QuickStart = map[string]string{
	"listeners":                                        "PLAINTEXT://127.0.0.1:9092",
	"offsets.topic.replication.factor":                 "1",
	"transaction.state.log.replication.factor":         "1",
	"transaction.state.log.min.isr":                    "1",
	"share.coordinator.state.topic.replication.factor": "1",
	"share.coordinator.state.topic.min.isr":            "1",
	"group.initial.rebalance.delay.ms":                 "0",
}

// LaptopSettings returns what a system adds to QuickStart and to the settings of `seedlog dev`, as name=value. On macOS each
// sync empties the drive's cache, so the first group or transaction would wait seconds for 50 new partitions.
func LaptopSettings(system string) []string {
	if system != "darwin" {
		return nil
	}
	return []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3"}
}

// Flags holds the command-line flags that determine a node's settings.
type Flags struct {
	// File is the path of the properties file, or "".
	File string
	// Set holds settings as name=value. They override all others.
	Set []string
	// Base, if set, supplies the settings instead of the properties file or QuickStart.
	Base map[string]string
	// Source is the file that the settings were read from, or nil.
	Source *cli.PropertiesFile

	dataDir, listen string
	// piped is set if File, such as /dev/stdin, can be read only once.
	piped bool
}

// Register adds the flags to a command.
func (f *Flags) Register(c *cobra.Command) {
	c.Flags().StringVarP(&f.File, "config", "c", "", "properties file, in Kafka's names")
	c.Flags().StringVar(&f.dataDir, "data-dir", "", "directory of the data (log.dirs)")
	c.Flags().StringVar(&f.listen, "listen", "", "host:port to listen on (listeners)")
	c.Flags().StringArrayVar(&f.Set, "set", nil, "a setting, name=value; may be repeated")
	c.Flags().Var(c.Flags().Lookup("set").Value, "override", "the same as --set")
}

// properties returns the node's settings. It starts from f.Base, the properties file or QuickStart, and
// applies the command-line flags on top.
func (f *Flags) properties() (map[string]string, error) {
	props := make(map[string]string)
	set := f.Set
	if f.Base != nil {
		maps.Copy(props, f.Base)
	} else if f.File == "" {
		maps.Copy(props, QuickStart)
		set = append(LaptopSettings(runtime.GOOS), set...)
	} else {
		var err error
		if f.Source, err = cli.ReadPropertiesFile(f.File); err != nil {
			return nil, err
		}
		maps.Copy(props, f.Source.Values)
		info, err := os.Stat(f.File)
		f.piped = err == nil && !info.Mode().IsRegular()
	}
	if f.dataDir != "" {
		props["log.dirs"] = f.dataDir
	}
	if f.listen != "" {
		props["listeners"] = "PLAINTEXT://" + f.listen
	}
	for _, kv := range set {
		k, v, err := cli.SplitSetting(kv)
		if err != nil {
			return nil, err
		}
		props[k] = v
	}
	return props, nil
}

// Reread implements node.Host.ReadSettings. It has a value receiver, so that it leaves f.Source as it was.
func (f Flags) Reread(prefix string) (map[string]string, error) {
	if f.piped {
		f.Base = f.Source.Values
	}
	props, err := f.properties()
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(props, func(name, _ string) bool {
		return !strings.HasPrefix(name, prefix) && !strings.HasPrefix(name, "config.providers")
	})
	return cli.ResolveProviders(props)
}

// Load reads and validates the settings, and warns of those that are ignored.
func (f *Flags) Load(log *slog.Logger) (*config.Config, error) {
	props, err := f.properties()
	if err != nil {
		return nil, err
	}
	props, err = cli.ResolveProviders(props)
	if err != nil {
		return nil, err
	}
	cfg, unknown, err := config.Parse(props)
	for _, name := range unknown { // warn before checking err, whose cause may be a misspelt name
		log.Warn("unknown setting, ignored", "name", f.Source.Printable(name))
	}
	if err != nil {
		return nil, err
	}
	for _, d := range cfg.Ignored() {
		log.Warn("setting has no effect", "name", d.Name, "reason", d.Reason)
	}
	for _, name := range cli.SortedKeys(props) {
		if config.BrokerDef(name) != nil && f.Source.HasUTF8(name) {
			WarnOfUTF8(log, name)
		}
	}
	err = cmp.Or(checkPrefixCase(props), checkJVMOptions(cfg, props), checkHTTPAddress(cfg.HTTPAddress), checkDistinctAddresses(cfg), stores.Check(cfg))
	if err != nil {
		return nil, err
	}
	return cfg, nil
}

// WarnOfUTF8 logs that a properties file has a setting whose value Kafka would read differently.
func WarnOfUTF8(log *slog.Logger, name string) {
	log.Warn("setting is read as UTF-8, but Kafka reads ISO-8859-1", "name", name, "remedy", `write \uXXXX escapes, which both read alike`)
}
