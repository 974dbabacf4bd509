package node

import (
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/internal/limits/throttle"
	"seedlog/node/internal/security/authn"
	"seedlog/node/meta"
	"seedlog/node/quorum"
)

// SecurityProvider gives a node what TLS and SASL need from outside: key stores, a JAAS file and an
// OAuth identity provider.
type SecurityProvider = authn.Provider

// loadSecurity reads the certificates and SASL settings, so that a mistake in them stops the
// node before it touches a directory.
func (l *life) loadSecurity(t *task.T) (err error) {
	l.authn, err = authn.New(t, authn.Env{
		Provider: l.h.Security, Entropy: l.h.Entropy, Events: l.h.Events, Credentials: l.scramCredentials,
	}, l.cfg)
	return err
}

// checkSecurity checks the listeners under the dynamic settings on disk. What only Kafka can use is
// an obstacle only in a takeover: later, the metadata on disk may be older than its remedy.
func (l *life) checkSecurity(t *task.T, in *quorum.Inspection) error {
	if n := in.Image.NumDelegationTokens(); n > 0 && l.cfg.DelegationTokens().Secret == "" && in.Image.RegisteredByKafka(l.cfg.NodeID) {
		in.Obstacles = append(in.Obstacles, fmt.Errorf("the metadata contains delegation tokens (%d): set delegation.token.secret.key as in Kafka, or run kafka-delegation-tokens --expire", n))
	}
	if !l.authn.Secures() {
		return nil
	}
	own := in.Image.Config(meta.BrokerResource, fmt.Sprint(l.cfg.NodeID)).Map()
	obstacles, err := l.authn.CheckStart(t, l.cfg.WithDynamic(own, in.Image.Config(meta.BrokerResource, "").Map()))
	if in.Image.RegisteredByKafka(l.cfg.NodeID) {
		in.Obstacles = append(in.Obstacles, obstacles...)
	}
	return err
}

// loadCredentials reads the SCRAM credentials that a controller listener uses until there is an image.
func (l *life) loadCredentials(t *task.T) (err error) {
	if slices.ContainsFunc(l.cfg.ControllerListeners, l.authn.AcceptsScram) {
		l.storedCredentials, err = l.quorum.StoredCredentials(t)
	}
	return err
}

func (l *life) scramCredentials() *meta.Image {
	image := l.image.Load()
	if image.MetadataVersion() == 0 && l.storedCredentials != nil {
		return l.storedCredentials
	}
	return image
}

// loadQuotas sets up the quotas and connection limits that all listeners share.
func (l *life) loadQuotas(t *task.T) error {
	l.usage = throttle.NewUsage(l.h.RT, l.cfg.Quotas, l.h.Events)
	l.connections = throttle.NewConnections(t, l.usage, l.h.Net, l.cfg)
	return nil
}
