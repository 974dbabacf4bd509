package check

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/remote"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/backup/restore"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/world"
	"seedlog/sim"
	"seedlog/sim/simstore"
)

// restores checks that a cluster can be restored from the object store (I41 in docs/internals/invariants.md), after a
// run whose harness.Profile asks for that. In a separate simulation, it restores a single node from a copy of
// the store, and reads every remote record through that node.
type restores struct{}

func (restores) Start(*harness.Run) {}

func (restores) Verify(r *harness.Run) {
	if !r.Profile.Has(harness.Restore) || r.Aborted() || !r.Verdict.OK() {
		return
	}
	logs := liveRemoteLogs(r)
	if _, backedUp := r.World.Store.Object("cluster/metadata"); len(logs) == 0 || !backedUp {
		return
	}
	w := world.Enter(r, r.Options.Seed, nil, "a new cluster is restored from the object store")
	defer w.Close()
	defer harness.LeaveWorld(r)
	world.Objects(r.World).WriteWith(w.Store.Set)
	x := restoredNode{r: r, world: w, machine: w.Add("restored")}
	if err := x.restoreAndRead(logs); err != nil {
		r.Failf(checker.RestoreComplete, "restore", "%v", err)
	}
}

// liveRemoteLogs returns the non-empty remote logs whose topics still exist at the end of the run.
func liveRemoteLogs(r *harness.Run) (logs []*remote.Log) {
	for _, key := range r.World.Store.Keys(remote.Root) {
		if at, kind, ok := remote.ParseKey(key); ok && kind == remote.ManifestKind {
			if log := r.Bucket.Log(at); len(log.Entries) > 0 && r.FinalCatalog[partitionOf(log)] == at.Topic {
				logs = append(logs, log)
			}
		}
	}
	return logs
}

func partitionOf(log *remote.Log) string {
	return fmt.Sprintf("%s-%d", log.TopicName, log.Location.Partition)
}

type restoredNode struct {
	r       *harness.Run
	world   world.World
	machine *sim.Machine

	conn world.Conn
	// bounds holds the start and end offsets that the restore has reported, by partition.
	bounds map[string][2]int64
}

func (x *restoredNode) restoreAndRead(logs []*remote.Log) error {
	const limit = 10 * time.Minute
	settings := world.Settings(x.machine.Name, 1, true)
	world.SetQuorum(settings, true, map[int32]string{1: x.machine.Name})
	maps.Copy(settings, map[string]string{
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS", "remote.log.storage.system.enable": "true",
	})
	cfg, _, err := config.Parse(settings)
	if err != nil {
		return err
	}
	if err := x.world.Tool(x.machine, limit, func(t *task.T, d disk.Disk) error {
		return x.restore(t, x.world.RestoreSpec(t, d, cfg, []int32{1}), logs)
	}); err != nil {
		return err
	}
	x.machine.Disk.Kill()
	x.machine.Boot(cfg)
	if !x.world.Run(x.machine.Ready, time.Minute) {
		_, err := x.machine.Incarnation().Ended()
		return fmt.Errorf("the restored node does not start: %v", err)
	}
	return x.world.Do(limit, func(t *task.T, c world.Conn) error {
		x.conn = c
		for _, log := range logs {
			if err := errors.Join(x.checkStart(t, log), x.read(t, log)); err != nil {
				return fmt.Errorf("%s: %w", partitionOf(log), err)
			}
		}
		return nil
	})
}

func (x *restoredNode) restore(t *task.T, spec restore.Spec, logs []*remote.Log) error {
	for _, log := range logs { // disable retention, so that no record expires while the logs are read
		for _, name := range []string{"retention.ms", "retention.bytes"} {
			unlimited := &meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: log.TopicName, Name: name, Value: new("-1")}
			spec.Format.Records = append(spec.Format.Records, meta.Record{Body: unlimited})
		}
	}
	report, err := world.Restore(t, &spec)
	if err != nil {
		return err
	}
	x.bounds = map[string][2]int64{}
	for _, p := range report.Partitions {
		x.bounds[fmt.Sprintf("%s-%d", p.Topic, p.Partition)] = [2]int64{p.Start, p.End}
	}
	for _, log := range logs {
		got := x.bounds[partitionOf(log)]
		continuedByBackup := x.r.Settings[config.BackupRecords] != "" && got[1] > log.End
		endFits := got[1] == log.End || continuedByBackup || x.uploadEndsAt(log, got[1])
		if !endFits {
			return fmt.Errorf("%s is reported as %v, but its manifest has [%d %d]", partitionOf(log), got, log.Start, log.End)
		}
	}
	return nil
}

// backupTurnedOff reports whether the run began with a backup of records, and ended without one. Such a backup keeps the
// records that the cluster has deleted since, and a restore returns them.
func backupTurnedOff(r *harness.Run) bool {
	return r.Settings[config.BackupRecords] == "true" && slices.ContainsFunc(r.BrokerNodes, func(s *harness.Server) bool {
		return s.Image() != nil && !s.SettingsIn(s.Image()).Backup().Enabled
	})
}

// checkStart checks that a restored log begins at its manifest's start, unless the backup was turned off.
func (x *restoredNode) checkStart(t *task.T, log *remote.Log) error {
	start := x.bounds[partitionOf(log)][0]
	if start == log.Start {
		return nil
	}

	x.r.Count(checker.Restores, 1)
	x.r.Excuse(checker.Restores, checker.StoppedBackup)
	return checkOtherStart(x.r.World.Store, log, start, backupTurnedOff(x.r), func() ([]logfile.Batch, error) { return x.fetch(t, log, start) })
}

// checkOtherStart accepts only an earlier start, from a backup that was turned off. The old cluster's store must still
// hold the first offset, in a backup pack, or else in or after a segment that awaits its deletion.
func checkOtherStart(store *simstore.Store, log *remote.Log, start int64, backupOff bool, fetchFirst func() ([]logfile.Batch, error)) error {
	if start > log.Start || !backupOff {
		return fmt.Errorf("the log begins at offset %d, but its manifest at %d", start, log.Start)
	}

	remains := func(s *remote.Segment) bool {
		_, stored := store.Object(s.Key(log.Location))
		return stored && s.Base <= start
	}
	if slices.ContainsFunc(log.Segments, remains) {
		return nil
	}
	batches, err := fetchFirst()
	if err != nil {
		return fmt.Errorf("offset %d: %w", start, err)
	}
	holdsFirst := func(key string) bool {
		pack, _ := store.Object(key)
		return bytes.Contains(pack, batches[0].Raw)
	}
	if batches[0].Base > start || !slices.ContainsFunc(store.Keys("records/packs/"), holdsFirst) {
		return fmt.Errorf("the log begins at offset %d, which the backup does not hold, and its manifest at %d", start, log.Start)
	}
	return nil
}

// uploadEndsAt reports whether the store has a segment from the end of log's manifest to the given offset. The run
// may have ended between that upload and the manifest that would list it, and a restore returns such a segment too.
func (x *restoredNode) uploadEndsAt(log *remote.Log, end int64) bool {
	store := x.r.World.Store
	for _, key := range store.Keys(remote.Root) {
		if at, kind, ok := remote.ParseKey(key); ok && kind == remote.SegmentKind && at == log.Location {
			data, _ := store.Object(key)
			if batches, _, _ := logfile.Scan(data); len(batches) > 0 && batches[0].Base == log.End && batches[len(batches)-1].Last+1 == end {
				return true
			}
		}
	}
	return false
}

// read fetches log's partition from the restored node, and compares the result with the segments that the
// remote manifest lists.
func (x *restoredNode) read(t *task.T, log *remote.Log) error {
	var fetched []logfile.Batch
	for _, segment := range log.Listed() {
		for _, want := range segment.Batches {
			if !mustServe(&want, log.Start) {
				continue
			}
			for len(fetched) > 0 && fetched[0].Last < want.Base {
				fetched = fetched[1:]
			}
			x.r.Count(checker.Restores, 1)
			if len(fetched) == 0 {
				got, err := x.fetch(t, log, max(want.Base, log.Start))
				if err != nil {
					return fmt.Errorf("offset %d: %w", want.Base, err)
				}
				fetched = got
			}
			if !bytes.Equal(fetched[0].Raw, want.Raw) {
				return fmt.Errorf("batch %d-%d is read back as a different batch, %d-%d", want.Base, want.Last, fetched[0].Base, fetched[0].Last)
			}
		}
	}
	return nil
}

// mustServe reports whether a consumer must get a stored batch. A broker may skip an empty batch and the marker of an offset gap.
func mustServe(b *logfile.Batch, logStart int64) bool {
	return b.Last >= logStart && !client.CountsAsEmpty(b)
}

// fetch returns the batches at offset in log's partition on the restored node. It repeats the Fetch request
// for up to a minute, while the response is empty or has a retriable error.
func (x *restoredNode) fetch(t *task.T, log *remote.Log, offset int64) (batches []logfile.Batch, err error) {
	_ = world.Retry(t, func() error { // err has the outcome
		batches, err = x.conn.Fetch(t, x.machine.Addr(), log.Location.Topic, log.Location.Partition, offset)
		if errors.Is(err, world.ErrNoBatch) || kerr.IsRetriable(err) {
			return err
		}
		return nil
	})
	return batches, err
}
