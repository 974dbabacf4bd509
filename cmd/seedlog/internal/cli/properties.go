package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/security"
	"seedlog/node/config"
)

// ReadProperties reads a Java properties file.
func ReadProperties(name string) (map[string]string, error) {
	text, err := readSettingsFile(name)
	if err != nil {
		return nil, err
	}
	props, err := config.ParseProperties(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return props, nil
}

// ResolveProviders replaces the placeholders of config.providers with this machine's values.
func ResolveProviders(props map[string]string) (map[string]string, error) {
	return config.ResolveProviders(props, config.ProviderEnv{LookupEnv: os.LookupEnv, ReadFile: readSettingsFile, RealPath: realPath})
}

func readSettingsFile(name string) ([]byte, error) {
	text, err := ReadFile(name, config.MaxPropertiesBytes)
	return ToUTF8(text), err
}

func realPath(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}

// commandConfigOptions returns the client options of --command-config, which it reads once.
func (f *ClientFlags) commandConfigOptions() ([]kgo.Opt, error) {
	if f.commandConfig == "" || f.configured != nil {
		return f.configured, nil
	}
	props, err := ReadProperties(f.commandConfig)
	if err == nil {
		props, err = ResolveProviders(props)
	}
	if err != nil {
		return nil, err
	}
	opts, err := security.ClientOptions(props)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.commandConfig, err)
	}
	for _, name := range SortedKeys(props) {
		family, _, _ := strings.Cut(name, ".")
		switch {
		case name == "client.id":
			opts = append(opts, kgo.ClientID(strings.TrimSpace(props[name])))
		case name == "bootstrap.servers":
			if !f.command.Flags().Changed("bootstrap-server") {
				f.Brokers = config.SplitList(props[name])
			}
		case name != "security.protocol" && family != "ssl" && family != "sasl" && family != "config":
			f.command.PrintErrf("warning: %s: the property %q is ignored\n", f.commandConfig, name)
		}
	}
	f.configured = append([]kgo.Opt{}, opts...)
	return f.configured, nil
}
