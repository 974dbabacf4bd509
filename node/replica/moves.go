package replica

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/internal/logs/dirmove"
	"seedlog/node/meta"
	"seedlog/storage"
	"seedlog/storage/destroy"
)

// Errors returned by MoveTo.
var (
	// ErrUnknownDir means that the broker has no such log directory.
	ErrUnknownDir = errors.New("unknown log directory")
	// ErrNoReplica means that the partition has no replica here yet. The requested directory is remembered.
	ErrNoReplica = dirmove.ErrNoReplica
	// ErrNameTooLong means that the future replica's folder name would be too long.
	ErrNameTooLong = errors.New("the topic's name is too long")
	// ErrCordoned means that the log directory accepts no new replicas.
	ErrCordoned = errors.New("the log directory is cordoned")

	errCopyOnly = errors.New("only an incomplete future replica was found: bring the source log directory back, or delete the -future folder to give up its records")
)

// wishesMax bounds how many replicas that are not here have a directory wished for.
const wishesMax = 10_000

// moveTo implements Manager.MoveTo.
func (m *Manager) MoveTo(t *task.T, topic string, index int32, path string) error {
	if len(topic)+1+len(strconv.Itoa(int(index))) > storage.FutureNameMax {
		return fmt.Errorf("%s-%d: %w", topic, index, ErrNameTooLong)
	}
	at := slices.IndexFunc(m.dirs, func(d Dir) bool { return trimSlash(d.Dir.Path()) == trimSlash(path) })
	if at < 0 {
		return fmt.Errorf("%w: %s", ErrUnknownDir, path)
	}
	dir := m.dirs[at]
	if err := dir.Dir.Err(); err != nil {
		return err
	}
	p, err := m.byName(topic, index)
	if m.config().Cordoned(path) && (err != nil || p.log.Dir() != dir.Dir) {
		return fmt.Errorf("%w: %s", ErrCordoned, path)
	}
	if errors.Is(err, ErrNoReplica) || errors.Is(err, ErrUnknownPartition) {
		m.wish(partitionName{topic, index}, dir.Dir)
	}
	if err != nil {
		return err
	}
	return p.moves.MoveTo(t, dirmove.Dir(dir))
}

func trimSlash(path string) string { return strings.TrimRight(path, "/") }

// byName returns a hosted partition. It fails like catalog.lookup, or with ErrNoReplica if only other brokers
// host the partition.
func (m *Manager) byName(topic string, index int32) (*Partition, error) {
	known := m.image.Load().Topic(topic)
	if known == nil || known.Partition(index) == nil {
		return nil, fmt.Errorf("%s-%d: %w", topic, index, ErrUnknownPartition)
	}
	p, err := m.Partition(Key{known.ID, index})
	if errors.Is(err, ErrUnknownPartition) {
		return nil, fmt.Errorf("%s-%d: %w", topic, index, ErrNoReplica)
	}
	return p, err
}

func (m *Manager) wish(n partitionName, d *storage.Dir) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, again := m.wishes[n]; again || len(m.wishes) < wishesMax {
		m.wishes[n] = d
		m.moves.Add(1)
	}
}

// forgetWishes forgets where the replicas of a deleted topic were to be.
func (m *Manager) forgetWishes(topic *meta.Topic) {
	if m.moves.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range topic.Partitions {
		delete(m.wishes, partitionName{topic.Name, int32(i)})
	}
}

// futureOf implements Manager.FutureOf.
func (m *Manager) FutureOf(p *Partition) *storage.Log {
	if m.moves.Load() == 0 {
		return nil
	}
	return p.moves.Future()
}

// dirToReport implements Manager.PlaceOf.
func (m *Manager) PlaceOf(k Key) (id meta.UUID, ok bool) {
	m.mu.Lock()
	p, lost := m.partitions.Get(k), m.failed[k] != nil && m.futures[k] != nil || errors.Is(m.failed[k], errMissing)
	m.mu.Unlock()
	if p == nil {
		return meta.DirLost, lost
	}
	if p.replaced.Load() == 1 {
		return meta.UUID{}, false
	}
	if m.moves.Load() > 0 {
		p.mu.Lock()
		defer p.mu.Unlock()
		if id, ok := p.moves.AnnouncedLocked(); ok {
			return id, true
		}
	}
	for _, d := range m.dirs {
		if d.Dir == p.log.Dir() {
			return d.ID, true
		}
	}
	return meta.UUID{}, false
}

// dirReported implements Manager.PlaceTold.
func (m *Manager) PlaceTold(k Key, id meta.UUID) {
	if now, ok := m.PlaceOf(k); !ok || now != id {
		return // the acknowledged directory is out of date
	}
	m.mu.Lock()
	p := m.partitions.Get(k)
	m.mu.Unlock()
	if p == nil {
		return
	}
	p.moves.PlaceTold()
	m.wakeMovers()
}

// reportDir schedules a report of the replica's directory to the controller.
func (m *Manager) reportDir(k Key) {
	if m.placed != nil {
		m.placed(k)
	}
}

// takeFuture removes and returns the partition's future log that was loaded at startup, or nil.
func (m *Manager) takeFuture(k Key) *storage.Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.futures[k]
	delete(m.futures, k)
	return f
}

// checkLoneFuture handles a future log f whose source log is missing. If the metadata may assign the replica
// to f's directory, it returns an error: the move was about to finish, and f or an empty log would be mistaken
// for the complete log. Otherwise it sets f aside.
func (m *Manager) checkLoneFuture(t *task.T, f *storage.Log, state *meta.Partition) error {
	if f == nil {
		return nil
	}
	for _, d := range m.dirs {
		if is, known := dirmove.AssignedTo(state, m.self, d.ID); d.Dir == f.Dir() && (is || !known) {
			return fmt.Errorf("%w: %s: %w", storage.ErrOffline, f.Path(), errCopyOnly)
		}
	}
	if f := m.takeFuture(keyOf(f)); f != nil { // it may be all that is left of the log
		if err := deleteLog(t, f, nil); err != nil {
			m.emit(event.PartitionFailed{Topic: f.Topic(), Partition: f.Partition(), Err: err})
		}
	}
	return nil
}

// dropFuture deletes the partition's loaded future log, if there is one.
func (m *Manager) dropFuture(t *task.T, k Key) {
	if m.moves.Load() == 0 {
		return
	}
	if f := m.takeFuture(k); f != nil {
		m.deleteDuplicate(t, f)
	}
}

func (m *Manager) deleteDuplicate(t *task.T, f *storage.Log) {
	if err := deleteLog(t, f, destroy.UnfinishedCopy{Unfinished: f.Future()}); err != nil {
		m.emit(event.PartitionFailed{Topic: f.Topic(), Partition: f.Partition(), Err: err})
	}
}

// dropFutures deletes the loaded copies that belong to no replica here.
func (m *Manager) dropFutures(t *task.T) {
	if m.moves.Load() == 0 {
		return
	}
	for _, d := range m.dirs {
		for _, l := range d.Dir.Logs() {
			k := keyOf(l)
			m.mu.Lock()
			unused := m.futures[k] == l && m.failed[k] == nil
			m.mu.Unlock()
			if unused {
				m.dropFuture(t, k)
			}
		}
	}
}
