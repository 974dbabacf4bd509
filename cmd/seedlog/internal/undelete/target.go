package undelete

// This file has the requests to the running cluster.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/mirrors"
	"seedlog/cmd/seedlog/internal/restorecmd"
	"seedlog/node/config"
	"seedlog/node/mirror"
	"seedlog/node/restore"
)

// The controller's settings of a mirror.
const (
	mirrorPrefix    = "mirror."
	stateSetting    = "mirror.state"
	sourceSetting   = "mirror.source"
	sourceIDSetting = "mirror.source.topic.id"
)

const (
	// learnMax is how long a broker may take to learn of a change, and to reach the spare node.
	learnMax  = 30 * time.Second
	learnPoll = 100 * time.Millisecond
)

// target is the cluster that gets the topics.
type target struct {
	client  *kgo.Client
	admin   *kadm.Client
	session *cli.Session
	id      string
	brokers []int32
}

func connect(ctx context.Context, cl *kgo.Client, notes io.Writer) (*target, error) {
	t := &target{client: cl, admin: kadm.NewClient(cl), session: cli.NewSession(cl, notes)}
	m, err := t.admin.BrokerMetadata(ctx)
	if err == nil && len(m.Brokers) == 0 {
		err = kerr.BrokerNotAvailable
	}
	t.id, t.brokers = m.Cluster, m.Brokers.NodeIDs()
	return t, err
}

// stageKind says what the cluster has under a topic's name.
type stageKind int

const (
	absent  stageKind = iota
	copying           // a topic that this command has created, and that still has its mirror settings
	foreign           // any other topic
)

type stage struct {
	kind stageKind
	// sourceID is the ID of the deleted topic that is being copied.
	sourceID  string
	overrides map[string]string
}

// stages reads the topics' settings, because Metadata hides a topic that is being copied.
func (t *target) stages(ctx context.Context, names []string) (map[string]stage, error) {
	all, err := cli.TopicConfigs(ctx, t.client, names)
	stages := map[string]stage{}
	for name, settings := range all {
		if len(settings) == 0 {
			continue
		}
		s := stage{kind: foreign, overrides: map[string]string{}}
		for _, x := range settings {
			if x.Source == kmsg.ConfigSourceDynamicTopicConfig {
				s.overrides[x.Name] = cli.Text(x.Value)
			}
		}
		if s.overrides[sourceSetting] == config.BackupSource {
			s.kind, s.sourceID = copying, s.overrides[sourceIDSetting]
		}
		stages[name] = s
	}
	return stages, err
}

// objectStore returns the store that a broker's settings name. The broker does not reveal secrets.
func (t *target) objectStore(ctx context.Context) (none config.ObjectStore, err error) {
	described, err := t.admin.DescribeBrokerConfigs(ctx, t.brokers[0])
	if err != nil {
		return none, err
	}
	props := map[string]string{}
	for _, broker := range described {
		if broker.Err != nil {
			return none, broker.Err
		}
		for _, s := range broker.Configs {
			if restorecmd.NamesStore(s.Key) && s.Value != nil && s.Source != kmsg.ConfigSourceDefaultConfig {
				props[s.Key] = *s.Value
			}
		}
	}

	cfg, _, err := config.Parse(props)
	if err != nil {
		return none, err
	} else if !cfg.ObjectStore().Named() {
		return none, errors.New("the brokers' settings name no object store")
	}
	return cfg.ObjectStore(), nil
}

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
			return errors.New("another `seedlog topic undelete` is running for this cluster: wait until it has ended")
		case errors.Is(err, kerr.InvalidConfig), errors.Is(err, mirror.ErrUnsupported):
			return fmt.Errorf("broker %d runs a release that cannot undelete topics: upgrade all nodes first", broker)
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return err
		}
	}
	return nil
}

// useSource gives the brokers the spare node's address, and waits until each has reached it.
func (t *target) useSource(ctx context.Context, addr string) error {
	if err := t.alterSource(ctx, kadm.AlterConfig{Op: kadm.SetConfig, Value: &addr}); err != nil {
		return err
	}

	for _, broker := range t.brokers {
		if err := await(ctx, func() error { return t.probe(ctx, broker) }); err != nil {
			return fmt.Errorf("broker %d cannot reach this machine at %s, which --listen changes: %w", broker, addr, err)
		}
	}
	return nil
}

// forgetSource takes the address back, even after an interruption.
func (t *target) forgetSource(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), learnMax)
	defer cancel()
	return t.alterSource(ctx, kadm.AlterConfig{Op: kadm.DeleteConfig})
}

func (t *target) alterSource(ctx context.Context, change kadm.AlterConfig) error {
	change.Name = config.BackupSourceServers
	return t.session.Retry(ctx, func() error { return alterError(t.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})) })
}

func alterError(results kadm.AlterConfigsResponses, err error) error {
	for _, r := range results {
		err = cmp.Or(err, cli.Detailed(r.Err, r.ErrMessage))
	}
	return err
}

// await repeats a check until it succeeds, for up to learnMax.
func await(ctx context.Context, check func() error) error {
	for began := time.Now(); ; {
		if err := check(); err == nil || time.Since(began) > learnMax {
			return err
		}
		if !backoff.Sleep(ctx, learnPoll) {
			return cli.ErrInterrupted
		}
	}
}

// ownSettings returns the settings that a deleted topic had, without those that the controller maintains.
func ownSettings(topic restore.Selected) map[string]string {
	settings := map[string]string{}
	for name, value := range topic.Settings {
		if !strings.HasPrefix(name, mirrorPrefix) && name != config.TieringGeneration {
			settings[name] = value
		}
	}
	return settings
}

// create creates the mirror. The controller refuses that if the name is taken, so no topic is ever replaced.
func (t *target) create(ctx context.Context, topic restore.Selected, replicas int16) error {
	// The mirror takes these settings from the spare node, where they keep every record.
	settings := ownSettings(topic)
	maps.DeleteFunc(settings, func(name, _ string) bool {
		return name == "retention.ms" || name == "retention.bytes" || strings.HasSuffix(name, ".compaction.lag.ms") || name == "remote.log.copy.disable"
	})
	req := mirror.Request{
		Action: mirror.Create, Source: config.BackupSource, Topics: []string{topic.Topic},
		ReplicationFactor: cmp.Or(replicas, int16(topic.Replicas)), Configs: settings,
	}

	err := t.session.Retry(ctx, func() error { return mirrors.Send(ctx, t.session, req) })
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}

	// If the name is taken, an attempt that seemed to fail may have created the mirror.
	s, err := t.awaitStage(ctx, topic.Topic, func(s stage) bool { return s.kind != absent })
	if err == nil && s.kind == foreign {
		return errExists(topic.Topic)
	}
	return err
}

func (t *target) awaitStage(ctx context.Context, topic string, reached func(stage) bool) (s stage, err error) {
	err = await(ctx, func() error {
		stages, err := t.stages(ctx, []string{topic})
		s = stages[topic]
		if err == nil && !reached(s) {
			return fmt.Errorf("the brokers do not show the change of topic %s", topic)
		}
		return err
	})
	return s, err
}

// finish replaces the settings of a promoted mirror by the topic's own, in one step.
func (t *target) finish(ctx context.Context, topic restore.Selected) error {
	stages, err := t.stages(ctx, []string{topic.Topic})
	now := stages[topic.Topic]
	switch {
	case err != nil || now.kind == foreign: // an earlier run has finished it
		return err
	case now.kind == absent:
		return errors.New("the topic was deleted again")
	}

	own := ownSettings(topic)
	var changes []kadm.AlterConfig
	for name, value := range own {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value})
	}
	for name := range now.overrides {
		if _, kept := own[name]; !kept && name != config.TieringGeneration {
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
		}
	}
	if err := t.session.Retry(ctx, func() error { return alterError(t.admin.AlterTopicConfigs(ctx, changes, topic.Topic)) }); err != nil {
		return err
	}

	_, err = t.awaitStage(ctx, topic.Topic, func(s stage) bool { return s.kind != copying })
	return err
}
