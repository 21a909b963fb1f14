package kvstore

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ImportSecret sets the metadata and at most one version of a secret as another server has them; see
// kv.Table.Import. A time of creation or change that is 0 stands for now.
type ImportSecret struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Path   SecretPath  `cbor:"2,keyasint"`
	// Current must be the present current version, so that no write of a client is overwritten.
	Current         uint64            `cbor:"3,keyasint,omitempty"`
	Oldest          uint64            `cbor:"4,keyasint,omitempty"`
	MetadataVersion uint64            `cbor:"5,keyasint,omitempty"`
	Created         token.Instant     `cbor:"6,keyasint,omitempty"`
	Updated         token.Instant     `cbor:"7,keyasint,omitempty"`
	Settings        kv.SettingsChange `cbor:"8,keyasint"` // of the defaults
	Custom          CustomMetadata    `cbor:"9,keyasint,omitzero"`
	Version         *ImportedVersion  `cbor:"10,keyasint,omitempty"`
}

// ImportedVersion is a kv.Version. Without Sealed, it keeps the present value, or is destroyed if it
// has none.
type ImportedVersion struct {
	Number    uint64         `cbor:"1,keyasint"`
	Created   token.Instant  `cbor:"2,keyasint,omitempty"`
	Deletion  token.Instant  `cbor:"3,keyasint,omitempty"`
	Destroyed bool           `cbor:"4,keyasint,omitempty"`
	Sealed    []byte         `cbor:"5,keyasint,omitempty"`
	Binding   []byte         `cbor:"6,keyasint,omitempty"`
	Accessor  token.Accessor `cbor:"7,keyasint,omitempty"`
	Actor     string         `cbor:"8,keyasint,omitempty"`
}

func (*ImportSecret) Kind() core.Kind                      { return KindImportSecret }
func (*ImportSecret) Scoped()                              {}
func (*ImportSecret) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *ImportSecret) Sender() core.Caller                { return c.Caller }
func (c *ImportSecret) Conflicts(m *core.Machine) bool     { return c.Path.mountChanged(m, c.Caller) }
func (c *ImportSecret) Growth(m *core.Machine) core.Growth { return c.Path.tableGrowth(m, c.write) }

func (*ImportSecret) Needs() core.Requirement {
	return core.Since(core.MigrationVersion, refusal.SecretImportUnsupported)
}

func (c *ImportSecret) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Path.updateTable(m, x, c.write)
}

func (c *ImportSecret) write(t kv.Table, now token.Instant) (kv.Table, core.Result) {
	name := c.Path.Name
	if err := kv.CheckName(name); err != nil {
		return t, core.RefuseFor(core.Invalid, err)
	}
	switch present, _ := t.Secret(name); {
	case present.Current != c.Current:
		return t, core.Refuse(core.Invalid, refusal.CASMismatch)
	case isUnbound(c.Custom.Sealed, c.Custom.Binding) ||
		c.Version != nil && isUnbound(c.Version.Sealed, c.Version.Binding):
		return t, core.Refuse(core.Invalid, refusal.UnboundSecret)
	}
	s := kv.Secret{
		Created: cmp.Or(c.Created, now), Updated: cmp.Or(c.Updated, now), Oldest: c.Oldest,
		MetadataVersion: c.MetadataVersion,
		Settings:        kv.Settings{}.Changed(c.Settings),
	}
	custom := &kv.Version{Sealed: string(c.Custom.Sealed), Binding: string(c.Custom.Binding)}
	t, err := t.Import(name, s, custom, c.version(t, now))
	if err != nil {
		return t, core.RefuseFor(core.Invalid, err)
	}
	return t, core.Result{}
}

func isUnbound(sealed, binding []byte) bool {
	return len(sealed) > 0 && len(binding) != kv.BindingBytes
}

// version returns the version to store, or nil.
func (c *ImportSecret) version(t kv.Table, now token.Instant) *kv.Version {
	from := c.Version
	if from == nil {
		return nil
	}
	v := &kv.Version{
		Number: from.Number, Created: cmp.Or(from.Created, now), Deletion: from.Deletion,
		Accessor: from.Accessor, Actor: from.Actor,
	}
	switch present, _ := t.Version(c.Path.Name, v.Number); {
	case from.Destroyed:
	case len(from.Sealed) > 0:
		v.Sealed, v.Binding = string(from.Sealed), string(from.Binding)
	default:
		v.Sealed, v.Binding = present.Sealed, present.Binding
	}
	v.Destroyed = v.Sealed == ""
	return v
}
