package server

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/adapter/jvm"
	"seedlog/cmd/internal/adapter/stores"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/config"
)

// quickStart holds the settings of a node without a properties file: a single broker with one replica of each
// internal topic.
var quickStart = map[string]string{
	"listeners":                                        "PLAINTEXT://127.0.0.1:9092",
	"offsets.topic.replication.factor":                 "1",
	"transaction.state.log.replication.factor":         "1",
	"transaction.state.log.min.isr":                    "1",
	"share.coordinator.state.topic.replication.factor": "1",
	"share.coordinator.state.topic.min.isr":            "1",
	"group.initial.rebalance.delay.ms":                 "0",
}

// laptopSettings returns what a system adds to quickStart and to the settings of `seedlog dev`, as name=value. On macOS each
// sync empties the drive's cache, so the first group or transaction would wait seconds for 50 new partitions.
func laptopSettings(system string) []string {
	if system != "darwin" {
		return nil
	}
	return []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3"}
}

// NodeFlags holds the command-line flags that determine a node's settings.
type NodeFlags struct {
	file, dataDir, listen string
	set                   []string
	// base, if set, supplies the settings instead of the properties file or quickStart.
	base map[string]string
	// source is the file that the settings were read from, or nil.
	source *cli.PropertiesFile
	// piped is set if that file, such as /dev/stdin, can be read only once.
	piped bool
}

// Register adds the flags to a command.
func (f *NodeFlags) Register(c *cobra.Command) {
	c.Flags().StringVarP(&f.file, "config", "c", "", "properties file, in Kafka's names")
	c.Flags().StringVar(&f.dataDir, "data-dir", "", "directory of the data (log.dirs)")
	c.Flags().StringVar(&f.listen, "listen", "", "host:port to listen on (listeners)")
	c.Flags().StringArrayVar(&f.set, "set", nil, "a setting, name=value; may be repeated")
	c.Flags().Var(c.Flags().Lookup("set").Value, "override", "the same as --set")
}

// properties returns the node's settings. It starts from f.base, the properties file or quickStart, and
// applies the command-line flags on top.
func (f *NodeFlags) properties() (map[string]string, error) {
	props, set := make(map[string]string), f.set
	if f.base != nil {
		maps.Copy(props, f.base)
	} else if f.file == "" {
		maps.Copy(props, quickStart)
		set = append(laptopSettings(runtime.GOOS), set...)
	} else {
		var err error
		if f.source, err = cli.ReadPropertiesFile(f.file); err != nil {
			return nil, err
		}
		maps.Copy(props, f.source.Values)
		info, err := os.Stat(f.file)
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

// reread implements node.Host.ReadSettings. It has a value receiver, so that it leaves f.source as it was.
func (f NodeFlags) reread(prefix string) (map[string]string, error) {
	if f.piped {
		f.base = f.source.Values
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
	for _, name := range unknown { // warn before checking err, whose cause may be a misspelt name
		log.Warn("unknown setting, ignored", "name", f.source.Printable(name))
	}
	if err != nil {
		return nil, err
	}
	for _, d := range cfg.Ignored() {
		log.Warn("setting has no effect", "name", d.Name, "reason", d.Reason)
	}
	for _, name := range cli.SortedKeys(props) {
		if config.BrokerDef(name) != nil && f.source.HasUTF8(name) {
			warnOfUTF8(log, name)
		}
		if config.BrokerDef(name) != nil && strings.HasPrefix(name, config.TopicPolicyPrefix) && !cfg.IsController {
			log.Warn("setting has no effect", "name", name, "reason", "only controllers enforce topic policies; set it with `seedlog config alter --broker-defaults`")
		}
	}
	if err := cmp.Or(checkPrefixCase(props), checkJVMOptions(cfg, props), checkHTTPAddress(cfg.HTTPAddress), checkDistinctAddresses(cfg), stores.Check(cfg)); err != nil {
		return nil, err
	}
	return cfg, nil
}

func warnOfUTF8(log *slog.Logger, name string) {
	log.Warn("setting is read as UTF-8, but Kafka reads ISO-8859-1", "name", name, "remedy", `write \uXXXX escapes, which both read alike`)
}

// checkHTTPAddress checks the syntax of http.address. Otherwise `storage check`, which never binds the
// address, would miss a malformed one.
func checkHTTPAddress(addr string) error {
	if addr == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		return fmt.Errorf("http.address (--http) must be a free host:port: %w", err)
	}
	return nil
}

// checkDistinctAddresses refuses listeners that can never be bound together. Binding would report the address as in
// use, and a service manager would keep restarting the node.
func checkDistinctAddresses(cfg *config.Config) error {
	all := slices.Clone(cfg.Listeners)
	if host, text, err := net.SplitHostPort(cfg.HTTPAddress); err == nil {
		port, _ := strconv.ParseInt(text, 10, 32) // the name of a service gives 0, which is not compared
		all = append(all, config.Listener{Name: "http.address", Host: host, Port: int32(port)})
	}
	for i, a := range all {
		for _, b := range all[:i] {
			if a.Port != 0 && a.Port == b.Port && (a.Host == b.Host || a.Host == "" || b.Host == "") {
				return fmt.Errorf("each listener must have a different port, but %s and %s both use %d", b.Name, a.Name, a.Port)
			}
		}
	}
	return nil
}

// checkPrefixCase refuses a security setting such as listener.name.CLIENT.x if listener.name.client.x or plain
// x has a different value. Seedlog would use the setting with capitals, whereas Kafka ignores it.
func checkPrefixCase(props map[string]string) error {
	for _, name := range cli.SortedKeys(props) {
		lower := strings.ToLower(name)
		if name == lower || !config.IsSecurity(name) {
			continue
		}
		_, general, _ := strings.Cut(strings.TrimPrefix(lower, "listener.name."), ".")
		for _, other := range []string{lower, general} {
			if value, set := props[other]; set && value != props[name] {
				return fmt.Errorf("%s has capitals, so Kafka ignores it and uses %s: remove it, or write it in lower case", name, other)
			}
		}
	}
	return nil
}

// checkJVMOptions returns an error if the JVM options in the environment, such as KAFKA_OPTS, include a
// security option that Kafka would apply to this node but Seedlog cannot.
func checkJVMOptions(cfg *config.Config, props map[string]string) error {
	var protocols []config.Protocol
	for _, l := range cfg.Listeners {
		protocols = append(protocols, cfg.Protocol(l.Name))
	}
	for _, name := range cfg.ControllerListeners {
		protocols = append(protocols, cfg.Protocol(name))
	}
	if slices.Max(protocols) == config.Plaintext {
		return nil
	}
	options, err := jvm.FromEnvironment()
	if err != nil {
		return err
	}
	return options.Check(props, protocols...)
}
