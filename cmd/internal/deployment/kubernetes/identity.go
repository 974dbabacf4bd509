package kubernetes

// An empty volume cannot show whether the cluster is new or has lost the volume. A ConfigMap therefore records
// that the cluster exists. docs/decisions/0123-cluster-identity-on-kubernetes.md has the reasons for the rules.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"seedlog/cmd/internal/server/datadir"
)

// The keys of the identity ConfigMap.
const (
	clusterIDKey = "cluster.id"
	// emptyPrefix, followed by a pod's name, shows that the pod had an empty volume while no cluster ID was recorded.
	emptyPrefix = "began-empty."
)

// member is one pod of a cluster.
type member struct {
	api      *apiClient
	identity ref
	pod      string
	pods     []string // all pods; only the first may create the cluster
	volume   datadir.Volume
}

// prepare makes one attempt to give the pod a volume of the recorded cluster. The node may start once prepare
// returns neither a reason to wait nor an error.
func (m *member) prepare(ctx context.Context) (reason string, err error) {
	stored, err := m.volume.ClusterID()
	if err != nil {
		return "", err
	}
	if stored != "" {
		return "", m.record(ctx, stored)
	}
	identity, err := m.api.data(ctx, m.identity)
	switch {
	case err != nil:
		return "", err
	case identity[clusterIDKey] != "":
		return m.join(identity[clusterIDKey])
	case m.pod == m.pods[0]:
		return m.create(ctx, identity)
	case identity[emptyPrefix+m.pod] == "":
		err = m.api.set(ctx, m.identity, emptyPrefix+m.pod, "true")
	}
	return m.noClusterID(m.pods[0] + " has not created the cluster"), err
}

// record stores the volume's cluster ID in the ConfigMap, and fails if the ConfigMap has another ID.
func (m *member) record(ctx context.Context, id string) error {
	recorded, err := m.api.setOnce(ctx, m.identity, clusterIDKey, id)
	if err == nil && recorded != id {
		err = fmt.Errorf("the volume belongs to cluster %q, but %s records cluster %q: attach the right volume, "+
			"or delete the ConfigMap if all volumes were replaced on purpose", id, m.identity, recorded)
	}
	return err
}

// join formats the volume without voters, so the node can never elect a leader with other empty nodes. While no
// controller runs, the volume stays empty, which leaves the operator free to restore a backup into it. Every new
// cluster passes through this wait, so its reason must not advise a step that gives up the cluster.
func (m *member) join(id string) (reason string, err error) {
	if !m.volume.ControllerListens() {
		return fmt.Sprintf("the volume is empty, and no controller of cluster %q answers yet. This is normal while the controllers start. "+
			"If no pod has started after some minutes, see docs/kubernetes.md#lost-volumes.", id), nil
	}
	return "", m.volume.FormatToJoin(id)
}

// create formats the volume before it records the new ID. After a crash between the two steps, the next attempt
// finds the ID on the volume. The opposite order could record a cluster that has no voter.
func (m *member) create(ctx context.Context, identity map[string]string) (reason string, err error) {
	silent := slices.DeleteFunc(slices.Clone(m.pods[1:]), func(pod string) bool { return identity[emptyPrefix+pod] != "" })
	if len(silent) > 0 {
		return m.noClusterID("these pods have not reported an empty volume: " + strings.Join(silent, ", ")), nil
	}
	id, err := m.volume.FormatNewCluster()
	if err != nil {
		return "", err
	}
	return "", m.record(ctx, id)
}

func (m *member) noClusterID(detail string) string {
	return fmt.Sprintf("%s has no cluster ID, and %s. This is normal for a new cluster. If the cluster exists already, add its ID to the ConfigMap as %s.",
		m.identity, detail, clusterIDKey)
}
