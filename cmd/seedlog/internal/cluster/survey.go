package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
)

// Survey holds what `cluster info`, `cluster health` and `quorum describe` report. Unlike those commands, a
// survey continues if the user is not authorized to read one of its parts.
type Survey struct {
	ClusterID   string
	Brokers     []Broker
	Unreachable []UnreachableBroker
	Topics      kadm.TopicDetails
	// Dirs has an entry for each broker that is active and reachable.
	Dirs []cli.BrokerDirs

	// Quorum and Health are nil if the corresponding error is set.
	Quorum               *quorumState
	Health               *Health
	QuorumErr, HealthErr error
}

// ReadSurvey surveys a cluster. A quorum that does not respond within quorumWait counts as having no leader.
func ReadSurvey(ctx context.Context, cl *kgo.Client, quorumWait time.Duration) (*Survey, error) {
	var s State
	if err := s.readBrokers(ctx, cl); err != nil {
		return nil, err
	}
	if err := s.readTopics(ctx, cl); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, quorumWait)
	defer cancel()
	err := s.readController(limited, cl)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		s.Controller, s.noQuorum, err = -1, fmt.Errorf("%w: no response in %v", errNoLeader, quorumWait), nil
	}
	out := &Survey{ClusterID: s.ClusterID, Brokers: s.Brokers, Topics: s.topics, Quorum: s.quorum, QuorumErr: err, HealthErr: err}
	if err == nil {
		out.QuorumErr = s.noQuorum
		out.Health, out.HealthErr = s.checkHealth(ctx, cl)
	}
	if h := out.Health; h != nil {
		// If ctx ended during the check, the report lists the brokers that were not checked.
		out.Unreachable, out.Dirs, out.HealthErr = h.Unreachable, h.dirs, nil
	} else {
		out.Unreachable = s.unreachable(ctx, cl)
		out.Dirs = cli.LogDirs(ctx, cl, s.usable(out.Unreachable), nil)
	}
	return out, nil
}
