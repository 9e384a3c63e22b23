package controller

import (
	"tidemark/internal/metadata"
	"tidemark/internal/model"
)

// Older Tidemark releases register transaction.version and group.version without implementing
// them, so the usual range checks don't protect these features. See metadata.LacksCoordinators.

// checkCoordinatorUpgrade rejects raising either feature, or share.version, while an older node is registered. An
// older controller counts too, because it would admit older brokers afterwards. So does
// another voter that has not registered, because its release is unknown.
func checkCoordinatorUpgrade(img *metadata.Image, self model.BrokerID, u FeatureUpdate) Result {
	if why := img.CoordinatorUpgradeObstacle(u.Name, u.Level); why != "" {
		return fail(InvalidUpdateVersion, "%s", why)
	}
	if !img.RaisesCoordinatorFeature(u.Name, u.Level) || img.MetadataVersion() < LevelOfControllers {
		return Result{}
	}
	for _, v := range img.Voters {
		if v.ID != self && img.Controllers[v.ID] == nil {
			return fail(InvalidUpdateVersion, "Invalid update version %d for feature %s. Controller %d is a voter but is not registered, "+
				"so its release is unknown. Start it and try again, or remove it from the quorum.", u.Level, u.Name, v.ID)
		}
	}
	return Result{}
}
