package livenode

import (
	"seedlog/clock/task"
	"seedlog/cmd/internal/jvm"
	"seedlog/cmd/internal/security"
	"seedlog/net"
	"seedlog/node/config"
	"seedlog/node/sasl"
)

// jvmSecurity is a security.Provider that applies the JVM options in the environment.
type jvmSecurity struct{ security.Provider }

func (jvmSecurity) LoginModules(sections ...string) ([]sasl.LoginModule, error) {
	options, err := jvm.FromEnvironment()
	if err != nil {
		return nil, err
	}
	return options.LoginModules(sections...)
}

func (p jvmSecurity) LoadTLS(t *task.T, s config.Security, previous net.TLS) (net.TLS, error) {
	options, err := jvm.FromEnvironment()
	if err != nil {
		return nil, err
	}
	return p.Provider.LoadTLS(t, options.WithTrustStore(s), previous)
}

func (p jvmSecurity) TokenValidator(t *task.T, s config.Security, m sasl.LoginModule) (func(*task.T, string) (sasl.Identity, error), error) {
	options, err := jvm.FromEnvironment()
	if err != nil {
		return nil, err
	}
	return p.Provider.TokenValidator(t, s, options.ForIdentityProvider(m))
}

func (p jvmSecurity) TokenSource(t *task.T, s config.Security, m sasl.LoginModule) (func(*task.T) (string, error), error) {
	options, err := jvm.FromEnvironment()
	if err != nil {
		return nil, err
	}
	return p.Provider.TokenSource(t, s, options.ForIdentityProvider(m))
}
