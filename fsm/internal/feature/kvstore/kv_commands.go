package kvstore

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxChangedVersions bounds the versions that one ChangeSecretVersions names.
const MaxChangedVersions = 10_000

// ChangeSecretVersions deletes, undeletes or destroys versions of a secret. Missing ones are no error.
type ChangeSecretVersions struct {
	Caller   core.Caller `cbor:"1,keyasint"`
	Path     SecretPath  `cbor:"2,keyasint"`
	Action   kv.Action   `cbor:"3,keyasint"`
	Versions []uint64    `cbor:"4,keyasint,omitempty"` // none: the current version
}

func (*ChangeSecretVersions) Kind() core.Kind       { return KindChangeSecretVersions }
func (*ChangeSecretVersions) Scoped()               {}
func (c *ChangeSecretVersions) Sender() core.Caller { return c.Caller }
func (c *ChangeSecretVersions) Conflicts(m *core.Machine) bool {
	return c.Path.mountChanged(m, c.Caller)
}
func (c *ChangeSecretVersions) Traits() core.Traits {
	return core.Traits{RelievesBudget: c.Action == kv.Destroy}
}
func (*ChangeSecretVersions) Needs() core.Requirement { return needsSecrets }

func (c *ChangeSecretVersions) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Path.updateTable(m, x, func(t kv.Table, now token.Instant) (kv.Table, core.Result) {
		numbers := c.Versions
		if len(numbers) > MaxChangedVersions {
			return t, core.Refuse(core.Invalid, refusal.TooManyVersions, MaxChangedVersions)
		}
		if len(numbers) == 0 {
			s, _ := t.Secret(c.Path.Name)
			numbers = []uint64{s.Current}
		}
		return t.ChangeVersions(c.Path.Name, c.Action, numbers, now), core.Result{}
	})
}

func (c *ChangeSecretVersions) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.Repeated, func(rw *rewind) { rw.keepDestruction(c) })
}

// DeleteSecret removes a secret with all its versions. A missing secret is no error.
type DeleteSecret struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Path   SecretPath  `cbor:"2,keyasint"`
}

func (*DeleteSecret) Kind() core.Kind                      { return KindDeleteSecret }
func (*DeleteSecret) Scoped()                              {}
func (*DeleteSecret) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *DeleteSecret) Sender() core.Caller                { return c.Caller }
func (c *DeleteSecret) Conflicts(m *core.Machine) bool     { return c.Path.mountChanged(m, c.Caller) }
func (*DeleteSecret) Traits() core.Traits                  { return core.Traits{RelievesBudget: true} }
func (*DeleteSecret) Needs() core.Requirement              { return needsSecrets }

func (c *DeleteSecret) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Path.updateTable(m, x, func(t kv.Table, _ token.Instant) (kv.Table, core.Result) {
		if err := kv.CheckName(c.Path.Name); err != nil {
			return t, core.Result{} // no secret has such a name, and it may be that of a folder
		}
		return t.RemoveAll(kv.Selection(c.Path.Name)), core.Result{}
	})
}

// PutSecretMetadata changes the settings and the custom metadata of a secret. It creates a secret
// without versions if there is none.
type PutSecretMetadata struct {
	Caller   core.Caller       `cbor:"1,keyasint"`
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

func (*PutSecretMetadata) Kind() core.Kind                      { return KindPutSecretMetadata }
func (*PutSecretMetadata) Scoped()                              {}
func (*PutSecretMetadata) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *PutSecretMetadata) Sender() core.Caller                { return c.Caller }
func (c *PutSecretMetadata) Growth(m *core.Machine) core.Growth {
	return c.Path.tableGrowth(m, c.write)
}
func (*PutSecretMetadata) Needs() core.Requirement { return needsSecrets }

func (c *PutSecretMetadata) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Path.updateTable(m, x, c.write)
}

func (c *PutSecretMetadata) Conflicts(m *core.Machine) bool {
	t := Of(m).Table(c.Path.UUID)
	if _, exists := t.Secret(c.Path.Name); exists != c.Exists || c.Path.mountChanged(m, c.Caller) {
		return true
	}
	present, _ := t.Version(c.Path.Name, kv.CustomMetadata)
	return c.Custom != nil && c.Custom.IsPatch && present.Binding != string(c.Custom.Patched)
}

func (c *PutSecretMetadata) write(t kv.Table, now token.Instant) (kv.Table, core.Result) {
	if err := kv.CheckName(c.Path.Name); err != nil {
		return t, core.RefuseFor(core.Invalid, err)
	}
	s, exists := t.Secret(c.Path.Name)
	switch {
	case c.CAS == 0 && s.Effective(t.Config).MetadataCASRequired:
		return t, core.Refuse(core.Invalid, refusal.MetadataCASRequired)
	case c.CAS.refuses(s.MetadataVersion) && !exists:
		return t, core.Refuse(core.Invalid, refusal.MetadataCASOfNewSecret)
	case c.CAS.refuses(s.MetadataVersion):
		return t, core.Refuse(core.Invalid, refusal.MetadataCASMismatch)
	case c.Custom != nil && len(c.Custom.Sealed) > 0 && len(c.Custom.Binding) != kv.BindingBytes:
		return t, core.Refuse(core.Invalid, refusal.UnboundSecret)
	case !exists:
		s.Created = now
	}
	s.Settings, s.Updated, s.MetadataVersion = s.Changed(c.Settings), now, s.MetadataVersion+1
	var custom *kv.Version
	if c.Custom != nil {
		custom = &kv.Version{Sealed: string(c.Custom.Sealed), Binding: string(c.Custom.Binding)}
	}
	return t.PutMetadata(c.Path.Name, s, custom), core.Result{}
}

// ConfigureSecrets changes the settings of a KV mount. Path has no name.
type ConfigureSecrets struct {
	Caller   core.Caller       `cbor:"1,keyasint"`
	Path     SecretPath        `cbor:"2,keyasint"`
	Settings kv.SettingsChange `cbor:"3,keyasint"`
}

func (*ConfigureSecrets) Kind() core.Kind                      { return KindConfigureSecrets }
func (*ConfigureSecrets) Scoped()                              {}
func (*ConfigureSecrets) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *ConfigureSecrets) Sender() core.Caller                { return c.Caller }
func (c *ConfigureSecrets) Conflicts(m *core.Machine) bool     { return c.Path.mountChanged(m, c.Caller) }
func (*ConfigureSecrets) Needs() core.Requirement              { return needsSecrets }

func (c *ConfigureSecrets) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Path.updateTable(m, x, func(t kv.Table, _ token.Instant) (kv.Table, core.Result) {
		t.Config = t.Config.Changed(c.Settings)
		return t, core.Result{}
	})
}

// ReplaceUnusedMount is EnableMount that first removes the KV mount at the path Unused, if that
// has neither secrets nor settings. A refusal keeps that mount.
type ReplaceUnusedMount struct {
	Enable core.EnableMount `cbor:"1,keyasint"`
	Unused string           `cbor:"2,keyasint"`
}

func (*ReplaceUnusedMount) Kind() core.Kind                      { return KindReplaceUnusedMount }
func (*ReplaceUnusedMount) Scoped()                              {}
func (*ReplaceUnusedMount) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *ReplaceUnusedMount) Sender() core.Caller                { return c.Enable.Caller }
func (*ReplaceUnusedMount) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

func (c *ReplaceUnusedMount) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	before := m.Mounts.Enabled
	if mt, ok := ordered.Get(before, c.Unused); !ok || mt.Type != core.SecretsMountType || !Of(m).Table(mt.UUID).Empty() ||
		ordered.At(m.Mounts.Stores, mt.UUID).Len() > 0 {
		return c.Enable.Apply(m, x)
	}
	m.Mounts.Enabled = ordered.Delete(before, c.Unused)
	if r := c.Enable.Apply(m, x); r.Code != 0 {
		m.Mounts.Enabled = before
		return r
	}
	return m.Rules.BumpEpoch(core.MountKey(c.Unused))
}
