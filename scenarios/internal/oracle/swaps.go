package oracle

import (
	"fmt"
	"slices"
	"strings"

	"seedlog/checker/logfile"
	"seedlog/disk"
)

// liveFiles lists the files of a log directory that a recovery keeps. A segment swap is committed
// once no .cleaned file of it is left. Its .swap files then stand for the files that they replace.
func liveFiles(files Files, dir string) []disk.Info {
	list := withoutEvicted(files, dir, files.List(dir))
	isSwap := func(in disk.Info) bool { return strings.HasSuffix(in.Name, ".swap") }
	if !slices.ContainsFunc(list, isSwap) {
		return list
	}
	ofSegment := func(in disk.Info) bool {
		return len(in.Name) > 20 && !strings.Contains(in.Name, ".snapshot") && !strings.Contains(in.Name, ".producers")
	}
	if slices.ContainsFunc(list, func(in disk.Info) bool {
		return ofSegment(in) && in.Name[0] == '0' && strings.HasSuffix(in.Name, ".cleaned")
	}) {
		return slices.DeleteFunc(list, isSwap)
	}
	for _, in := range list {
		if from, ok := strings.CutSuffix(in.Name, ".log.swap"); ok {
			b, _ := files.ReadFile(dir + "/" + in.Name)
			last := from
			if batches, _, _ := logfile.Scan(b); len(batches) > 0 {
				last = fmt.Sprintf("%020d", batches[len(batches)-1].Last)
			}
			return slices.DeleteFunc(list, func(in disk.Info) bool {
				return ofSegment(in) && !isSwap(in) && in.Name[:20] >= from && in.Name[:20] <= last
			})
		}
	}
	return list
}

// liveName is the name that a live file has after its swap.
func liveName(in disk.Info) string { return strings.TrimSuffix(in.Name, ".swap") }
