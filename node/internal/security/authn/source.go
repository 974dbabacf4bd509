package authn

import (
	"fmt"
	"strings"

	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/config"
	"seedlog/node/peer"
	"seedlog/node/sasl"
)

// sourceCredentials secure the connections to a mirror source.
type sourceCredentials struct {
	tls task.Published[net.TLS]
	login
}

// TLS implements peer.Credentials.
func (c *sourceCredentials) TLS() net.TLS { return *c.tls.Load() }

// SourceCredentials loads the credentials for a mirror source. The returned function reads the key store and the
// trust store again if their files have changed. After an error, the previous stores stay in use.
func (m *Manager) SourceCredentials(t *task.T, s config.MirrorSource) (_ peer.Credentials, reload func(*task.T) error, err error) {
	c := new(sourceCredentials)
	c.tls.Init(t.Runtime(), new(net.TLS))
	mechanism := strings.ToUpper(s.Security["sasl.mechanism"])
	if m.env.Provider == nil && (s.Protocol.UsesTLS() || mechanism == sasl.OAuthBearer) {
		return nil, nil, errNoProvider
	}
	if s.Protocol.UsesSASL() {
		if err := sasl.CheckMechanism(mechanism); err != nil {
			return nil, nil, fmt.Errorf("sasl.mechanism: %w", err)
		}
		module, err := sasl.FindModule(mechanism, s.Security["sasl.jaas.config"], nil)
		if err == nil {
			c.login, err = m.newLogin(t, mechanism, s.Security, module)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	reload = func(t *task.T) error {
		if !s.Protocol.UsesTLS() {
			return nil
		}
		tls, err := m.env.Provider.LoadTLS(t, s.Security, c.TLS())
		if err == nil {
			c.tls.Store(&tls)
		}
		return err
	}
	return c, reload, reload(t)
}
