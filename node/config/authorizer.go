package config

import "strings"

// StandardAuthorizer is the value of authorizer.class.name that enables ACLs.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// Authorizer holds the settings of ACLs.
type Authorizer struct {
	Enabled      bool
	SuperUsers   []string
	AllowIfNoACL bool
}

func checkAuthorizer(_, class string) string {
	if class == "" || class == StandardAuthorizer {
		return ""
	}
	return noPlugins + ": for ACLs use " + StandardAuthorizer
}

func (c *Config) resolveAuthorizer() error {
	c.Authorizer = Authorizer{Enabled: c.text("authorizer.class.name") != "", AllowIfNoACL: c.flag("allow.everyone.if.no.acl.found")}
	c.ConsumerGroups.Authorized = c.Authorizer.Enabled
	for _, user := range strings.Split(c.text("super.users"), ";") {
		user = strings.TrimSpace(user)
		switch {
		case strings.Contains(user, ":"):
			c.Authorizer.SuperUsers = append(c.Authorizer.SuperUsers, user)
		case user != "" && c.Authorizer.Enabled:
			return &ValueError{Name: "super.users", Value: user, Why: "Expected User:NAME;User:NAME"}
		}
	}
	return nil
}
