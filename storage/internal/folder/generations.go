package folder

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/layout"
)

// generations is a file that gets a new, numbered name each time it is written (see [layout.GenerationName]).
// Restoring an old backup over the folder therefore cannot overwrite the newest version. All methods require
// the log's Gate.
type generations struct {
	f       *Folder
	stem    string
	numbers []int64 // the generation numbers present in the folder, ascending
}

func (g *generations) path(number int64) string {
	return g.f.path + "/" + layout.GenerationName(g.stem, number)
}

// read returns the content of the newest intact generation among the folder's files.
func (g *generations) read(t *task.T, infos []disk.Info) (content []byte, ok bool, err error) {
	g.numbers = nil
	for _, in := range infos {
		if stem, number := layout.ParseGeneration(in.Name); stem == g.stem {
			g.numbers = append(g.numbers, number)
		}
	}
	slices.Sort(g.numbers)
	for _, number := range slices.Backward(g.numbers) {
		b, err := files.Read(t, g.f.Disk(), g.path(number))
		if err != nil {
			return nil, false, err
		}
		if n := len(b) - crc32.Size; n >= 0 && binary.BigEndian.Uint32(b[n:]) == generationCRC(b[:n]) {
			return b[:n], true, nil
		}
	}
	return nil, false, nil
}

// generationCRC returns the checksum of a generation with its bits inverted, so that a file of zeros is
// invalid.
func generationCRC(b []byte) uint32 { return ^crc32.ChecksumIEEE(b) }

// add writes content as a new generation. On a full disk it returns noRoom = true, and does not use the disk
// space that is reserved for emergencies.
func (g *generations) add(t *task.T, content []byte, sync bool) (noRoom bool, err error) {
	number := max(t.UnixMilli(), 0) // use the time, so that the number also exceeds those in a backup of an earlier folder of this log
	if n := len(g.numbers); n > 0 {
		number = max(number, g.numbers[n-1]+1)
	}
	g.numbers = append(g.numbers, number)
	content = binary.BigEndian.AppendUint32(content, generationCRC(content))
	return g.f.Space().WriteOptional(t, func(d disk.Disk) error {
		if !sync {
			return files.Put(t, d, g.path(number), content)
		}
		return files.WriteNew(t, d, g.path(number), func(emit func([]byte) error) error { return emit(content) })
	})
}

// keepNewest removes all but the n newest generations.
func (g *generations) keepNewest(t *task.T, n int) error {
	for ; len(g.numbers) > n; g.numbers = g.numbers[1:] {
		if err := unlessAbsent(g.f.Disk().Remove(t, g.path(g.numbers[0]))); err != nil {
			return err
		}
	}
	return nil
}

// removeAll durably removes all generations. It starts with the oldest, so that a crash cannot leave an
// outdated generation as the newest.
func (g *generations) removeAll(t *task.T) error {
	for len(g.numbers) > 0 {
		if err := g.f.Disk().SyncDir(t, g.f.path); err != nil {
			return err
		}
		if err := g.keepNewest(t, len(g.numbers)-1); err != nil {
			return err
		}
	}
	return g.f.Disk().SyncDir(t, g.f.path)
}
