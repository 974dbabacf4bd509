// Package checkpoint reads and writes the small files beside the logs, in exactly Kafka's formats. It replaces
// a file in these steps:
//
//	write <name>.tmp, sync it, rename it over <name>, sync the directory
//
// A crash at any point therefore leaves the complete old or new file. The package neither interprets nor
// repairs contents. It reports damage as a [*Damaged] error with the path and line, and the caller decides how
// to rebuild the file.
//
//	recovery-point-offset-checkpoint   0            version
//	replication-offset-checkpoint      2            number of lines that follow
//	log-start-offset-checkpoint        orders 0 17  topic, partition, offset
//	                                   orders 1 4
//	leader-epoch-checkpoint            0 / 1 / "0 0"           lines of epoch, start offset
//	partition.metadata                 version: 0 / topic_id: 22 characters of base64
//	meta.properties                    version=1, cluster.id, node.id, directory.id
//	.kafka_cleanshutdown               {"version":0,"brokerEpoch":7}
//	quorum-state                       {"leaderId":1,...,"data_version":1}
//
// [AppendEpoch] is the one exception to these steps.
//
// Each format has a Parse and an Encode function on bytes, and a Read and a Write function on files. Two tasks
// must not write the same file at once.
package checkpoint

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"path"

	"seedlog/clock/task"
	"seedlog/disk"
)

// Names of the files.
const (
	RecoveryPointFile     = "recovery-point-offset-checkpoint"
	HighWatermarkFile     = "replication-offset-checkpoint"
	LogStartOffsetFile    = "log-start-offset-checkpoint"
	CleanerOffsetFile     = "cleaner-offset-checkpoint"
	LeaderEpochFile       = "leader-epoch-checkpoint"
	PartitionMetadataFile = "partition.metadata"
	MetaPropertiesFile    = "meta.properties"
	CleanShutdownFile     = ".kafka_cleanshutdown"
	QuorumStateFile       = "quorum-state"
)

// Size limits. A larger file is reported as damaged without being read.
const (
	maxListBytes  = 64 << 20 // enough for a checkpoint that lists hundreds of thousands of partitions
	maxSmallBytes = 64 << 10
)

// tempSuffix is Kafka's suffix for a file that is about to replace another.
const tempSuffix = ".tmp"

// ErrDamaged matches every *Damaged in errors.Is.
var ErrDamaged = errors.New("damaged file")

// Damaged is the error for a malformed file.
type Damaged struct {
	Path string // empty if the error comes from a Parse function
	Line int    // starts at 1; 0 means the whole file
	Why  string
}

// Error names the path and line.
func (e *Damaged) Error() string {
	where := e.Path
	if e.Line > 0 {
		where += fmt.Sprintf(" line %d", e.Line)
	}
	if where == "" {
		return e.Why
	}
	return where + ": " + e.Why
}

// Is reports whether target is ErrDamaged.
func (e *Damaged) Is(target error) bool { return target == ErrDamaged }

func damaged(line int, format string, args ...any) error {
	return &Damaged{Line: line, Why: fmt.Sprintf(format, args...)}
}

// Replace atomically and durably replaces the contents of the named file.
func Replace(t *task.T, d disk.Disk, name string, content []byte) error {
	temp := name + tempSuffix
	if err := writeTemp(t, d, temp, content); err != nil {
		// If the removal fails too, the next Replace overwrites the temporary file.
		_ = d.Remove(t, temp)
		return fmt.Errorf("replacing %s: %w", name, err)
	}
	if err := d.Rename(t, temp, name); err != nil {
		_ = d.Remove(t, temp)
		return fmt.Errorf("replacing %s: %w", name, err)
	}
	if err := d.SyncDir(t, path.Dir(name)); err != nil {
		return fmt.Errorf("replacing %s: %w", name, err)
	}
	return nil
}

func writeTemp(t *task.T, d disk.Disk, temp string, content []byte) error {
	f, err := d.Open(t, temp, disk.Create)
	if err != nil {
		return err
	}
	if err = f.Truncate(t, 0); err == nil { // a crash may have left an old temporary file
		if _, err = f.WriteAt(t, content, 0); err == nil {
			err = f.Sync(t)
		}
	}
	if e := f.Close(t); err == nil {
		err = e
	}
	return err
}

// Remove durably removes a file. A missing file is not an error. The directory is synced even then, because a
// killed process may have removed the file without syncing.
func Remove(t *task.T, d disk.Disk, name string) error {
	if err := d.Remove(t, name); err != nil && !errors.Is(err, disk.ErrNotExist) {
		return err
	}
	return d.SyncDir(t, path.Dir(name))
}

// read reads a whole file of at most limit bytes.
func read(t *task.T, d disk.Disk, name string, limit int64) (content []byte, err error) {
	f, err := d.Open(t, name, disk.Read)
	if err != nil {
		return nil, err
	}
	size, err := f.Size(t)
	switch {
	case err != nil:
	case size > limit:
		err = &Damaged{Path: name, Why: fmt.Sprintf("%d bytes; at most %d are read", size, limit)}
	default:
		content = make([]byte, size)
		var n int
		if n, err = f.ReadAt(t, content, 0); err == io.EOF {
			content = content[:n]
			err = nil
		}
	}
	if e := f.Close(t); err == nil {
		err = e
	}
	return content, err
}

// parseFile reads and parses a file, and adds its path to a Damaged error.
func parseFile[V any](t *task.T, d disk.Disk, name string, limit int64, parse func([]byte) (V, error)) (V, error) {
	var none V
	b, err := read(t, d, name, limit)
	if err != nil {
		return none, err
	}
	v, err := parse(b)
	if err != nil {
		var bad *Damaged
		if errors.As(err, &bad) {
			bad.Path = name
		}
		return none, err
	}
	return v, nil
}

// UUID is Kafka's identifier of topics and directories.
type UUID = [16]byte

// FormatUUID is the text of a UUID: 22 characters of URL-safe base64.
func FormatUUID(u UUID) string { return base64.RawURLEncoding.EncodeToString(u[:]) }

// ParseUUID reads the text of a UUID; padding is allowed.
func ParseUUID(s string) (u UUID, err error) {
	if len(s) == 24 && s[22:] == "==" {
		s = s[:22]
	}
	if len(s) != 22 {
		return u, fmt.Errorf("%q is not a UUID of 22 characters", clip(s))
	}
	n, err := base64.RawURLEncoding.Decode(u[:], []byte(s))
	if err != nil || n != len(u) {
		return UUID{}, fmt.Errorf("%q is not a UUID", s)
	}
	return u, nil
}

// clip shortens file contents for quoting in an error.
func clip(s string) string {
	const most = 80
	if len(s) > most {
		return s[:most] + "..."
	}
	return s
}
