package checkpoint

import (
	"bytes"
	"cmp"
	"errors"
	"strconv"

	"seedlog/clock/task"
	"seedlog/disk"
)

// AppendEpoch is a faster [WriteEpochs] for a file that lacks only the last of the epochs. It creates no file, and
// takes one sync instead of two:
//
//	append the line, sync the file, raise the last digit of the count
//
// The count is not synced. After a power loss it may be too low, which only [ParseAppendedEpochs] accepts.
//
// AppendEpoch returns false and changes nothing if the file has any other content, or if more than one digit would change.
func AppendEpoch(t *task.T, d disk.Disk, name string, epochs []Epoch) (appended bool, err error) {
	if len(epochs) == 1 || len(epochs)%10 == 0 { // before its first epoch, a log usually has no file
		return false, nil
	}
	before, after := EncodeEpochs(epochs[:len(epochs)-1]), EncodeEpochs(epochs)
	stored, err := read(t, d, name, int64(len(before)))
	if errors.Is(err, disk.ErrNotExist) || errors.Is(err, ErrDamaged) {
		return false, nil
	} else if err != nil || !bytes.Equal(stored, before) {
		return false, err
	}
	f, err := d.Open(t, name, disk.Write)
	if err != nil {
		return false, err
	}
	if _, err = f.WriteAt(t, after[len(before):], int64(len(before))); err == nil {
		err = f.Sync(t)
	}
	if digit := len(listHead(len(epochs), 0)) - len("0\n"); err == nil {
		_, err = f.WriteAt(t, after[digit:digit+1], int64(digit))
	}
	err = cmp.Or(err, f.Close(t))
	return err == nil, err
}

// AppendedEpochs is a leader epoch checkpoint in which a crash may have left an [AppendEpoch] unfinished.
type AppendedEpochs struct {
	List     []Epoch
	Appended bool // something follows the counted lines
	Torn     bool // the last line is incomplete, and is not in List
}

// maxEpochLine is the length of the longest line that AppendEpoch writes.
const maxEpochLine = len("2147483647 9223372036854775807\n")

// ParseAppendedEpochs is like [ParseEpochs], but also accepts lines after the counted ones. It ignores a torn last line.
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
	line := len(list) + 2
	rest := b[counted:]
	for text := range bytes.Lines(rest) {
		line++
		one, err := ParseEpochs(append(listHead(1, len(text)), text...))
		if err != nil && len(rest) <= maxEpochLine {
			break
		} else if err != nil {
			return AppendedEpochs{}, damaged(line, "%q is not an epoch and an offset", clip(string(text)))
		}
		list = append(list, one[0])
		rest = rest[len(text):]
	}
	return AppendedEpochs{list, counted < len(b), len(rest) > 0}, nil
}

// ReadAppendedEpochs reads a leader epoch checkpoint with [ParseAppendedEpochs], or returns disk.ErrNotExist.
func ReadAppendedEpochs(t *task.T, d disk.Disk, name string) (AppendedEpochs, error) {
	return parseFile(t, d, name, maxListBytes, ParseAppendedEpochs)
}
