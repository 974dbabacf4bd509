package oracle

import (
	"encoding/base64"
	"fmt"

	"seedlog/checker"
)

// Catalog maps the directory name of each partition in the metadata to its topic id.
type Catalog map[string][16]byte

// CheckDirectories checks a single broker's partition directories (I32). Each directory must match a partition
// of c by name and topic id, and each partition of c must have a directory.
func (g *Recovery) CheckDirectories(c Catalog) {
	found := make(map[string]bool)
	for _, path := range g.Dirs() {
		name := Base(path)
		found[name] = true
		id, stored := g.TopicID(path)
		switch want, live := c[name]; {
		case !live && g.EmptyFolder(path):
		case !live:
			g.r.Failf(checker.FilesMatchTopicID, path, "is the directory of a partition that the metadata does not have")
		case stored && id != want:
			g.r.Failf(checker.FilesMatchTopicID, path, "has topic id %x, but the metadata has %x", id, want)
		}
	}
	for _, t := range g.r.topics() {
		for i := range t.Partitions {
			if name := fmt.Sprintf("%s-%d", t.Name, i); !found[name] {
				g.r.Failf(checker.FilesMatchTopicID, name, "has no directory")
			}
		}
	}
}

// EmptyFolder reports whether the folder at path has no files. If so, it records in the run's statistics that
// the directory check skipped the folder.
func (g *Recovery) EmptyFolder(path string) bool {
	return len(g.Files.List(path)) == 0 && g.r.Excuse(checker.Directories, checker.UncreatedLog)
}

// TopicID reads the id in a directory's partition.metadata.
func (g *Recovery) TopicID(path string) (id [16]byte, ok bool) {
	b, _ := g.Files.ReadFile(path + "/partition.metadata")
	var text string
	if _, err := fmt.Sscanf(string(b), "version: 0\ntopic_id: %s", &text); err != nil {
		return id, false
	}
	n, err := base64.RawURLEncoding.Decode(id[:], []byte(text))
	return id, err == nil && n == len(id)
}
