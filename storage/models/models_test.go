package models

import (
	"testing"
)

func TestModels(t *testing.T) {
	for _, m := range All() {
		t.Run(m.Name, func(t *testing.T) {
			seeds := uint64(50)
			if testing.Short() { // enough for every generator to run; see cmd/internal/repocheck
				seeds, m.Probes = 4, nil
			}
			if err := m.Verify(seeds); err != nil {
				t.Error(err)
			}
		})
	}
}
