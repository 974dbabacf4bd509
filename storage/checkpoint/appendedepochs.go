package checkpoint

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"

	"seedlog/clock/task"
	"seedlog/disk"
)

// AppendEpoch durably adds a line to a leader epoch checkpoint, and leaves the count in the second line as it is. That
// takes one sync, while [WriteEpochs] creates a file and takes two. Only [ParseAppendedEpochs] accepts the result, so
// the caller must call WriteEpochs before Kafka may read the file.
//
// The file must hold a list. The error is disk.ErrNotExist if the file is missing or empty. After any error, call
// WriteEpochs before the next AppendEpoch.
func AppendEpoch(t *task.T, d disk.Disk, name string, e Epoch) error {
	f, err := d.Open(t, name, disk.Write)
	if err != nil {
		return err
	}
	size, err := f.Size(t)
	if err == nil && size == 0 {
		err = disk.ErrNotExist
	}
	if err == nil {
		_, err = f.WriteAt(t, fmt.Appendf(nil, "%d %d\n", e.Epoch, e.StartOffset), size)
	}
	if err == nil {
		err = f.Sync(t)
	}
	return cmp.Or(err, f.Close(t))
}

// AppendedEpochs is a leader epoch checkpoint to which [AppendEpoch] may have added lines.
type AppendedEpochs struct {
	List     []Epoch
	Appended bool // something follows the counted lines
	Torn     bool // the last line is incomplete, and is not in List
}

// maxEpochLine is the length of the longest line that AppendEpoch writes.
const maxEpochLine = len("2147483647 9223372036854775807\n")

// ParseAppendedEpochs is like [ParseEpochs], but also accepts the lines that [AppendEpoch] adds. Such a line replaces
// the one before it if both start at the same offset, because the earlier epoch then has no record. A crash may have
// torn the last line, which is then ignored.
func ParseAppendedEpochs(b []byte) (AppendedEpochs, error) {
	lines := bytes.SplitAfter(b, []byte{'\n'})
	counted := len(b)
	if len(lines) > 2 {
		count, err := strconv.Atoi(string(bytes.TrimSuffix(lines[1], []byte{'\n'})))
		if err == nil && count >= 0 && count < len(lines)-2 {
			counted = len(bytes.Join(lines[:2+count], nil))
		}
	}
	list, err := ParseEpochs(b[:counted])
	if err != nil {
		return AppendedEpochs{}, err
	}
	line, rest := len(list)+2, b[counted:]
	for text := range bytes.Lines(rest) {
		line++
		one, err := ParseEpochs(append(listHead(1, len(text)), text...))
		if err != nil && len(rest) <= maxEpochLine {
			break
		} else if err != nil {
			return AppendedEpochs{}, damaged(line, "%q is not an epoch and an offset", clip(string(text)))
		}
		if n := len(list); n > 0 && list[n-1].StartOffset == one[0].StartOffset {
			list = list[:n-1]
		}
		list, rest = append(list, one[0]), rest[len(text):]
	}
	return AppendedEpochs{list, counted < len(b), len(rest) > 0}, nil
}

// ReadAppendedEpochs reads a leader epoch checkpoint with [ParseAppendedEpochs], or returns disk.ErrNotExist.
func ReadAppendedEpochs(t *task.T, d disk.Disk, name string) (AppendedEpochs, error) {
	return parseFile(t, d, name, maxListBytes, ParseAppendedEpochs)
}
