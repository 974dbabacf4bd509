// Package security connects nodes and clients to this machine's key stores, JAAS file and OAuth
// identity provider.
package security

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"time"

	"seedlog/clock/task"
	"seedlog/cmd/internal/security/oauth"
	"seedlog/cmd/internal/security/tlsconfig"
	"seedlog/net"
	"seedlog/node/config"
	"seedlog/node/sasl"
)

// Provider implements node.SecurityProvider for connections of net/tcp.
type Provider struct {
	// Log hears of failures that the node survives.
	Log *slog.Logger
}

var jaasOption = regexp.MustCompile(`-Djava\.security\.auth\.login\.config==?["']?(?:file:)?([^\s"']+)`)

// LoginModules returns the first of the sections that the JAAS file has. Like Kafka's scripts, it
// finds the file through -Djava.security.auth.login.config in KAFKA_OPTS.
func (Provider) LoginModules(sections ...string) ([]sasl.LoginModule, error) {
	option := jaasOption.FindStringSubmatch(os.Getenv("KAFKA_OPTS"))
	if option == nil {
		return nil, nil
	}
	text, err := os.ReadFile(option[1])
	if err != nil {
		return nil, fmt.Errorf("the JAAS file in KAFKA_OPTS: %w", err)
	}
	file, err := sasl.ParseJAASFile(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", option[1], err)
	}
	for _, name := range sections {
		if modules := file[name]; modules != nil {
			return modules, nil
		}
	}
	return nil, nil
}

// LoadTLS implements node.SecurityProvider.
func (Provider) LoadTLS(_ *task.T, s config.Security, previous net.TLS) (net.TLS, error) {
	old, _ := previous.(*tlsconfig.Config)
	c, err := tlsconfig.Load(s, old)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// TokenValidator implements node.SecurityProvider.
func (p Provider) TokenValidator(_ *task.T, s config.Security, m sasl.LoginModule) (func(*task.T, string) (sasl.Identity, error), error) {
	v, err := oauth.NewValidator(s, m, p.Log)
	if err != nil {
		return nil, err
	}
	return func(_ *task.T, token string) (sasl.Identity, error) { return v.Validate(token, time.Now()) }, nil
}

// TokenSource implements node.SecurityProvider.
func (Provider) TokenSource(_ *task.T, s config.Security, m sasl.LoginModule) (func(*task.T) (string, error), error) {
	source, err := oauth.NewSource(s, m)
	if err != nil {
		return nil, err
	}
	return func(*task.T) (string, error) { return source.Token(time.Now()) }, nil
}
