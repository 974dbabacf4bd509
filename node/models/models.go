// Package models lists, for the simulator, the randomized model tests of the state machines under node/. The
// broker does not import it.
package models

import (
	"seedlog/internal/models/partitionmodel"
	"seedlog/internal/models/raftmodel"
	"seedlog/internal/models/txnmodel"
	"seedlog/node/models/internal/backupmodel"
	"seedlog/node/models/internal/controllermodel"
	"seedlog/node/models/internal/deliverymodel"
	"seedlog/node/models/internal/groupmodel"
	"seedlog/node/models/internal/ratemodel"
	"seedlog/node/models/internal/sharestatemodel"
	"seedlog/node/models/internal/tieringmodel"
	"seedlog/sim/model"
)

// All returns the models.
func All() []model.Model {
	return []model.Model{
		raftmodel.Model,
		partitionmodel.Model,
		partitionmodel.Move,
		controllermodel.Model,
		controllermodel.Admin,
		txnmodel.Model,
		txnmodel.Hold,
		groupmodel.Classic,
		groupmodel.Consumer,
		groupmodel.Streams,
		groupmodel.Share,
		groupmodel.Loss,
		groupmodel.Offsets,
		deliverymodel.Model,
		sharestatemodel.Model,
		tieringmodel.Model,
		backupmodel.Model,
		ratemodel.Model,
	}
}
