package controller

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// Kinds of feature update (KIP-584, KIP-778).
const (
	upgrade         = 1
	safeDowngrade   = 2
	unsafeDowngrade = 3
)

// featureControl decides the finalized feature levels, and the registrations of controllers, which say what levels each
// supports. All its state is in the image.
type featureControl struct {
	image    *meta.Image
	settings *clusterSettings
	// Enabling or disabling the ELR changes partitions, and may raise a min.insync.replicas that the leaders must read.
	partitions *partitionControl
	sessions   *sessionTable
}

// updateFeatures changes finalized feature levels atomically. Version 0 of the UpdateFeatures API has only an
// AllowDowngrade flag. Version 1 adds the upgrade type and ValidateOnly. Version 2 drops the per-feature
// results.
func (fc *featureControl) updateFeatures(r *kmsg.UpdateFeaturesRequest, in Input) Decision {
	records, err := fc.featureRecords(r, in)
	if err != nil {
		return Decision{Response: failedFeatures(r, err)}
	}
	resp := r.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	for _, u := range r.FeatureUpdates {
		if r.Version < 2 {
			out := kmsg.NewUpdateFeaturesResponseResult()
			out.Feature = u.Feature
			resp.Results = append(resp.Results, out)
		}
	}
	level := quorumLevel(r)
	if r.ValidateOnly {
		records = nil
	}
	if len(records) > 0 && level <= in.KRaftVersion { // skip if kraft.version rises: the quorum may still reject that, and then no records are appended
		fc.sessions.noteMinISR(in.NextOffset + int64(len(records)) - 1)
	}
	return Decision{Records: records, Response: resp, KRaftVersion: level}
}

// quorumLevel returns the requested level of kraft.version, or 0. Unlike other features, this level is written
// by the Raft layer, in a control record, because only that layer knows the voters.
func quorumLevel(r *kmsg.UpdateFeaturesRequest) int16 {
	for _, u := range r.FeatureUpdates {
		if u.Feature == meta.KRaftVersionFeature {
			return u.MaxVersionLevel
		}
	}
	return 0
}

// Refused returns the response to a request whose kraft.version the quorum has rejected.
func Refused(r *kmsg.UpdateFeaturesRequest, code int16, why string) kmsg.Response {
	if code == kerr.InvalidUpdateVersion.Code {
		u := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: meta.KRaftVersionFeature, MaxVersionLevel: quorumLevel(r)}
		why = invalidLevel(u, "%s.", why).text
	}
	return failedFeatures(r, &apiError{code, why})
}

func failedFeatures(r *kmsg.UpdateFeaturesRequest, err *apiError) kmsg.Response {
	resp := r.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	all := apiError{err.code, "The update failed for all features since the following feature had an error: " + err.text}
	resp.ErrorCode, resp.ErrorMessage = all.code, all.message()
	return resp
}

func (fc *featureControl) featureRecords(r *kmsg.UpdateFeaturesRequest, in Input) ([]meta.Record, *apiError) {
	proposed := fc.proposedLevels(r.FeatureUpdates, in)
	var records []meta.Record
	for i, u := range r.FeatureUpdates {
		if slices.ContainsFunc(r.FeatureUpdates[:i], func(o kmsg.UpdateFeaturesRequestFeatureUpdate) bool { return o.Feature == u.Feature }) {
			return nil, invalidLevel(u, "The feature is named twice.")
		}
		kind := u.UpgradeType
		if r.Version == 0 {
			kind = upgrade
			if u.AllowDowngrade {
				kind = safeDowngrade
			}
		}
		if err := fc.checkLevel(u, kind, proposed, in); err != nil {
			return nil, err
		}
		if u.Feature == meta.ELRVersionFeature && u.MaxVersionLevel == 0 {
			if topic, index, found := fc.partitions.partitionInRecovery(); found {
				return nil, invalidLevel(u, "Partition %s-%d needs its last known ELR to elect a leader. Retry when it has one.", topic, index)
			}
		}
		if u.Feature != meta.KRaftVersionFeature && u.MaxVersionLevel != fc.level(u.Feature, in) {
			records = append(records, meta.Record{Body: &meta.FeatureLevelRecord{Name: u.Feature, FeatureLevel: u.MaxVersionLevel}})
		}
	}
	return append(fc.beforeLevels(proposed), append(records, fc.afterLevels(records)...)...), nil
}

// beforeLevels returns the records that must precede a feature change, because only the current levels can
// encode them.
func (fc *featureControl) beforeLevels(proposed map[string]int16) (records []meta.Record) {
	if fc.settings.elrEnabled() && proposed[meta.ELRVersionFeature] == 0 {
		records = fc.partitions.elrEnds()
	}
	if proposed[meta.MetadataVersionFeature] < meta.MetadataVersion43IV0 {
		records = append(records, clearCordons(fc.image)...)
	}
	return records
}

// afterLevels returns the records that must follow the given feature level records. There are some only if
// those records enable the ELR.
func (fc *featureControl) afterLevels(levels []meta.Record) []meta.Record {
	next := fc.partitions.after(levels)
	if fc.settings.elrEnabled() || !next.settings.elrEnabled() {
		return nil
	}
	begins := next.settings.elrBegins()
	return append(begins, next.after(begins).fencedLeaveISR()...)
}

func (fc *featureControl) level(feature string, in Input) int16 {
	if feature == meta.KRaftVersionFeature {
		return in.KRaftVersion
	}
	return fc.image.Feature(feature)
}

// proposedLevels returns all feature levels as they would be after the updates.
func (fc *featureControl) proposedLevels(updates []kmsg.UpdateFeaturesRequestFeatureUpdate, in Input) map[string]int16 {
	proposed := map[string]int16{meta.KRaftVersionFeature: in.KRaftVersion}
	for name, level := range fc.image.Features() {
		proposed[name] = level
	}
	for _, u := range updates {
		proposed[u.Feature] = u.MaxVersionLevel
	}
	return proposed
}

func invalidLevel(u kmsg.UpdateFeaturesRequestFeatureUpdate, format string, args ...any) *apiError {
	return failf(kerr.InvalidUpdateVersion, "Invalid update version %d for feature %s. %s", u.MaxVersionLevel, u.Feature, fmt.Sprintf(format, args...))
}

func (fc *featureControl) checkLevel(u kmsg.UpdateFeaturesRequestFeatureUpdate, kind int8, proposed map[string]int16, in Input) *apiError {
	now := fc.level(u.Feature, in)
	next := u.MaxVersionLevel
	switch {
	case kind < upgrade || kind > unsafeDowngrade:
		return invalidLevel(u, "The controller does not support the given upgrade type.")
	case next < 0:
		return invalidLevel(u, "A feature version cannot be less than 0.")
	}
	if why := fc.notSupported(u.Feature, next, in); why != "" {
		return invalidLevel(u, "%s", why)
	}
	lowersMetadataVersion := u.Feature == meta.MetadataVersionFeature && next < now
	switch {
	case next < now && kind == upgrade:
		return invalidLevel(u, "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
	case next > now && kind != upgrade:
		return invalidLevel(u, "Can't downgrade to a newer version.")
	case u.Feature == meta.KRaftVersionFeature && next < now:
		return invalidLevel(u, "Can't downgrade the version of this feature.")
	case lowersMetadataVersion && kind == safeDowngrade && meta.ChangedBetween(next, now):
		return failf(kerr.InvalidUpdateVersion,
			"Invalid metadata.version %d. Refusing to perform the requested downgrade because it might delete metadata information.",
			next)
	}
	return checkDependencies(u, proposed)
}

// checkDependencies rejects an update after which a feature A would require a higher level of a feature B than
// B has. This applies whether the update changes A or B.
func checkDependencies(u kmsg.UpdateFeaturesRequestFeatureUpdate, proposed map[string]int16) *apiError {
	for _, d := range meta.Dependencies() {
		if proposed[d.Feature] < d.Level || proposed[d.On] >= d.OnLevel {
			continue
		}
		if u.Feature == d.Feature || u.Feature == d.On {
			return invalidLevel(u, "%s could not be set to %d because it depends on %s level %d", d.Feature, proposed[d.Feature], d.On, d.OnLevel)
		}
	}
	return nil
}

// notSupported describes the first node that does not support a level, or returns "". It checks this node
// first.
func (fc *featureControl) notSupported(feature string, level int16, in Input) string {
	if why := unsupportedReason("Local controller", fc.settings.static.Features, feature, level); why != "" {
		return why
	}
	for b := range fc.image.Brokers() {
		if why := unsupportedReason("Broker "+decimal(b.ID), b.Features, feature, level); why != "" {
			return why
		}
	}
	for c := range fc.image.Controllers() {
		if why := unsupportedReason("Controller "+decimal(c.ControllerID), c.Features, feature, level); why != "" {
			return why
		}
	}
	for _, id := range in.Voters {
		if fc.image.Controller(id) == nil {
			return "controller " + decimal(id) + " has not registered, and may not support this feature"
		}
	}
	return ""
}

// unsupportedReason returns why a node does not support the level, or "". A feature that the node does not
// list is supported only at level 0.
func unsupportedReason(who string, supported []meta.FeatureRange, feature string, level int16) string {
	for _, f := range supported {
		if f.Name != feature {
			continue
		}
		if level >= f.Min && level <= f.Max {
			return ""
		}
		if f.Max == 0 {
			break
		}
		return fmt.Sprintf("%s only supports versions %d-%d", who, f.Min, f.Max)
	}
	if level == 0 {
		return ""
	}
	return who + " does not support this feature."
}

// registerController records a controller's listeners and supported features (KIP-919).
func (fc *featureControl) registerController(r *kmsg.ControllerRegistrationRequest) Decision {
	resp := r.ResponseKind().(*kmsg.ControllerRegistrationResponse)
	record := &meta.RegisterControllerRecord{ControllerID: r.ControllerID, IncarnationID: r.IncarnationID, ZkMigrationReady: r.ZkMigrationReady}
	for _, l := range r.Listeners {
		record.Endpoints = append(record.Endpoints, meta.Endpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range r.Features {
		record.Features = append(record.Features, meta.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	if meta.Levels(record.Features).OfUnsupportedRelease() {
		err := failf(kerr.UnsupportedVersion, "Controller %d runs a release before 0.9.0. %s", r.ControllerID, upgradeRemedy)
		resp.ErrorCode, resp.ErrorMessage = err.code, err.message()
		return Decision{Response: resp, Event: releaseRefused{r.ControllerID}}
	}
	if fc.settings.lacksTiering(record.Features) || lacksMirrors(fc.image, record.Features) {
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return Decision{Response: resp}
	}
	return Decision{Records: []meta.Record{{Body: record}}, Response: resp}
}

// unregisterController removes a controller's registration. The feature versions that it supported then no
// longer limit upgrades.
func (fc *featureControl) unregisterController(r *kmsg.UnregisterControllerRequest) Decision {
	resp := r.ResponseKind().(*kmsg.UnregisterControllerResponse)
	var err *apiError
	switch {
	case r.ControllerID == fc.settings.static.NodeID:
		err = failf(kerr.InvalidRequest, "Controller %d is the active controller.", r.ControllerID)
	case fc.image.MetadataVersion() < meta.MetadataVersion44IV2:
		err = failf(kerr.UnsupportedVersion, "Unregistering a controller needs metadata.version 4.4-IV2.")
	case fc.image.Controller(r.ControllerID) == nil:
		err = failf(kerr.ControllerIDNotRegistered, "Controller %d is not registered.", r.ControllerID)
	default:
		return Decision{Records: []meta.Record{{Body: &meta.UnregisterControllerRecord{ControllerID: r.ControllerID}}}, Response: resp}
	}
	resp.ErrorCode, resp.ErrorMessage = err.code, err.message()
	return Decision{Response: resp}
}

// keepGroupHash adds a record to d that persists meta.Image.LegacyGroupHash, if needed. Seedlog's first
// release maps groups to partitions of __consumer_offsets with a different hash than Kafka. Until the record
// exists, the only sign that this hash is in use is the registration of a node that runs that release, and d
// may replace or remove the last such registration.
func keepGroupHash(image *meta.Image, d Decision) Decision {
	if len(d.Records) > 0 {
		d.Records = append(d.Records, image.GroupHashRecords()...)
	}
	return d
}
