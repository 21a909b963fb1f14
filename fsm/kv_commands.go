package fsm

import (
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxChangedVersions bounds the versions that one ChangeSecretVersions names.
const MaxChangedVersions = 10_000

// ChangeSecretVersions deletes, undeletes or destroys versions of a secret. Missing ones are no error.
type ChangeSecretVersions struct {
	Caller   Caller     `cbor:"1,keyasint"`
	Path     SecretPath `cbor:"2,keyasint"`
	Action   kv.Action  `cbor:"3,keyasint"`
	Versions []uint64   `cbor:"4,keyasint,omitempty"` // none: the current version
}

func (*ChangeSecretVersions) Kind() Kind                  { return KindChangeSecretVersions }
func (c *ChangeSecretVersions) caller() Caller            { return c.Caller }
func (c *ChangeSecretVersions) conflicts(m *Machine) bool { return c.Path.mountChanged(m, c.Caller) }
func (c *ChangeSecretVersions) traits() traits            { return traits{relievesBudget: c.Action == kv.Destroy} }

func (*ChangeSecretVersions) needs() requirement {
	return requirement{SecretsVersion, refusal.SecretsUnsupported}
}

func (c *ChangeSecretVersions) apply(m *Machine, _ *applyContext) Result {
	return c.Path.updateTable(m, func(t kv.Table, now token.Instant) (kv.Table, Result) {
		numbers := c.Versions
		if len(numbers) > MaxChangedVersions {
			return t, refuse(Invalid, refusal.TooManyVersions, MaxChangedVersions)
		}
		if len(numbers) == 0 {
			s, _ := t.Secret(c.Path.Name)
			numbers = []uint64{s.Current}
		}
		return t.ChangeVersions(c.Path.Name, c.Action, numbers, now), Result{}
	})
}

// DeleteSecret removes a secret with all its versions. A missing secret is no error.
type DeleteSecret struct {
	Caller Caller     `cbor:"1,keyasint"`
	Path   SecretPath `cbor:"2,keyasint"`
}

func (*DeleteSecret) Kind() Kind                  { return KindDeleteSecret }
func (c *DeleteSecret) caller() Caller            { return c.Caller }
func (c *DeleteSecret) conflicts(m *Machine) bool { return c.Path.mountChanged(m, c.Caller) }
func (*DeleteSecret) traits() traits              { return traits{relievesBudget: true} }

func (*DeleteSecret) needs() requirement {
	return requirement{SecretsVersion, refusal.SecretsUnsupported}
}

func (c *DeleteSecret) apply(m *Machine, _ *applyContext) Result {
	return c.Path.updateTable(m, func(t kv.Table, _ token.Instant) (kv.Table, Result) {
		if err := kv.CheckName(c.Path.Name); err != nil {
			return t, Result{} // no secret has such a name, and it may be that of a folder
		}
		return t.RemoveAll(kv.Selection(c.Path.Name)), Result{}
	})
}

// PutSecretMetadata changes the settings and the custom metadata of a secret. It creates a secret
// without versions if there is none.
type PutSecretMetadata struct {
	Caller   Caller            `cbor:"1,keyasint"`
	Path     SecretPath        `cbor:"2,keyasint"`
	Exists   bool              `cbor:"3,keyasint,omitempty"` // as in WriteSecret
	CAS      CheckAndSet       `cbor:"4,keyasint,omitempty"` // of the metadata version
	Settings kv.SettingsChange `cbor:"5,keyasint"`
	Custom   *CustomMetadata   `cbor:"6,keyasint,omitempty"` // nil keeps the custom metadata
}

// CustomMetadata replaces the custom metadata of a secret. Without Sealed, it removes them.
type CustomMetadata struct {
	Sealed  []byte `cbor:"1,keyasint,omitempty"`
	Binding []byte `cbor:"2,keyasint,omitempty"`
	// IsPatch makes the command stale unless the present custom metadata have the binding Patched,
	// which is empty if there are none.
	IsPatch bool   `cbor:"3,keyasint,omitempty"`
	Patched []byte `cbor:"4,keyasint,omitempty"`
}

func (*PutSecretMetadata) Kind() Kind                 { return KindPutSecretMetadata }
func (c *PutSecretMetadata) caller() Caller           { return c.Caller }
func (c *PutSecretMetadata) growth(m *Machine) growth { return c.Path.tableGrowth(m, c.write) }

func (*PutSecretMetadata) needs() requirement {
	return requirement{SecretsVersion, refusal.SecretsUnsupported}
}

func (c *PutSecretMetadata) apply(m *Machine, _ *applyContext) Result {
	return c.Path.updateTable(m, c.write)
}

func (c *PutSecretMetadata) conflicts(m *Machine) bool {
	t := m.secrets.Table(c.Path.UUID)
	if _, exists := t.Secret(c.Path.Name); exists != c.Exists || c.Path.mountChanged(m, c.Caller) {
		return true
	}
	present, _ := t.Version(c.Path.Name, kv.CustomMetadata)
	return c.Custom != nil && c.Custom.IsPatch && present.Binding != string(c.Custom.Patched)
}

func (c *PutSecretMetadata) write(t kv.Table, now token.Instant) (kv.Table, Result) {
	if err := kv.CheckName(c.Path.Name); err != nil {
		return t, refuseFor(Invalid, err)
	}
	s, exists := t.Secret(c.Path.Name)
	switch {
	case c.CAS == 0 && s.Effective(t.Config).MetadataCASRequired:
		return t, refuse(Invalid, refusal.MetadataCASRequired)
	case c.CAS.refuses(s.MetadataVersion) && !exists:
		return t, refuse(Invalid, refusal.MetadataCASOfNewSecret)
	case c.CAS.refuses(s.MetadataVersion):
		return t, refuse(Invalid, refusal.MetadataCASMismatch)
	case c.Custom != nil && len(c.Custom.Sealed) > 0 && len(c.Custom.Binding) != kv.BindingBytes:
		return t, refuse(Invalid, refusal.UnboundSecret)
	case !exists:
		s.Created = now
	}
	s.Settings, s.Updated, s.MetadataVersion = s.Changed(c.Settings), now, s.MetadataVersion+1
	var custom *kv.Version
	if c.Custom != nil {
		custom = &kv.Version{Sealed: string(c.Custom.Sealed), Binding: string(c.Custom.Binding)}
	}
	return t.PutMetadata(c.Path.Name, s, custom), Result{}
}

// ConfigureSecrets changes the settings of a KV mount. Path has no name.
type ConfigureSecrets struct {
	Caller   Caller            `cbor:"1,keyasint"`
	Path     SecretPath        `cbor:"2,keyasint"`
	Settings kv.SettingsChange `cbor:"3,keyasint"`
}

func (*ConfigureSecrets) Kind() Kind                  { return KindConfigureSecrets }
func (c *ConfigureSecrets) caller() Caller            { return c.Caller }
func (c *ConfigureSecrets) conflicts(m *Machine) bool { return c.Path.mountChanged(m, c.Caller) }

func (*ConfigureSecrets) needs() requirement {
	return requirement{SecretsVersion, refusal.SecretsUnsupported}
}

func (c *ConfigureSecrets) apply(m *Machine, _ *applyContext) Result {
	return c.Path.updateTable(m, func(t kv.Table, _ token.Instant) (kv.Table, Result) {
		t.Config = t.Config.Changed(c.Settings)
		return t, Result{}
	})
}

// ReplaceUnusedMount is EnableMount that first removes the KV mount at the path Unused, if that
// has neither secrets nor settings. A refusal keeps that mount.
type ReplaceUnusedMount struct {
	Enable EnableMount `cbor:"1,keyasint"`
	Unused string      `cbor:"2,keyasint"`
}

func (*ReplaceUnusedMount) Kind() Kind             { return KindReplaceUnusedMount }
func (c *ReplaceUnusedMount) caller() Caller       { return c.Enable.Caller }
func (*ReplaceUnusedMount) growth(*Machine) growth { return ordinaryGrowth }

func (c *ReplaceUnusedMount) apply(m *Machine, x *applyContext) Result {
	before := m.mounts.byPath
	if mt, ok := ordered.Get(before, c.Unused); !ok || mt.Type != SecretsMountType || !m.secrets.Table(mt.UUID).Empty() ||
		ordered.At(m.mounts.stores, mt.UUID).Len() > 0 {
		return c.Enable.apply(m, x)
	}
	m.mounts.byPath = ordered.Delete(before, c.Unused)
	if r := c.Enable.apply(m, x); r.Code != 0 {
		m.mounts.byPath = before
		return r
	}
	return m.rules.bumpEpoch(mountKey(c.Unused))
}
