package kvapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var metadataFields = engine.Fields{
	"delete_version_after": engine.Seconds, "custom_metadata": engine.Object, "metadata_cas": engine.Integer,
}.With(configFields)

// metadataData shows a secret without its values.
type metadataData struct {
	settingsData
	CreatedTime            string                 `json:"created_time"`
	CurrentMetadataVersion uint64                 `json:"current_metadata_version"`
	CurrentVersion         uint64                 `json:"current_version"`
	CustomMetadata         wire.Encoded           `json:"custom_metadata"`
	OldestVersion          uint64                 `json:"oldest_version"`
	UpdatedTime            string                 `json:"updated_time"`
	Versions               map[uint64]versionData `json:"versions"`
}

type versionData struct {
	CreatedBy    writerData `json:"created_by"`
	CreatedTime  string     `json:"created_time"`
	DeletionTime string     `json:"deletion_time"`
	Destroyed    bool       `json:"destroyed"`
}

type writerData struct {
	Accessor token.Accessor `json:"accessor"`
	Actor    string         `json:"actor"`
}

// metadataBytes estimates the memory of the shown metadata of a secret, with their JSON.
func metadataBytes(s *kv.Secret) int64 {
	n := int64(1+s.Versions()) * 512
	if s.HasCustomMetadata {
		n += maxCustomKeys * (maxCustomKey + maxCustomValue)
	}
	return n
}

func showMetadata(rq *request.Context, t kv.Table, p *fsm.SecretPath, s *kv.Secret) (*metadataData, error) {
	custom, err := openCustomMetadata(rq.Node, t, p, s)
	if err != nil {
		return nil, err
	}
	data := &metadataData{
		settingsData: showSettings(s.Settings),
		CreatedTime:  formatTime(rq, s.Created), UpdatedTime: formatTime(rq, s.Updated),
		CurrentMetadataVersion: s.MetadataVersion, CurrentVersion: s.Current, OldestVersion: s.Oldest,
		CustomMetadata: custom, Versions: make(map[uint64]versionData, s.Versions()),
	}
	t.Versions(p.Name, func(v kv.Version) bool {
		data.Versions[v.Number] = versionData{
			writerData{v.Accessor, v.Actor}, formatTime(rq, v.Created), formatTime(rq, v.Deletion), v.Destroyed,
		}
		if len(data.Versions)%rowsPerStep == 0 {
			err = rq.Pacer().Pace()
		}
		return err == nil
	})
	return data, err
}

func readMetadata(rq *request.Context) (*wire.Response, error) {
	t, err := tableOf(rq)
	if err != nil {
		return nil, err
	}
	p := pathOf(rq)
	s, exists := t.Secret(p.Name)
	if !exists {
		return nil, apierror.ErrNotFound
	}
	if err := rq.Memory().Reserve(metadataBytes(&s)); err != nil {
		return nil, err
	}
	data, err := showMetadata(rq, t, &p, &s)
	return dataResponse(data), err
}

// writeMetadata changes the named settings of a secret, and replaces its custom metadata.
func writeMetadata(rq *request.Context) (*wire.Response, error) {
	c, err := newMetadataWrite(rq)
	if c == nil {
		return nil, err
	}
	if rq.Fields.Has("custom_metadata") {
		if c.Custom, err = sealCustomMetadata(rq.Node, &c.Path, rq.Fields.Object("custom_metadata")); err != nil {
			return nil, err
		}
	}
	return nil, rq.Commit(c)
}

// patchMetadata is writeMetadata for a secret that exists, and merges the custom metadata.
func (a *API) patchMetadata(rq *request.Context) (*wire.Response, error) {
	c, err := newMetadataWrite(rq)
	if c == nil {
		return nil, err
	}
	c.Exists = true
	return a.runPatch(rq, func(t kv.Table, s *kv.Secret) (*wire.Response, error) {
		if rq.Fields.Has("custom_metadata") {
			if c.Custom, err = patchCustomMetadata(rq, t, &c.Path, s); err != nil {
				return nil, err
			}
		}
		return nil, rq.Commit(c)
	})
}

// newMetadataWrite returns the command for the settings of a request. It is nil after an error, and
// if the request changes nothing.
func newMetadataWrite(rq *request.Context) (*fsm.PutSecretMetadata, error) {
	change, err := settingsChange(rq.Fields)
	if err != nil {
		return nil, err
	}
	if change == (kv.SettingsChange{}) && !rq.Fields.Has("custom_metadata") {
		return nil, rq.State.RequireBarrier() // only a read barrier shows that the caller is alive
	}
	t, err := tableOf(rq)
	if err != nil {
		return nil, err
	}
	warnIfMandated(rq, "cas_required", t.Config.CASRequired)
	warnIfMandated(rq, "metadata_cas_required", t.Config.MetadataCASRequired)
	return &fsm.PutSecretMetadata{
		Caller: callerOf(rq), Path: pathOf(rq), Exists: rq.Auth.TargetExists,
		CAS: checkAndSet(rq.Fields, "metadata_cas"), Settings: change,
	}, nil
}

// warnIfMandated warns if a request turns off a requirement that the mount has.
func warnIfMandated(rq *request.Context, name string, mandated bool) {
	if mandated && rq.Fields.Has(name) && !rq.Fields.Boolean(name) {
		rq.Warn("%q set to false, but is mandated by backend config. This value will be ignored.", name)
	}
}
