package replica

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/logs/dirmove"
	"seedlog/node/meta"
	"seedlog/storage"
)

// Errors returned by MoveTo.
var (
	// ErrUnknownDir means that the broker has no such log directory.
	ErrUnknownDir = errors.New("unknown log directory")
	// ErrNoReplica means that the partition has no replica here yet. If it gets one later, the replica is created
	// in the requested directory.
	ErrNoReplica = dirmove.ErrNoReplica
	// ErrNameTooLong means that the future replica's folder name would be too long.
	ErrNameTooLong = errors.New("the topic's name is too long")
	// ErrCordoned means that the log directory accepts no new replicas.
	ErrCordoned = errors.New("the log directory is cordoned")

	errCopyOnly = errors.New(
		"only an incomplete future replica was found: bring the source log directory back, or give up its records by moving the -future folder out of the log directory; keep that folder if no other replica has the records")
)

// dirMoves starts moves between log directories, and decides which directory is reported to the controller
// for each replica. It has no lock: package dirmove runs the moves, and keeps their state in Partition.moves.
type dirMoves struct {
	env     *brokerEnv
	catalog *catalog
	mover   *dirmove.Manager
}

func newDirMoves(e *brokerEnv, c *catalog) *dirMoves {
	rate := new(throttle)
	rate.init(e.rt)
	env := dirmove.Env{
		Self: e.self, Group: e.group, Config: e.config, Image: e.image.Load, Copied: rate.add,
		Throttled: func(now clock.Instant) bool { return rate.exceeded(e.config().AlterLogDirsThrottledRate, now) },
	}
	for _, d := range e.dirs {
		env.Dirs = append(env.Dirs, dirmove.Dir(d))
	}
	return &dirMoves{env: e, catalog: c, mover: dirmove.New(e.rt, env)}
}

// attach initializes the move state of a new partition.
func (m *dirMoves) attach(p *Partition) { p.moves.Init(m.mover, movable{p, m.catalog}, p.log, &p.mu) }

// wake makes the moves in progress check the metadata and the directories again.
func (m *dirMoves) wake() {
	if m.catalog.everMoved() {
		m.mover.Wake()
	}
}

// moveTo starts moving a replica to the log directory at path. See Manager.MoveTo.
func (m *dirMoves) moveTo(t *task.T, topic string, index int32, path string) error {
	if len(topic)+1+len(strconv.Itoa(int(index))) > storage.FutureNameMax {
		return fmt.Errorf("%s-%d: %w", topic, index, ErrNameTooLong)
	}
	at := slices.IndexFunc(m.env.dirs, func(d Dir) bool { return trimSlash(d.Dir.Path()) == trimSlash(path) })
	if at < 0 {
		return fmt.Errorf("%w: %s", ErrUnknownDir, path)
	}
	dir := m.env.dirs[at]
	if err := dir.Dir.Err(); err != nil {
		return err
	}
	p, err := m.byName(topic, index)
	if m.env.config().Cordoned(path) && (err != nil || p.log.Dir() != dir.Dir) {
		return fmt.Errorf("%w: %s", ErrCordoned, path)
	}
	if errors.Is(err, ErrNoReplica) || errors.Is(err, ErrUnknownPartition) {
		m.catalog.preferDir(partitionName{topic, index}, dir.Dir)
	}
	if err != nil {
		return err
	}
	return p.moves.MoveTo(t, dirmove.Dir(dir))
}

func trimSlash(path string) string { return strings.TrimRight(path, "/") }

// byName returns the hosted partition with the given topic name and index. It returns ErrNoReplica if only
// other brokers host the partition. Its other errors are those of catalog.lookup.
func (m *dirMoves) byName(topic string, index int32) (*Partition, error) {
	known := m.env.image.Load().Topic(topic)
	if known == nil || known.Partition(index) == nil {
		return nil, fmt.Errorf("%s-%d: %w", topic, index, ErrUnknownPartition)
	}
	p, err := m.catalog.lookup(Key{known.ID, index})
	if errors.Is(err, ErrUnknownPartition) {
		return nil, fmt.Errorf("%s-%d: %w", topic, index, ErrNoReplica)
	}
	return p, err
}

// futureOf returns the future log of a partition that is moving to another log directory, or nil.
func (m *dirMoves) futureOf(p *Partition) *storage.Log {
	if !m.catalog.everMoved() {
		return nil
	}
	return p.moves.Future()
}

// dirToReport returns the log directory to report to the controller for a replica. See Manager.PlaceOf.
func (m *dirMoves) dirToReport(k Key) (id meta.UUID, ok bool) {
	p, lost := m.catalog.hostedOrLost(k)
	if p == nil {
		return meta.DirLost, lost
	}
	if p.replaced.Load() {
		return meta.UUID{}, false
	}
	if m.catalog.everMoved() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if id, ok := p.moves.AnnouncedLocked(); ok {
			return id, true
		}
	}
	for _, d := range m.env.dirs {
		if d.Dir == p.log.Dir() {
			return d.ID, true
		}
	}
	return meta.UUID{}, false
}

// dirReported records that the controller has acknowledged id as the replica's log directory.
func (m *dirMoves) dirReported(k Key, id meta.UUID) {
	if now, ok := m.dirToReport(k); !ok || now != id {
		return // the acknowledged directory is out of date
	}
	p := m.catalog.hosted(k)
	if p == nil {
		return
	}
	p.moves.DirectoryAssigned(id)
	m.wake()
}
