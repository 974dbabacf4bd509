package harness

import (
	"errors"
	"fmt"
	"strconv"

	"seedlog/node/meta"
	"seedlog/node/quorum"
)

// Build is the newest levels that a node serves: those of the build that runs on a machine.
type Build struct{ MetadataVersion, ELR int16 }

var NewestBuild = Build{meta.MetadataVersion44IV2, 1}

func (b Build) String() string { return fmt.Sprintf("%d/%d", b.MetadataVersion, b.ELR) }

// begins is the metadata.version that a new cluster of these builds is formatted with.
func (sh *Shape) begins() int16 {
	level := int16(meta.DefaultMetadataVersion)
	for _, b := range sh.Builds {
		level = min(level, b.MetadataVersion)
	}
	return level
}

// Install puts a build on the machine, for the next start.
func (s *Server) Install(b Build) {
	s.Build = b
	s.Settings["internal.metadata.version.max"] = strconv.Itoa(int(b.MetadataVersion))
	s.Settings["internal.eligible.leader.replicas.version.max"] = strconv.Itoa(int(b.ELR))
	if delete(s.Settings, "partial.failure.timeout.ms"); b != NewestBuild { // it neither sends reports nor reads them
		s.Settings["partial.failure.timeout.ms"] = "0"
	}
}

// UpgradeIfOutdated gives a machine the newest build if its process ended and could not have gone on: a
// level that it does not serve is finalized, or is the last one in its own metadata log.
// One that ended without that reason gets none.
func (s *Server) UpgradeIfOutdated(exit error) {
	c := s.r.Cluster
	if c == nil || !c.Mixed {
		return
	}
	c.r.Monitor.Refresh()
	state := c.r.Monitor.Quorum.State
	if errors.Is(exit, quorum.ErrUnsupported) || state.Level(meta.MetadataVersionFeature) > s.Build.MetadataVersion || state.Level(meta.ELRVersionFeature) > s.Build.ELR {
		s.r.World.Probe("older-build-refused")
		s.Install(NewestBuild)
	}
}
