package declared

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"seedlog/cmd/internal/registry/store"
	"seedlog/node/config"
	"seedlog/node/mirror"
)

// Sections are the parts of a file.
func Sections() []string { return []string{"settings", "topics", "users", "acls", "quotas"} }

// Export writes the file that describes a cluster, without the given sections. The file has no passwords, no sensitive
// settings, no internal topics and no settings that the cluster maintains. Export writes nothing if it cannot read a
// section. The warnings say what to check before the file is applied to another cluster.
func Export(ctx context.Context, broker kmsg.Requestor, skip []string, w io.Writer) (warnings []string, err error) {
	s := &state{topics: map[string]*storedTopic{}}
	readers := map[string]func(context.Context, kmsg.Requestor) error{
		"settings": s.readChosenSettings, "topics": s.readAllTopics, "users": s.readUsers, "acls": s.readACLs, "quotas": s.readQuotas,
	}
	for _, section := range Sections() {
		if slices.Contains(skip, section) {
			continue
		}
		if err := readers[section](ctx, broker); err != nil && !errors.Is(err, kerr.SecurityDisabled) {
			return nil, err
		}
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(s.topics)), func(t *storedTopic) bool { return t.mayBeMoving }) {
		if err := s.readMoves(ctx, broker, nil); ctx.Err() != nil {
			return nil, ctx.Err()
		} else if err != nil {
			warnings = append(warnings, fmt.Sprintf("a topic that is being moved may have too many replicas in the file: %v", err))
		}
	}
	return append(warnings, s.exportWarnings()...), s.exported().write(w)
}

func (f exportedFile) write(w io.Writer) error {
	var root yaml.Node
	if err := root.Encode(f); err != nil {
		return err
	}
	markLiterals(&root)
	e := yaml.NewEncoder(w)
	e.SetIndent(2)
	return errors.Join(e.Encode(&root), e.Close())
}

func (s *state) exportWarnings() (warnings []string) {
	// These may be someone's choice. But the first may also be a copy of an earlier static value, and a restore stores the second.
	for _, weak := range [][2]string{{minISR, "1"}, {config.BackupRecords, "false"}} {
		if s.settings.has(weak[0], weak[1]) {
			warnings = append(warnings, fmt.Sprintf("the file sets %s=%s for all brokers, which can weaken another cluster", weak[0], weak[1]))
		}
	}
	for _, name := range sortedNames(s.topics) {
		t := s.topics[name]
		if t.settings["mirror.state"] != nil && !t.settings.has("mirror.state", string(mirror.Promoted)) {
			warnings = append(warnings, fmt.Sprintf("topic %s is a mirror, and the file declares it as an ordinary topic", name))
		}
		if factors := t.factors(); len(factors) > 1 {
			warnings = append(warnings, fmt.Sprintf("the partitions of topic %s have %d to %d replicas, and the file declares %[2]d",
				name, factors[0], slices.Max(factors)))
		}
	}
	return warnings
}

func (s *state) readAllTopics(ctx context.Context, broker kmsg.Requestor) error {
	if err := s.readTopics(ctx, broker, nil); err != nil {
		return err
	}
	maps.DeleteFunc(s.topics, func(_ string, t *storedTopic) bool { return t.internal })
	delete(s.topics, store.DefaultTopic) // a registry creates it, with the durability that its cluster allows
	return s.readTopicSettings(ctx, broker, sortedNames(s.topics))
}

type exportedFile struct {
	Settings map[string]plain `yaml:",omitempty"`
	Topics   []exportedTopic
	Users    []exportedUser `yaml:",omitempty"`
	ACLs     []exportedACL  `yaml:",omitempty"`
	Quotas   []*yaml.Node   `yaml:",omitempty"`
}

type exportedTopic struct {
	Name       string
	Partitions int32
	Replicas   int              `yaml:",omitempty"`
	Settings   map[string]plain `yaml:",omitempty"`
}

type exportedUser struct {
	Name       string
	Mechanisms []string `yaml:",flow,omitempty"`
}

type exportedACL struct {
	Principal, Resource string
	Name                string   `yaml:",omitempty"`
	Prefixed, Deny      bool     `yaml:",omitempty"`
	Host                string   `yaml:",omitempty"`
	Operations          []string `yaml:",flow"`
}

// plain is text that needs no quotes just because it looks like a number or a boolean.
type plain string

func (p plain) MarshalYAML() (any, error) { return p.node(), nil }

func (p plain) node() *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: string(p)}
	if tag := n.ShortTag(); tag == "!!null" || tag == "!!merge" {
		n.Tag = "!!str"
	}
	return n
}

func (s *state) exported() exportedFile {
	f := exportedFile{Settings: s.settings.exported(), ACLs: exportedACLs(s.acls), Quotas: exportedQuotas(s.quotas)}
	for _, name := range sortedNames(s.topics) {
		t := s.topics[name]
		exported := exportedTopic{Name: name, Partitions: t.partitions, Settings: t.settings.exported()}
		if len(t.replicas) > 0 {
			exported.Replicas = t.factors()[0]
		}
		f.Topics = append(f.Topics, exported)
	}
	for _, name := range sortedNames(s.mechanisms) {
		u := exportedUser{Name: name}
		if mechanisms := s.mechanisms[name]; len(mechanisms) == 1 {
			u.Mechanisms = []string{mechanisms[0].String()}
		}
		f.Users = append(f.Users, u)
	}
	return f
}

// exported leaves out sensitive settings, and those that the cluster maintains.
func (stored storedSettings) exported() map[string]plain {
	out := map[string]plain{}
	for name, value := range stored {
		if value != nil && !isMaintained(name, *value) {
			out[name] = plain(*value)
		}
	}
	return out
}

func exportedACLs(acls map[ACL]bool) (out []exportedACL) {
	var previous ACL
	for _, a := range sortedACLs(acls) {
		previous.Operation = a.Operation
		if previous != a {
			entry := exportedACL{Principal: a.Principal, Resource: word(a.Resource), Prefixed: a.Prefixed, Deny: a.Deny}
			if a.Resource != kmsg.ACLResourceTypeCluster {
				entry.Name = a.Name
			}
			if a.Host != "*" {
				entry.Host = a.Host
			}
			out = append(out, entry)
			previous = a
		}
		last := &out[len(out)-1]
		last.Operations = append(last.Operations, word(a.Operation))
	}
	return out
}

func exportedQuotas(quotas map[quotaKey]float64) (out []*yaml.Node) {
	keys := slices.SortedFunc(maps.Keys(quotas), func(a, b quotaKey) int {
		return cmp.Or(cmp.Compare(a.entity.String(), b.entity.String()), cmp.Compare(a.name, b.name))
	})
	add := func(name, value string) {
		last := out[len(out)-1]
		last.Content = append(last.Content, plain(name).node(), plain(value).node())
	}
	for i, key := range keys {
		if i == 0 || keys[i-1].entity != key.entity {
			out = append(out, &yaml.Node{Kind: yaml.MappingNode})
			for kind, part := range key.entity {
				if part.Default {
					add("default-"+entityTypes[kind], "true")
				} else if part.Named {
					add(entityTypes[kind], part.Name)
				}
			}
		}
		add(key.name, formatQuota(quotas[key]))
	}
	return out
}
