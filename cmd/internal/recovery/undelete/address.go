package undelete

// This file maintains the broker settings with the spare node's address and key, which only one run can have at a time.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/cmd/internal/admin/mirrors"
	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/cli"
	"seedlog/node/config"
	"seedlog/node/mirror"
)

// watchPoll is how often a run checks that the brokers still have its address.
const watchPoll = time.Second

var errOtherRun = errors.New("another `seedlog topic undelete` is running for this cluster: wait until it has ended")

// probe returns nil if a broker reaches a spare node.
func (t *target) probe(ctx context.Context, broker int32) error {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	return mirrors.Send(ctx, t.client.Broker(int(broker)), mirror.Request{Action: mirror.Match, Source: config.BackupSource, Pattern: "-"})
}

// checkReady fails if a broker cannot take part, or is busy with another run.
func (t *target) checkReady(ctx context.Context) error {
	for _, broker := range t.brokers {
		switch err := t.probe(ctx, broker); {
		case err == nil:
			return errOtherRun
		case errors.Is(err, kerr.InvalidConfig), errors.Is(err, mirror.ErrUnsupported):
			return fmt.Errorf("broker %d runs a release that cannot undelete topics: upgrade all nodes first", broker)
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return err
		}
	}
	return nil
}

// source returns the address that the brokers have, or "".
func (t *target) source(ctx context.Context) (addr string, err error) {
	described, err := t.admin.DescribeBrokerConfigs(ctx)
	for _, defaults := range described {
		err = cmp.Or(err, defaults.Err)
		for _, s := range defaults.Configs {
			if s.Key == config.BackupSourceServers {
				addr = s.MaybeValue()
			}
		}
	}
	return addr, err
}

// useSource gives the brokers the spare node's address and key, and waits until each has reached it.
func (t *target) useSource(ctx context.Context, addr, key string) error {
	// Another run may have begun during the restore. But a killed run may have left the address that this one now has.
	former, err := t.source(ctx)
	if err == nil && former != "" && former != addr {
		err = t.checkReady(ctx)
	}
	if err != nil {
		return err
	}

	if err := t.alterSource(ctx, addr, key); err != nil {
		return err
	}
	for _, broker := range t.brokers {
		if err := await(ctx, func() error { return t.probe(ctx, broker) }); err != nil {
			return fmt.Errorf("broker %d cannot reach this machine at %s, which --listen changes: %w", broker, addr, err)
		}
	}
	return nil
}

// watchSource returns an error once the brokers have lost the address, and nil if ctx ends first. A setting cannot be
// changed conditionally, so two runs can both pass the check in useSource. The one that was overwritten must stop.
func (t *target) watchSource(ctx context.Context, addr string) error {
	for backoff.Sleep(ctx, watchPoll) {
		if now, err := t.source(ctx); err == nil && now != addr {
			return fmt.Errorf("%s no longer has this run's address, probably because %w", config.BackupSourceServers, errOtherRun)
		}
	}
	return nil
}

// forgetSource takes the address and the key back, even after an interruption. It leaves any other address.
func (t *target) forgetSource(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), learnMax)
	defer cancel()

	var now string
	err := t.session.Retry(ctx, func() (err error) {
		now, err = t.source(ctx)
		return err
	})
	if err != nil || now == "" || now != addr {
		return err
	}
	return t.alterSource(ctx, "", "")
}

// alterSource changes both settings in one step. An empty value removes its setting.
func (t *target) alterSource(ctx context.Context, addr, key string) error {
	change := func(name, value string) kadm.AlterConfig {
		if value == "" {
			return kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
		}
		return kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
	}

	changes := []kadm.AlterConfig{change(config.BackupSourceServers, addr), change(config.BackupSourceKey, key)}
	return t.session.Retry(ctx, func() error { return alterError(t.admin.AlterBrokerConfigs(ctx, changes)) })
}
