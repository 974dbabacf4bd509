// Package models lists the models of the cores below storage, for the simulator. The broker does not import it.
package models

import (
	"seedlog/sim/model"
	"seedlog/storage/models/internal/logmodel"
	"seedlog/storage/models/internal/producermodel"
)

// All returns the models.
func All() []model.Model {
	return []model.Model{
		producermodel.Model,
		logmodel.Log,
		logmodel.Compaction,
		logmodel.LostFiles,
	}
}
