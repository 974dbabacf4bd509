package operator

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/disk"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
)

// diskFailed reports whether a fault of the disk explains an error.
func diskFailed(err error) bool {
	return slices.ContainsFunc([]error{disk.ErrIO, disk.ErrNoSpace, disk.ErrReadOnly, disk.ErrTooManyFiles}, func(e error) bool { return errors.Is(err, e) })
}

// format formats the node's new directories. After a failure it calls empty() to clear them, and tries again.
func (o *Operator) format(s *harness.Server, empty func()) {
	for {
		spec, err := o.Run.Cluster.FormatSpec(s)
		spec.IgnoreFormatted = true
		if err == nil {
			ended := false
			o.onMachine(func() {
				s.StartFormat(spec, func(e error) {
					ended = true
					err = e
				})
			})
			o.await(func() bool { return ended })
		}
		if !diskFailed(err) || !o.T.Sleep(o.T.Now().Add(500*time.Millisecond)) {
			if err != nil {
				o.Rec.Failf(checker.StepsSucceed, s.Name, "format: %v", err)
			}
			return
		}
		o.onMachine(empty)
	}
}

// hasForeignFiles reports whether a folder has files that the scenario planted to imitate another program.
// Such files must not be deleted.
func hasForeignFiles(s *harness.Server, folder string) (found bool) {
	s.Disk.Walk(func(path string, _ int64) {
		found = found || (strings.HasPrefix(path, folder+"/") && strings.Contains(path, oracle.ForeignPrefix))
	})
	return found
}

// replaceDataDisk carries out the procedure "Replace a disk" of docs/disks.md. It replaces a node's second log
// directory, which does not hold the metadata log.
func (o *Operator) replaceDataDisk() bool {
	s := o.AnyBroker()
	dir := s.Recovery.LogDirs[1]
	empty := func() {
		for _, in := range s.Disk.List(dir) {
			if in.Dir {
				s.Disk.RemoveFolder(dir + "/" + in.Name)
			} else {
				s.Disk.RemoveFile(dir + "/" + in.Name)
			}
		}
	}
	return o.Run.CanLoseData(s) && o.whileStopped(s, func() (replaced bool) {
		o.onMachine(func() {
			replaced = o.Run.CanLoseData(s) && !hasForeignFiles(s, dir)
			if !replaced {
				return
			}
			for _, path := range s.Recovery.Dirs() {
				if oracle.Parent(path) == dir {
					o.Run.Monitor.FolderRemoved(s.Node, path)
					s.DeleteFutureReplica(path)
				}
			}
			s.Recovery.LostCleanMarker()
			empty()
		})
		if replaced {
			o.format(s, empty)
		}
		return replaced
	})
}

// moveFolder stops a node, and moves a partition's folder to another of the node's log directories, as
// docs/lost-files.md allows an operator to do.
func (o *Operator) moveFolder() bool {
	s := o.AnyBroker()
	return o.whileStopped(s, func() (moved bool) {
		o.onMachine(func() {
			folders := s.Recovery.Dirs()
			if len(folders) == 0 {
				return
			}
			from := folders[o.Rand.IntN(len(folders))]
			to := otherDir(s, from) + "/" + oracle.Base(from)
			moved = mayMove(o.Run, s, from)
			if !moved {
				return
			}
			o.Run.NoteFault(s.Name, "an operator moves %s to %s", from, to)
			for _, in := range s.Disk.List(from) {
				content, _ := s.Disk.ReadFile(from + "/" + in.Name)
				s.Disk.WriteFile(to+"/"+in.Name, content)
			}
			s.Disk.RemoveFolder(from)
		})
		return moved
	})
}

func otherDir(s *harness.Server, folder string) string {
	dirs := s.Recovery.LogDirs
	return dirs[(1+slices.Index(dirs, oracle.Parent(folder)))%len(dirs)]
}

// mayMove reports whether a folder can safely be moved to another log directory by hand. It must be the node's
// only folder of its partition, and must not depend on the old directory's checkpoint files.
func mayMove(r *harness.Run, s *harness.Server, folder string) bool {
	name := oracle.Base(folder)
	log := s.Recovery.ParseLogs(folder)
	for _, dir := range s.Recovery.LogDirs {
		for _, in := range s.Disk.List(dir) {
			if (in.Name == name && dir != oracle.Parent(folder)) || (strings.HasPrefix(in.Name, name+".") && strings.HasSuffix(in.Name, "-future")) {
				return false
			}
		}
	}
	start := s.Recovery.ReadCheckpoint(oracle.Parent(folder) + "/log-start-offset-checkpoint")[name]
	if start > 0 && r.IsTiered(oracle.TopicOfFolder(folder)) {
		return false // a tiered log may start below its first segment, and only the old directory's checkpoint says where
	}
	return len(log.Segments) > 0 && start <= log.Segments[0].Base &&
		!s.DiskLostData() && !s.Disk.HadFlaws(folder) && !hasForeignFiles(s, folder) && !s.SpaceLimited && !s.Recovery.Rebuilding(folder)
}

// abandonMove starts a throttled move between log directories, and abandons it as moving-replicas.md describes: it stops
// the broker and deletes the future replica.
func (o *Operator) abandonMove() bool {
	s := o.AnyBroker()
	folders := s.Recovery.Dirs()
	if len(o.Run.Topics) == 0 {
		return false
	}
	topic := o.Run.Topics[o.Rand.IntN(len(o.Run.Topics))].Name
	i := slices.IndexFunc(folders, func(path string) bool { return oracle.Base(path) == topic+"-0" })
	if i < 0 {
		return false
	}
	o.call(wire.ChangeConfig(0, kmsg.ConfigResourceTypeBroker, "", "replica.alter.log.dirs.io.max.bytes.per.second", new("2000")))
	o.callAt(s, wire.MoveReplica(2, topic, 0, otherDir(s, folders[i])))
	return o.Pause(time.Millisecond, time.Second) && o.whileStopped(s, func() (deleted bool) {
		o.onMachine(func() { deleted = s.Disk.List(folders[i]) != nil && s.DeleteFutureReplica(folders[i]) })
		return deleted
	})
}
