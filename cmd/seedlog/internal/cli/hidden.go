package cli

// Metadata leaves out the topics that the user may not describe. A command that says that a broker can
// go must not take them for absent.

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// CheckNoneHidden fails if a broker's log directories hold a topic that the user may not describe.
// listed reports whether the metadata has a topic. Any other is hidden, or was just created or deleted.
func CheckNoneHidden(ctx context.Context, cl *kgo.Client, broker int32, dirs kadm.DescribedLogDirs, listed func(topic string) bool) error {
	unlisted := map[string]bool{}
	dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if !listed(p.Topic) {
			unlisted[p.Topic] = true
		}
	})
	for _, name := range SortedKeys(unlisted) {
		if hidden, err := isHidden(ctx, cl, name); err != nil {
			return err
		} else if hidden {
			return fmt.Errorf("broker %d has replicas of topic %s, and the command needs DESCRIBE on all of its topics: %w", broker, name, kerr.TopicAuthorizationFailed)
		}
	}
	return nil
}

// WarnOfHiddenTopics is for a broker that is down, and cannot list its replicas. It asks for a name that
// only a permission for all topics would cover.
func WarnOfHiddenTopics(ctx context.Context, cl *kgo.Client, broker int32, w io.Writer) {
	if hidden, _ := isHidden(ctx, cl, "any-topic.seedlog"); hidden {
		fmt.Fprintf(w, "Warning: you lack DESCRIBE on all topics, so broker %d may have replicas that this command does not see.\n", broker)
	}
}

func isHidden(ctx context.Context, cl *kgo.Client, topic string) (bool, error) {
	topics, err := Topics(ctx, cl, topic)
	return errors.Is(topics[topic].Err, kerr.TopicAuthorizationFailed), err
}
