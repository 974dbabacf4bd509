// Package models lists the model-based tests of package storage and its subpackages, which the simulator runs.
// The broker does not import it.
package models

import (
	"seedlog/sim/model"
	"seedlog/sim/models"
	"seedlog/storage/models/internal/logmodel"
)

// All returns the models.
func All() []model.Model {
	return append(models.OfStorage(),
		logmodel.Log,
		logmodel.Compaction,
		logmodel.Aging,
		logmodel.LostFiles,
		logmodel.Repairs,
		logmodel.PolicyModel,
	)
}
