package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"seedlog/cmd/seedlog/internal/cli"
)

// Paths and the default cluster ID of the apache/kafka image.
const (
	imageConfigFile = "/mnt/shared/config/server.properties"
	imageSecretsDir = "/etc/kafka/secrets"
	imageDataDir    = "/var/lib/kafka/data"
	imageClusterID  = "5L6g3nShT-eMCtK--X86sw"
)

// ContainerCommand returns `seedlog container`.
func ContainerCommand() *cobra.Command {
	var f startFlags
	c := &cobra.Command{
		Use:   "container",
		Short: "Format and run a node from the variables of the apache/kafka image",
		Long: `Format and run a node from the variables of the apache/kafka image.

KAFKA_NUM_PARTITIONS sets num.partitions: "_" stands for ".", "__" for "_" and "___" for "-".
The variables override the properties file, by default ` + imageConfigFile + `.
Directories that are not formatted yet are formatted with CLUSTER_ID.`,
		Example: "  KAFKA_LOG_DIRS=/tmp/seedlog KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092 seedlog container",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			file, err := cli.ReadProperties(cmp.Or(f.file, imageConfigFile))
			if err != nil && (f.file != "" || !errors.Is(err, fs.ErrNotExist)) {
				return err
			}
			if f.base, err = containerSettings(file, os.Environ(), imageSecretsDir); err != nil {
				return err
			}
			cfg, err := f.Load(slog.New(slog.DiscardHandler)) // run logs the warnings
			if err != nil {
				return err
			}
			format := formatFlags{clusterID: cmp.Or(os.Getenv("CLUSTER_ID"), imageClusterID), ignore: true}
			format.controllers = os.Getenv("KAFKA_INITIAL_CONTROLLERS")
			format.noControllers = len(cfg.Voters)+len(cfg.BootstrapServers) > 0
			format.standalone = cfg.IsController && !format.noControllers
			if err := format.format(c.OutOrStdout(), cfg); err != nil {
				return err
			}
			return f.run()
		},
	}
	f.register(c)
	return c
}

var (
	settingSeparators = strings.NewReplacer("___", "-", "__", "_", "_", ".")
	listenerHost      = regexp.MustCompile(`://[^,]*:`)
)

// containerSettings merges a properties file with the KAFKA_ variables. Variables for the JVM become
// unknown settings, which are reported as ignored.
func containerSettings(file map[string]string, environ []string, secretsDir string) (map[string]string, error) {
	props := map[string]string{}
	maps.Copy(props, file)
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if name, ok := strings.CutPrefix(name, "KAFKA_"); ok && name != "INITIAL_CONTROLLERS" && name != "OPTS" {
			props[settingSeparators.Replace(strings.ToLower(name))] = value
		}
	}
	setDefault := func(name, value string) { props[name] = cmp.Or(props[name], value) }
	if props["listeners"] == "" {
		setDefault("advertised.listeners", "PLAINTEXT://localhost:9092")
		props["listeners"] = listenerHost.ReplaceAllString(props["advertised.listeners"], "://0.0.0.0:")
	}
	if props["process.roles"] == "" {
		for name, value := range quickStart {
			setDefault(name, value)
		}
	}
	if props["log.dir"] == "" {
		setDefault("log.dirs", imageDataDir)
	}
	return props, resolveSecrets(props, secretsDir)
}

// resolveSecrets replaces the image's references to files in its secrets directory with settings.
func resolveSecrets(props map[string]string, dir string) error {
	for _, prefix := range []string{"ssl.key.", "ssl.keystore.", "ssl.truststore."} {
		if name := props[prefix+"filename"]; name != "" {
			props[prefix+"location"] = filepath.Join(dir, name)
		}
		if name := props[prefix+"credentials"]; name != "" {
			password, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				return fmt.Errorf("reading %spassword: %w", prefix, err)
			}
			props[prefix+"password"] = strings.TrimRight(string(password), "\r\n")
		}
		delete(props, prefix+"filename")
		delete(props, prefix+"credentials")
	}
	return nil
}
