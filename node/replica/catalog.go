package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/storage"
)

// catalog records which replicas and logs this broker has. It does no I/O and never waits.
//
// c.mu guards the state, and only the catalog's methods take it. Requests read c.partitions and c.list without
// the lock. Replicas are added and removed only under reconciler.gate.
//
// No key is in both c.partitions and c.failed. c.list has every member of c.partitions, and keeps removed
// members until unlistRemoved is called. A log that was loaded at startup has exactly one owner: c.unclaimed,
// c.withheld, c.futures, or the caller that took it from one of them.
type catalog struct {
	mu         task.Mutex
	partitions task.Map[Key, *Partition]
	list       task.Published[[]*Partition] // in the order of creation; copied on write
	failed     map[Key]error                // why assigned replicas have no usable log
	leaderless map[Key]bool                 // hosted partitions with other replicas and no leader
	unclaimed  unclaimedLogs
	withheld   map[Key]*storage.Log // logs that belong to an assigned replica but must not be served; see withhold
	futures    map[Key]*storage.Log // future logs loaded at startup
	chooser    dirChooser

	moved task.Bool // true once a replica's move between log directories was requested or found
}

func newCatalog(rt task.Runtime) *catalog {
	c := &catalog{
		failed:     map[Key]error{},
		leaderless: map[Key]bool{},
		unclaimed:  newUnclaimedLogs(),
		withheld:   map[Key]*storage.Log{},
		futures:    map[Key]*storage.Log{},
		chooser:    newDirChooser(),
	}
	c.mu.Init(rt, "replica.catalog")
	c.partitions.Init(rt, "replica.catalog.partitions", Key.hash)
	c.list.Init(rt, new([]*Partition))
	return c
}

// all returns the hosted partitions. The caller must not change the slice.
func (c *catalog) all() []*Partition { return *c.list.Load() }

// lookup returns a hosted partition. The errors are ErrUnknownPartition and
// storage.ErrOffline.
func (c *catalog) lookup(k Key) (*Partition, error) {
	if p := c.partitions.Get(k); p != nil {
		return p, nil
	}
	c.mu.Lock()
	p := c.partitions.Get(k)
	err := c.failed[k]
	c.mu.Unlock()
	if p != nil {
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("partition %d of topic %s: %w: %w", k.Partition, meta.UUIDString(k.Topic), storage.ErrOffline, err)
	}
	return nil, fmt.Errorf("partition %d of topic %s: %w", k.Partition, meta.UUIDString(k.Topic), ErrUnknownPartition)
}

// hosted returns a hosted partition, or nil.
func (c *catalog) hosted(k Key) *Partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.partitions.Get(k)
}

// hostedOrLost is like hosted. It also reports whether the replica's folder is missing, or only its future
// log remains.
func (c *catalog) hostedOrLost(k Key) (p *Partition, lost bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.partitions.Get(k), (c.failed[k] != nil && c.futures[k] != nil) || errors.Is(c.failed[k], errMissing)
}

// add makes a partition visible to requests.
func (c *catalog) add(p *Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.partitions.Set(p.key, p)
	delete(c.failed, p.key)
	list := append(*c.list.Load(), p) // appending in place is safe, because readers of the old slice never look past its length
	c.list.Store(&list)
}

// remove forgets a replica, and returns its partition if it was hosted.
func (c *catalog) remove(k Key) *Partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.partitions.Get(k)
	c.partitions.Delete(k)
	delete(c.failed, k)
	delete(c.leaderless, k)
	if p != nil {
		c.chooser.counts[p.countedIn]--
		p.countedIn = nil
	}
	return p
}

// unlistRemoved drops all removed replicas from c.list. It is separate from c.remove so that the list is
// copied only once for many removals.
func (c *catalog) unlistRemoved() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if list := *c.list.Load(); len(list) > c.partitions.Len() {
		list = slices.DeleteFunc(slices.Clone(list), func(p *Partition) bool { return c.partitions.Get(p.key) != p })
		c.list.Store(&list)
	}
}

// setFailure records err as the reason why a replica has no usable log, and returns the previous reason. It
// records nothing if the replica is hosted.
func (c *catalog) setFailure(k Key, err error) (previous error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous = c.failed[k]
	if c.partitions.Get(k) == nil {
		c.failed[k] = err
	}
	return previous
}

func (c *catalog) failure(k Key) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed[k]
}

func (c *catalog) failures() map[Key]error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.failed)
}

// noteLeader updates the set of leaderless partitions.
func (c *catalog) noteLeader(k Key, state *meta.Partition, replaced bool) {
	// A sole replica has no other log to be compared with, so it reports only that it is an empty replacement.
	reports := len(state.Replicas) > 1 || replaced
	c.mu.Lock()
	defer c.mu.Unlock()
	if state.Leader < 0 && reports {
		c.leaderless[k] = true
	} else {
		delete(c.leaderless, k)
	}
}

func (c *catalog) leaderlessKeys() []Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Keys(c.leaderless), Key.Compare)
}

// adopt records the logs that the directories have loaded, except those of the topics in skip.
func (c *catalog) adopt(dirs []Dir, skip []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range dirs {
		for _, l := range d.Dir.Logs() {
			if l.Mover().IsFuture() {
				c.futures[keyOf(l)] = l
				c.noteMove()
			} else if !slices.Contains(skip, l.Topic()) {
				c.unclaimed.add(l)
			}
		}
	}
}

// claim returns all that the catalog has for an assignment: the hosted partition, the loaded logs and the
// future log. Each may be nil. The caller becomes the owner of the loaded logs, but the catalog keeps the
// future log. If no log has the topic's ID, the loaded logs are the unidentified ones with the partition's name.
func (c *catalog) claim(a assignment) (p *Partition, logs []*storage.Log, future *storage.Log) {
	k := a.key()
	c.mu.Lock()
	defer c.mu.Unlock()
	p = c.partitions.Get(k)
	logs = c.unclaimed.takeByKey(k)
	if l := c.withheld[k]; l != nil {
		delete(c.withheld, k)
		logs = append(logs, l)
	}
	if p == nil && len(logs) == 0 {
		logs = c.unclaimed.takeUnidentified(a.name())
	}
	return p, logs, c.futures[k]
}

// claimByName removes and returns the unclaimed logs whose topic name and partition match n, whatever their
// topic ID.
func (c *catalog) claimByName(n partitionName) []*storage.Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unclaimed.takeByName(n)
}

// claimLog removes l from the unclaimed logs, and reports whether it was among them.
func (c *catalog) claimLog(l *storage.Log) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unclaimed.take(l)
}

// setDeletedTopics stores the IDs of the topics that the first metadata delta after startup lists as deleted.
// topicDeleted consults this list, until forgetUnclaimed clears it.
func (c *catalog) setDeletedTopics(topics []meta.UUID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unclaimed.deletedTopics = topics
}

func (c *catalog) topicDeleted(topic meta.UUID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.unclaimed.deletedTopics, topic)
}

// forgetUnclaimed releases the state that was needed only to match the logs loaded at startup with the
// metadata.
func (c *catalog) forgetUnclaimed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unclaimed = newUnclaimedLogs()
}

// withhold gives a log from catalog.claim back to the catalog, because the log must not be served. The next
// catalog.claim for the partition returns that log again.
func (c *catalog) withhold(k Key, log *storage.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.withheld[k] = log
}

// takeWithheld removes and returns the partition's withheld log, or nil.
func (c *catalog) takeWithheld(k Key) *storage.Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	log := c.withheld[k]
	delete(c.withheld, k)
	return log
}

// takeFuture removes and returns the partition's future log that was loaded at startup, or nil.
func (c *catalog) takeFuture(k Key) *storage.Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.futures[k]
	delete(c.futures, k)
	return f
}

// isUnusedFuture reports whether l is a loaded future log that no hosted or failed replica needs.
func (c *catalog) isUnusedFuture(l *storage.Log) bool {
	k := keyOf(l)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.futures[k] == l && c.failed[k] == nil
}

// everMoved reports whether a directory move was requested or found since startup. Most brokers have
// none, and skip the locking that moves need.
func (c *catalog) everMoved() bool { return c.moved.Load() }

func (c *catalog) noteMove() { c.moved.Store(true) }

// planDirs sets assignment.planned; see dirChooser.plan.
func (c *catalog) planDirs(dirs []Dir, cfg *config.Config, self int32, work []assignment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chooser.plan(dirs, cfg, self, work)
}

// chooseDir chooses and reserves the directory of a new log; see dirChooser.choose.
func (c *catalog) chooseDir(dirs []Dir, cfg *config.Config, a assignment, at int) (*storage.Dir, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.chooser.choose(dirs, cfg, a, at)
}

// countMove counts a partition in the directory to which it has moved, unless it has been removed meanwhile.
func (c *catalog) countMove(p *Partition, to *storage.Dir) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.countedIn != nil {
		c.chooser.counts[p.countedIn]--
		c.chooser.counts[to]++
		p.countedIn = to
	}
}

// countInDir adds delta to a directory's number of partitions.
func (c *catalog) countInDir(d *storage.Dir, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chooser.counts[d] += delta
}

// preferDir remembers the directory in which a replica should be created.
func (c *catalog) preferDir(n partitionName, d *storage.Dir) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chooser.prefer(n, d) {
		c.noteMove()
	}
}

// forgetPreferredDirs forgets the preferred directories of a deleted topic.
func (c *catalog) forgetPreferredDirs(topic *meta.Topic) {
	if !c.everMoved() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range topic.Partitions {
		delete(c.chooser.preferred, partitionName{topic.Name, int32(i)})
	}
}
