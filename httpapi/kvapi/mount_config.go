package kvapi

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var configFields = engine.Fields{
	"max_versions": engine.Integer, "cas_required": engine.Boolean, "metadata_cas_required": engine.Boolean,
	"delete_version_after": engine.SignedSeconds,
}

// settingsData shows the settings of a mount or a secret.
type settingsData struct {
	CASRequired         bool   `json:"cas_required"`
	DeleteVersionAfter  string `json:"delete_version_after"`
	MaxVersions         uint32 `json:"max_versions"`
	MetadataCASRequired bool   `json:"metadata_cas_required"`
}

func showSettings(s kv.Settings) settingsData {
	return settingsData{s.CASRequired, s.DeleteAfter.String(), s.MaxVersions, s.MetadataCASRequired}
}

// settingsChange returns the settings that a request names.
func settingsChange(v engine.Values) (kv.SettingsChange, error) {
	if n := v.Integer("max_versions"); n < 0 || n > kv.MaxVersions {
		return kv.SettingsChange{}, apierror.BadRequest("max_versions must be between 0 (the default, %d) and %d",
			kv.DefaultMaxVersions, kv.MaxVersions)
	}
	if v.Seconds("delete_version_after") > kv.MaxDeleteAfter {
		return kv.SettingsChange{}, apierror.BadRequest("delete_version_after must be at most %s; "+
			"0 keeps versions for ever", wire.FormatDuration(kv.MaxDeleteAfter))
	}
	return kv.SettingsChange{
		MaxVersions: field.IfSent(v, "max_versions", func(name string) uint32 { return uint32(v.Integer(name)) }),
		// Vault shows every negative duration as -1s.
		DeleteAfter: field.IfSent(v, "delete_version_after", func(name string) time.Duration {
			return max(v.Seconds(name), -time.Second)
		}),
		CASRequired:         field.IfSent(v, "cas_required", v.Boolean),
		MetadataCASRequired: field.IfSent(v, "metadata_cas_required", v.Boolean),
	}, nil
}

func readConfig(rq *request.Context) (*wire.Response, error) {
	t, err := tableOf(rq)
	if err != nil {
		return nil, err
	}
	return dataResponse(showSettings(t.Config)), nil
}

func writeConfig(rq *request.Context) (*wire.Response, error) {
	change, err := settingsChange(rq.Fields)
	if err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.ConfigureSecrets{Caller: callerOf(rq), Path: pathOf(rq), Settings: change})
}
