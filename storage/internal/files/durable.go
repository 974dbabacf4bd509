package files

import (
	"cmp"
	"errors"
	"path"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/layout"
)

// A sync covers only the writes since the last failed sync, and a new process cannot know whether one has failed. The
// functions in this file make a file durable whatever happened to it before. See the rule for contents in
// storage/internal/recovery/load.go.

// Replace gives a file of a segment or a producer snapshot new content. The name never shows bytes that are not durable,
// so a record that vouches for the file stays true if Replace fails. The caller syncs the directory.
func Replace(t *task.T, d disk.Disk, name string, content []byte) error {
	temp := name + layout.CleanedSuffix // if a crash leaves this file behind, Seedlog and Kafka both remove it at startup
	if err := WriteNew(t, d, temp, func(emit func([]byte) error) error { return emit(content) }); err != nil {
		return err
	}
	return d.Rename(t, temp, name)
}

// Replace is like the function Replace, and also syncs the directory. No task may be using h.
func (c *Cache) Replace(t *task.T, h *Handle, content []byte) error {
	// A cached descriptor would go on referring to the old file.
	c.mu.Lock()
	closing := c.takeIdle(h)
	c.mu.Unlock()
	if err := c.closeAll(t, closing); err != nil {
		return err
	}

	if err := Replace(t, c.disk, h.path, content); err != nil {
		return err
	}
	return c.disk.SyncDir(t, path.Dir(h.path))
}

// Renew writes a small file's own bytes over it, and syncs it. Unlike Replace, it needs no second file. It does nothing if
// the file is missing or empty.
func Renew(t *task.T, d disk.Disk, name string) error {
	content, err := Read(t, d, name)
	if errors.Is(err, disk.ErrNotExist) {
		return nil
	} else if err != nil || len(content) == 0 {
		return err
	}

	f, err := d.Open(t, name, disk.Write)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(t, content, 0); err == nil {
		err = f.Sync(t)
	}
	return cmp.Or(err, f.Close(t))
}
