// Package models holds the models that need no internal package of the broker. The functions All of node/models and
// storage/models list them with the others.
package models

import (
	"seedlog/sim/model"
	"seedlog/sim/models/internal/checkpointmodel"
	"seedlog/sim/models/internal/partitionmodel"
	"seedlog/sim/models/internal/producermodel"
	"seedlog/sim/models/internal/raftmodel"
	"seedlog/sim/models/internal/recordmodel"
	"seedlog/sim/models/internal/txnmodel"
)

// OfNode returns the models of packages in node.
func OfNode() []model.Model {
	return []model.Model{raftmodel.Model, partitionmodel.Model, partitionmodel.Move, txnmodel.Model, txnmodel.Hold}
}

// OfStorage returns the models of packages in storage.
func OfStorage() []model.Model {
	return []model.Model{producermodel.Model, recordmodel.Model, checkpointmodel.Model}
}
