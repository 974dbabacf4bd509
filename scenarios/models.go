package scenarios

import (
	"slices"
	"strings"

	"seedlog/checker"
	nodemodels "seedlog/node/models"
	storagemodels "seedlog/storage/models"
)

const modelPrefix = "model-"

// IsModel reports whether the named scenario is a random test of one broker component (see package sim/model).
// Such a scenario has no nodes or faults, so it ignores the run options that control them, and depends only on
// the seed.
func IsModel(name string) bool { return strings.HasPrefix(name, modelPrefix) }

func modelScenarios() (list []Scenario) {
	for _, m := range slices.Concat(nodemodels.All(), storagemodels.All()) {
		list = append(list, Scenario{Name: modelPrefix + m.Name, Doc: m.Doc, Run: func(r *Run) {
			r.Description = "see the steps"
			if result := m.Execute(r.Options.Seed, r.World.Trace, r.Options.Transcript); result.Failure != "" {
				r.Failf(checker.MatchesModel, m.Name, "%s\n%s", result.Failure, result.Stack)
			}
		}})
	}
	return list
}
