package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/control"
	"seedlog/node/meta"
	"seedlog/node/replica"
)

// assigner reports a replica's log directory to the controller when the metadata has a different one,
// because the broker chose the directory or moved the replica (KIP-858). The controller needs this to know
// which replicas a failed directory takes offline. One task sends the requests.
type assigner struct {
	env      *env
	dirs     []*openDir
	replicas *replica.Manager
	broker   *brokerLifecycle
	router   *control.Router
	added    task.Signal // raised when the list `pending` grows

	mu      task.Mutex
	pending []assignment // may contain duplicates
}

// assignment is a replica whose directory the controller may not know.
type assignment struct {
	replica.Key
	// awaited means that a move between log directories waits for the controller to accept this assignment. Such
	// an assignment is sent even if the metadata already names the right directory, because an earlier request may
	// be about to change the metadata.
	awaited bool
}

const (
	assignTimeout     = task.Timeout(10 * time.Second)
	assignReplicasMax = 2000 // the most replicas in one AssignReplicasToDirs request
	assignRetryIn     = 200 * time.Millisecond
)

func newAssigner(e *env, dirs []*openDir, replicas *replica.Manager, broker *brokerLifecycle, router *control.Router) *assigner {
	a := &assigner{env: e, dirs: dirs, replicas: replicas, broker: broker, router: router}
	a.mu.Init(e.RT, "node.assigner")
	a.added.Init(e.RT, "node.assigner.added")
	return a
}

// start sends pending assignments until g stops.
func (a *assigner) start(g *task.Group) { g.Go("directory assignments", a.run) }

// MetadataChanged implements quorum.Listener. It runs after the replica manager has seen the delta.
func (a *assigner) MetadataChanged(_ *task.T, d *meta.Delta) {
	var keys []assignment
	for i := range d.Topics {
		for _, index := range d.Topics[i].Changed() {
			k := replica.Key{Topic: d.Topics[i].ID, Partition: index}
			if _, ok := a.misplaced(d.To, k); ok {
				keys = append(keys, assignment{Key: k})
			}
		}
	}
	a.add(keys)
}

func (a *assigner) add(keys []assignment) {
	if len(keys) == 0 {
		return
	}
	a.mu.Lock()
	a.pending = append(a.pending, keys...)
	a.mu.Unlock()
	a.added.Raise()
}

// announce queues a replica's assignment. The replica manager is notified once the controller accepts it.
func (a *assigner) announce(k replica.Key) { a.add([]assignment{{k, true}}) }

// misplaced returns the directory that the local replica is in, or is about to move to. ok is true if the
// image assigns the replica to a different directory.
func (a *assigner) misplaced(image *meta.Image, k replica.Key) (dir meta.UUID, ok bool) {
	p := image.Partition(k.Topic, k.Partition)
	if p == nil {
		return meta.UUID{}, false
	}
	at := slices.Index(p.Replicas, a.env.cfg.NodeID)
	if at < 0 || at >= len(p.Directories) {
		return meta.UUID{}, false
	}
	dir, ok = a.replicas.PlaceOf(k)
	return dir, ok && dir != p.Directories[at]
}

func (a *assigner) run(t *task.T) {
	a.broker.registered.Wait(t, clock.Never)
	for !t.Stopping() {
		seen := a.added.Generation()
		a.mu.Lock()
		n := min(len(a.pending), task.Knob(a.env.RT, "assigned-replicas", 1, assignReplicasMax))
		keys := slices.Clone(a.pending[:n])
		a.pending = slices.Delete(a.pending, 0, n)
		a.mu.Unlock()
		switch {
		case len(keys) == 0:
			a.added.Wait(t, seen, clock.Never)
		case !a.assign(t, keys):
			a.add(keys)
			t.Sleep(t.Now().Add(assignRetryIn))
		}
	}
}

// assign sends one AssignReplicasToDirs request for the given replicas. It returns false if the request must
// be retried.
func (a *assigner) assign(t *task.T, keys []assignment) bool {
	slices.SortFunc(keys, func(x, y assignment) int { return x.Key.Compare(y.Key) })
	keys = merge(keys)
	req := a.request(keys)
	if len(req.Directories) == 0 {
		return true
	}
	resp, _, err := a.router.Propose(t, req, t.Deadline(assignTimeout))
	r, _ := resp.(*kmsg.AssignReplicasToDirsResponse)
	if err == nil {
		err = kerr.ErrorForCode(r.ErrorCode)
	}
	noteRequest(a.env.Events, "AssignReplicasToDirs", err)
	if err != nil {
		return false
	}
	// Do not retry per-partition errors, which mean that the partition was deleted or reassigned. If the replica
	// still needs an assignment, MetadataChanged queues one when the reassignment reaches this broker.
	a.confirm(r, keys)
	return true
}

// merge combines the duplicates in a sorted list.
func merge(keys []assignment) []assignment {
	out := keys[:0]
	for _, k := range keys {
		if n := len(out); n > 0 && out[n-1].Key == k.Key {
			out[n-1].awaited = out[n-1].awaited || k.awaited
		} else {
			out = append(out, k)
		}
	}
	return out
}

// confirm notifies the replica manager of the awaited assignments that the controller has accepted.
func (a *assigner) confirm(r *kmsg.AssignReplicasToDirsResponse, keys []assignment) {
	waiting := map[replica.Key]bool{}
	for _, k := range keys {
		if k.awaited {
			waiting[k.Key] = true
		}
	}
	for _, d := range r.Directories {
		for _, topic := range d.Topics {
			for _, p := range topic.Partitions {
				k := replica.Key{Topic: topic.TopicID, Partition: p.Partition}
				if p.ErrorCode == 0 && waiting[k] {
					a.replicas.PlaceTold(k, d.ID)
				}
			}
		}
	}
}

func (a *assigner) request(keys []assignment) *kmsg.AssignReplicasToDirsRequest {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = a.env.cfg.NodeID, a.broker.epoch.Load()
	image := a.env.image.Load()
	var dirs []meta.UUID
	in := map[meta.UUID][]replica.Key{}
	for _, k := range keys {
		id, ok := a.dirToReport(image, k)
		if !ok {
			continue
		}
		if in[id] == nil {
			dirs = append(dirs, id)
		}
		in[id] = append(in[id], k.Key)
	}
	slices.SortFunc(dirs, func(x, y meta.UUID) int { return cmp.Compare(a.position(x), a.position(y)) })
	for _, id := range dirs {
		dir := kmsg.NewAssignReplicasToDirsRequestDirectory()
		dir.ID = id
		for _, k := range in[id] {
			addPartition(&dir, k)
		}
		req.Directories = append(req.Directories, dir)
	}
	return req
}

// dirToReport returns the directory to send for a replica, or false if nothing needs to be sent.
func (a *assigner) dirToReport(image *meta.Image, k assignment) (meta.UUID, bool) {
	if !k.awaited {
		return a.misplaced(image, k.Key)
	}
	return a.replicas.PlaceOf(k.Key)
}

// position returns the index of the log directory with the given ID in a.dirs. For any other ID, such as
// meta.DirLost, it returns len(a.dirs).
func (a *assigner) position(id meta.UUID) int {
	at := slices.IndexFunc(a.dirs, func(d *openDir) bool { return d.id == id })
	if at < 0 {
		return len(a.dirs)
	}
	return at
}

// addPartition adds a partition to the request. Keys must be added in ascending order.
func addPartition(dir *kmsg.AssignReplicasToDirsRequestDirectory, k replica.Key) {
	if n := len(dir.Topics); n == 0 || dir.Topics[n-1].TopicID != k.Topic {
		topic := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
		topic.TopicID = k.Topic
		dir.Topics = append(dir.Topics, topic)
	}
	topic := &dir.Topics[len(dir.Topics)-1]
	p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
	p.Partition = k.Partition
	topic.Partitions = append(topic.Partitions, p)
}
