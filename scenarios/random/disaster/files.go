package disaster

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"seedlog/checker/logfile"
	"seedlog/node/meta"
	"seedlog/scenarios/world"
	"seedlog/storage/checkpoint"
)

// folder is a partition's directory, with its batches as parsed by package logfile.
type folder struct {
	path    string
	topic   meta.UUID
	batches []logfile.Batch
	// start is the larger of the first segment's offset and the checkpointed log start.
	start int64
}

// last returns the last batch, or one with epoch and offset -1.
func (f *folder) last() logfile.Batch {
	if len(f.batches) == 0 {
		return logfile.Batch{Epoch: -1, Last: -1}
	}
	return f.batches[len(f.batches)-1]
}

// compareFolders orders logs by their last leader epochs, and then by their ends.
func compareFolders(a, b *folder) int {
	x, y := a.last(), b.last()
	return cmp.Or(cmp.Compare(x.Epoch, y.Epoch), cmp.Compare(x.Last, y.Last))
}

// foldersIn parses every folder with segments, sorted by path.
func foldersIn(fs world.Files) (list []*folder) {
	for _, name := range slices.Sorted(maps.Keys(fs)) {
		digits, isLog := strings.CutSuffix(path.Base(name), ".log")
		base, err := strconv.ParseInt(digits, 10, 64)
		if !isLog || err != nil {
			continue
		}
		if dir := path.Dir(name); len(list) == 0 || list[len(list)-1].path != dir {
			id, _ := checkpoint.ParsePartitionMetadata(fs[dir+"/partition.metadata"]) // The id is zero if the folder was still being created.
			list = append(list, &folder{path: dir, topic: id, start: max(base, checkpointedStart(fs, dir))})
		}
		f := list[len(list)-1]
		batches, _, _ := logfile.Scan(fs[name])
		f.batches = append(f.batches, batches...)
	}
	return list
}

func checkpointedStart(fs world.Files, dir string) int64 {
	offsets, _ := checkpoint.ParseOffsets(fs[path.Dir(dir)+"/log-start-offset-checkpoint"]) // the file may be missing
	for _, o := range offsets {
		if path.Base(dir) == o.Topic+"-"+strconv.Itoa(int(o.Partition)) {
			return o.Offset
		}
	}
	return 0
}

// find returns the folder of that name and topic ID, or nil.
func find(folders []*folder, name string, topic meta.UUID) *folder {
	if i := slices.IndexFunc(folders, func(f *folder) bool { return path.Base(f.path) == name && f.topic == topic }); i >= 0 {
		return folders[i]
	}
	return nil
}
