package declared

// This file tells the settings that someone has chosen from those that the cluster has stored by itself.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/config"
)

const minISR = "min.insync.replicas"

// isMaintained reports whether a setting holds the state of a mirror, of tiering or of a move. It has no meaning in
// another cluster, or at another time.
func isMaintained(name, value string) bool {
	switch {
	case strings.HasPrefix(name, "mirror."):
		return name != "mirror.throttled.rate"
	case strings.HasSuffix(name, ".replication.throttled.replicas"):
		return value != "*" // a reassignment lists single replicas
	}
	return name == config.TieringGeneration || name == "reassignment.throttled.rate.override"
}

// readChosenSettings is like readSettings, but leaves out a min.insync.replicas that the controller has stored.
//
// With eligible leader replicas (KIP-966), the controller copies its static value into the dynamic defaults. Kafka's API
// does not tell who has stored a value, so one that equals the static value counts as that copy.
// In an export, the copy would lower the default of another cluster whose own static value is higher.
func (s *state) readChosenSettings(ctx context.Context, broker kmsg.Requestor) error {
	if err := s.readSettings(ctx, broker); err != nil || s.settings[minISR] == nil {
		return err
	}
	static, err := readStatic(ctx, broker, minISR, "process.roles")
	if err != nil {
		return reading("static settings", err)
	}
	value, isSet := static[minISR]
	// A dedicated controller has its own file, which often leaves this setting at its default of 1.
	mayBeDefault := !isSet || !strings.Contains(static["process.roles"], "controller")
	if s.settings.has(minISR, value) || (mayBeDefault && s.settings.has(minISR, "1")) {
		delete(s.settings, minISR)
	}
	return nil
}

// readStatic returns those of the named settings that the broker's properties file has. The broker's ID is unknown, so
// the request names all brokers. A broker describes only itself, and returns an error for each of the others.
func readStatic(ctx context.Context, broker kmsg.Requestor, names ...string) (map[string]string, error) {
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	for _, b := range cluster.Brokers {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(b.NodeID), ConfigNames: names,
		})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	own := slices.IndexFunc(resp.Resources, func(r kmsg.DescribeConfigsResponseResource) bool { return r.ErrorCode == 0 })
	if own < 0 {
		return nil, nil // a fenced broker is not in the metadata
	}
	static := map[string]string{}
	for _, c := range resp.Resources[own].Configs {
		for _, layer := range c.ConfigSynonyms {
			if layer.Source == kmsg.ConfigSourceStaticBrokerConfig && layer.Value != nil {
				static[c.Name] = *layer.Value
			}
		}
	}
	return static, nil
}

func (stored storedSettings) has(name, value string) bool {
	return stored[name] != nil && sameValue(*stored[name], value)
}
