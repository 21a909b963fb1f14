package request

import (
	"encoding/json"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/setting"
)

// builtinMounts appear as mounts to clients and audit devices, but are not in the mount table.
var builtinMounts = []mount.Mount{
	{
		Path: "sys/", Type: "system",
		Description: "system endpoints used for control, policy and debugging", Accessor: "system_grove",
	},
	{
		Path: CubbyholeMount, Type: "cubbyhole", Description: "per-token private secret storage",
		Accessor: "cubbyhole_grove",
	},
	{Path: "identity/", Type: "identity", Description: "identity store", Accessor: "identity_grove"},
}

var builtinTuningFeature = Feature{Name: "tuning a built-in mount", Since: fsm.MigrationVersion}

// auditKeys is the tuning of a built-in mount. It is stored as a setting, in JSON.
type auditKeys struct {
	Request  []string `json:"request,omitempty"`
	Response []string `json:"response,omitempty"`
}

func auditKeysSetting(mt *mount.Mount) string { return "audit-keys/" + mt.Type }

// BuiltinMounts returns the mounts that always exist outside of the mount table, with their tuning.
func (s ScopeReader) BuiltinMounts() (all []mount.Mount) {
	settings := s.Settings()
	for _, mt := range builtinMounts {
		all = append(all, withAuditKeys(mt, settings))
	}
	return all
}

// withAuditKeys returns a built-in mount with its audit tuning from settings. Without a valid
// setting the tuning stays empty, and audit devices hash all values.
func withAuditKeys(mt mount.Mount, settings setting.Table) mount.Mount {
	var keys auditKeys
	if value, _ := settings.Get(auditKeysSetting(&mt)); value != nil && json.Unmarshal(value, &keys) == nil {
		mt.Tuning.AuditRequestKeys, mt.Tuning.AuditResponseKeys = keys.Request, keys.Response
	}
	return mt
}

// TuneBuiltinMount calls tune on one of BuiltinMounts, and stores the resulting audit keys. The
// request starts over if another request changes them meanwhile.
func (rq *Context) TuneBuiltinMount(mt mount.Mount, tune func(*mount.Mount) error) error {
	if err := rq.RequireRoot("tuning a built-in mount"); err != nil {
		return err
	}
	settings, key := rq.Scope().Settings(), auditKeysSetting(&mt)
	mt = withAuditKeys(mt, settings)
	if err := tune(&mt); err != nil {
		return err
	}
	if err := builtinTuningFeature.Check(rq.Node); err != nil {
		return err
	}
	value, err := json.Marshal(auditKeys{mt.Tuning.AuditRequestKeys, mt.Tuning.AuditResponseKeys})
	if err != nil {
		return err
	}
	return rq.PutSetting(key, value, settings.Read(key))
}
