package models

import (
	"testing"
)

func TestModels(t *testing.T) {
	for _, m := range All() {
		t.Run(m.Name, func(t *testing.T) {
			if err := m.Verify(50); err != nil {
				t.Error(err)
			}
		})
	}
}
