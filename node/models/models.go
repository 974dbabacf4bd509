// Package models lists, for the simulator, the randomized model tests of the state machines under node/. The
// broker does not import it.
package models

import (
	"seedlog/node/models/internal/backupmodel"
	"seedlog/node/models/internal/controllermodel"
	"seedlog/node/models/internal/deliverymodel"
	"seedlog/node/models/internal/groupmodel"
	"seedlog/node/models/internal/mirrormodel"
	"seedlog/node/models/internal/ratemodel"
	"seedlog/node/models/internal/sharestatemodel"
	"seedlog/node/models/internal/tieringmodel"
	"seedlog/sim/model"
	"seedlog/sim/models"
)

// All returns the models.
func All() []model.Model {
	return append(models.OfNode(),
		controllermodel.Model,
		controllermodel.Admin,
		controllermodel.Leadership,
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
		mirrormodel.Model,
		ratemodel.Model,
	)
}
