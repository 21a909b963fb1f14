package tokenapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
)

var usageFeature = request.Feature{Name: "track_usage", Since: fsm.UsageVersion}

// usageSettings are the values of track_usage in a role, indexed by role.UsageTracking.
var usageSettings = []string{role.UsageAuto: "auto", role.UsageOn: "on", role.UsageOff: "off"}

var usageGroup = engine.Group{Title: "Usage", Fields: []engine.Field{
	{Name: "track_usage", Kind: engine.Text, Default: "auto", Choices: usageSettings,
		Help: "Count the requests of each new token by day. With auto, roles with a key prefix do so."},
}}

// setUsageTracking sets the role's field track_usage. Besides auto, on and off it accepts a boolean,
// because track_usage is a boolean in the creation of a token.
func setUsageTracking(rq *request.Context, ro *tokenRole) error {
	if !rq.Fields.Has("track_usage") {
		return nil
	}
	text := rq.Fields.Text("track_usage")
	switch on, err := field.ToBool(text); {
	case text == "":
		ro.TrackUsage = role.UsageAuto
	case slices.Contains(usageSettings, text):
		ro.TrackUsage = role.UsageTracking(slices.Index(usageSettings, text))
	case err != nil:
		return apierror.BadRequest("track_usage %.64q: want auto, on or off", text)
	case on:
		ro.TrackUsage = role.UsageOn
	default:
		ro.TrackUsage = role.UsageOff
	}
	if ro.TrackUsage != role.UsageAuto && usageFeature.Missing(rq.Node) {
		return usageFeature.Refusal()
	}
	return nil
}

// showUsageTracking adds track_usage to the data of a role that does not have the default.
func (ro *tokenRole) showUsageTracking(data map[string]any) {
	if ro.TrackUsage != role.UsageAuto {
		data["track_usage"] = usageSettings[ro.TrackUsage]
	}
}

func (ro *tokenRole) tracksUsage() bool {
	if ro.TrackUsage == role.UsageAuto {
		return ro.KeyPrefix != ""
	}
	return ro.TrackUsage == role.UsageOn
}

// chooseUsageTracking turns tracking on if the request or the role asks for it. Without a role, the
// token follows its creator, so that the requests of a key's children are counted, too.
func (d *tokenDraft) chooseUsageTracking() error {
	asked := d.rq.Fields.Boolean("track_usage")
	switch {
	case asked && d.rec.Type == token.Batch:
		return apierror.BadRequest("batch tokens are not stored, so they cannot have track_usage")
	case asked && usageFeature.Missing(d.rq.Node):
		return usageFeature.Refusal()
	case d.rec.Type == token.Batch:
	case d.role != nil:
		d.rec.TrackUsage = asked || d.role.tracksUsage()
	default:
		d.rec.TrackUsage = asked || d.rq.Caller.TrackUsage
	}
	return nil
}
