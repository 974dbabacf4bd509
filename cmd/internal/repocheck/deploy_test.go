package repocheck

import (
	"errors"
	"io"
	"maps"
	"os"
	"testing"

	"go.yaml.in/yaml/v3"
)

type labelSelector struct {
	MatchLabels map[string]string `yaml:"matchLabels"`
}

// manifestSpec has the fields of a StatefulSet and of a NetworkPolicy that the test reads.
type manifestSpec struct {
	Selector    labelSelector
	PodSelector labelSelector `yaml:"podSelector"`
	Ingress     []struct {
		From  []map[string]labelSelector
		Ports []struct{ Port int }
	}
	Template struct {
		Spec struct {
			Containers []struct {
				Ports []struct {
					Name          string
					ContainerPort int `yaml:"containerPort"`
				}
			}
		}
	}
}

func readManifests(t *testing.T, path string) map[string]manifestSpec {
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	byKind := map[string]manifestSpec{}
	for decoder := yaml.NewDecoder(f); ; {
		var m struct {
			Kind string
			Spec manifestSpec
		}
		if err := decoder.Decode(&m); errors.Is(err, io.EOF) {
			return byKind
		} else if err != nil {
			t.Fatal(err)
		}
		byKind[m.Kind] = m.Spec
	}
}

func TestOnlyNodesReachTheControllerPortInKubernetes(t *testing.T) {
	manifests := readManifests(t, "deploy/statefulset.yaml")
	set, policy := manifests["StatefulSet"], manifests["NetworkPolicy"]
	isNodes := func(s labelSelector) bool { return maps.Equal(s.MatchLabels, set.Selector.MatchLabels) }
	if !isNodes(policy.PodSelector) {
		t.Fatalf("the policy applies to %v", policy.PodSelector)
	}
	sources := map[int]string{}
	for _, rule := range policy.Ingress {
		source := "others"
		if len(rule.From) == 0 {
			source = "all"
		} else if len(rule.From) == 1 && len(rule.From[0]) == 1 && isNodes(rule.From[0]["podSelector"]) {
			source = "nodes"
		}
		if len(rule.Ports) == 0 {
			t.Errorf("a rule opens every port to %s", source)
		}
		for _, p := range rule.Ports {
			sources[p.Port] += source
		}
	}
	got := map[string]string{}
	for _, p := range set.Template.Spec.Containers[0].Ports {
		got[p.Name] = sources[p.ContainerPort]
	}
	if want := map[string]string{"controller": "nodes", "kafka": "all", "http": "all"}; !maps.Equal(got, want) {
		t.Errorf("the ports are open to %v, want %v", got, want)
	}
}
