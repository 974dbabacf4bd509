package cli

// This file fills in the connection flags that a command was not given: first from the environment, and then from a profile.

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"seedlog/node/config"
)

// The environment variables. `seedlog test` sets those for the brokers and the registry.
const (
	BrokersVariable    = "SEEDLOG_BOOTSTRAP_SERVERS"
	ConfigVariable     = "SEEDLOG_COMMAND_CONFIG"
	RegistryVariable   = "SEEDLOG_SCHEMA_REGISTRY_URL"
	ProfileVariable    = "SEEDLOG_PROFILE"
	ProfileDirVariable = "SEEDLOG_PROFILE_DIR"
)

// readOnly names the commands that change nothing. All others say which cluster they have taken from a profile.
var readOnly = []string{
	"list", "describe", "get", "status", "info", "health", "check", "safe-to-stop", "log-dirs", "find-hanging", "duplicates", "consume", "export", "ui",
}

// profileFlag is --profile. Through it, Execute finds a command's ClientFlags.
type profileFlag struct {
	owner *ClientFlags
	name  string
	named bool // by the flag or the variable, and not by being the current one
	// file is nil unless the command uses the profile.
	file *PropertiesFile
}

func (p *profileFlag) String() string { return p.name }
func (p *profileFlag) Type() string   { return "string" }

func (p *profileFlag) Set(name string) error {
	if name == "" { // as from an unset shell variable
		return errors.New("name a profile")
	}
	p.name = name
	p.named = true
	return nil
}

// RegisterProfile adds --profile, and lets the environment and the profile stand in for the connection flags.
func (f *ClientFlags) RegisterProfile(c *cobra.Command) {
	f.profile.owner = f
	c.Flags().Var(&f.profile, "profile", "take the addresses and client properties from this profile instead of the current one")
}

func applyDefaults(c *cobra.Command) error {
	flag := c.Flags().Lookup("profile")
	if flag == nil {
		return nil
	}
	p := flag.Value.(*profileFlag)
	if name := os.Getenv(ProfileVariable); !p.named && name != "" {
		_ = p.Set(name)
	}
	if !p.named {
		var err error
		if p.name, err = UserProfiles().Current(); err != nil {
			return err
		}
	}

	f := p.owner
	if !c.Flags().Changed("command-config") {
		f.commandConfig = os.Getenv(ConfigVariable)
	}
	if p.name == "" && os.Getenv(BrokersVariable) == "" {
		return nil
	}
	given, err := f.givenBrokers()
	if err != nil || p.name == "" {
		return err
	}
	if err := f.applyProfile(given); err != nil {
		return err
	}
	if c.Flags().Changed("profile") {
		sameCluster = " --profile " + p.name
	} else if p.file == nil && c.Flags().Changed(f.brokersFlag) {
		sameCluster = " -b " + Cell(strings.Join(given, ","))
	}
	return nil
}

// sameCluster is set once, before a process runs its command.
var sameCluster string

// SameCluster returns what a suggested command must end with, so that it does not go to the current profile's cluster instead
// of this command's. It is usually empty.
func SameCluster() string { return sameCluster }

// givenBrokers returns the brokers that flags or the environment name, if any.
func (f *ClientFlags) givenBrokers() ([]string, error) {
	flags := f.command.Flags()
	if flags.Changed(f.brokersFlag) {
		return f.Brokers, nil
	}
	inFile := ""
	if f.commandConfig != "" {
		if err := f.readCommandConfig(); err != nil {
			return nil, err
		}
		inFile = f.file.Values[BrokersProperty]
	}
	inVariable := os.Getenv(BrokersVariable)
	if inVariable == "" || (inFile != "" && flags.Changed("command-config")) {
		return config.SplitList(inFile), nil // commandConfigOptions sets f.Brokers, once it has resolved the placeholders
	}

	if f.profile.name != "" && flags.Changed("profile") && f.brokersFlag != "" {
		f.command.PrintErrf("Warning: %s replaces the brokers of the profile %s.\n", BrokersVariable, f.profile.name)
	}
	f.SetBrokers(config.SplitList(inVariable))
	return f.Brokers, nil
}

// applyProfile takes from the profile what is still missing. The current profile is left out if other brokers than its own
// are given, so that its login does not go to another cluster.
func (f *ClientFlags) applyProfile(given []string) error {
	p := &f.profile
	file, err := UserProfiles().Read(p.name)
	var own []string
	if err == nil {
		own = config.SplitList(file.Values[BrokersProperty])
	}
	isOwn := func(address string) bool { return slices.Contains(addresses(own), address) }
	if !p.named && len(given) > 0 && !slices.ContainsFunc(addresses(given), isOwn) {
		return nil
	} else if err != nil {
		return err
	}

	p.file = file
	if f.commandConfig == "" {
		f.commandConfig = file.Path
		f.file = file
	}
	if len(given) == 0 && len(own) > 0 && f.brokersFlag != "" {
		f.SetBrokers(own)
		if !f.command.Flags().Changed("bootstrap-controller") {
			f.announce(strings.Join(own, ","))
		}
	}
	return nil
}

// SetBrokers replaces the brokers, also those of the client properties.
func (f *ClientFlags) SetBrokers(brokers []string) {
	f.Brokers = brokers
	f.brokersSet = true
}

// LeaveCurrentProfile is for a second cluster, which must not get the login of a profile that the command has not named.
func (f *ClientFlags) LeaveCurrentProfile() {
	if f.propertiesAreProfile() && !f.profile.named {
		f.commandConfig = ""
		f.file = nil
		f.configured = nil
	}
}

// announce names the addresses that a command has taken from the profile, unless the command changes nothing.
func (f *ClientFlags) announce(addresses string) {
	commits := f.command.Name() == "consume" && slices.ContainsFunc([]string{"group", "share-group"}, f.command.Flags().Changed)
	if commits || !slices.Contains(readOnly, f.command.Name()) {
		f.command.PrintErrf("Using profile %s: %s\n", f.profile.name, Cell(addresses))
	}
}

// DefaultRegistry returns the URLs of the schema registry that the environment or the profile names, or "".
func (f *ClientFlags) DefaultRegistry() string {
	inVariable := os.Getenv(RegistryVariable)
	if inVariable == "" && f.profileRegistry() != "" {
		f.announce(WithoutLogins(f.profileRegistry()))
	}
	return cmp.Or(inVariable, f.profileRegistry())
}

func (f *ClientFlags) profileRegistry() string {
	if f.profile.file == nil {
		return ""
	}
	return strings.TrimSpace(f.profile.file.Values[RegistryProperty])
}

// HasLoginFor reports whether the client properties are meant for a registry. Those of the current profile are only for its own.
func (f *ClientFlags) HasLoginFor(urls string) bool {
	return !f.propertiesAreProfile() || f.profile.named || urls == f.profileRegistry()
}

func (f *ClientFlags) propertiesAreProfile() bool { return f.file != nil && f.file == f.profile.file }
