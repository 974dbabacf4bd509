package oracle

import (
	"math/rand/v2"
	"slices"

	"seedlog/checker"
)

// ImaginePowerLoss applies the checks that follow a crash to what a power loss could leave of one folder now. The node keeps running.
//
// A real power loss seldom falls between the two disk calls whose order matters, and must then also lose the right one of them.
func (g *Recovery) ImaginePowerLoss(folder string, rng *rand.Rand) {
	if !g.s.Up() || g.s.Offline || g.r.Found || g.damaged(folder) || g.s.Disk.HadFlaws(folder) {
		return
	}

	files := g.s.Disk.AfterPowerLoss(rng)
	imagined := *g
	imagined.Judge = new(*g.Judge)
	imagined.Files = files
	before := len(g.r.Verdict.Violations)

	switch {
	case Base(folder) == MetadataDir && g.s.Intact(checker.PowerLosses, folder):
		imagined.checkMetadataCrashState(folder)
	case slices.Contains(imagined.Dirs(), folder):
		g.r.Count(checker.PowerLosses, 1)
		if corrupt := imagined.checkFolderCrashState(folder).Corrupt; corrupt != "" {
			g.r.Failf(checker.CleanMeansDurable, Base(folder), "the log would be corrupt %s", corrupt)
		}
	}

	if found := g.r.Verdict.Violations[before:]; len(found) > 0 {
		g.r.Failf(found[0].Invariant, g.s.Where(folder), "that is the state after a power loss now, if unsynced %v", files)
		g.r.Found = true
	}
}
