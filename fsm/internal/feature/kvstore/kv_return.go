package kvstore

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ReturnSecrets puts rows back at the place to which they are bound. It is stale if a name is taken, or if
// a version no longer has a place in its history.
type ReturnSecrets struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Path   SecretPath  `cbor:"2,keyasint"`
	Rows   []SecretRow `cbor:"3,keyasint,omitempty"` // of missing secrets
	// Versions belong to the existing secret at Path, which Created identifies; see kv.Table.ReturnVersion.
	Versions []SecretRow   `cbor:"4,keyasint,omitempty"`
	Created  token.Instant `cbor:"5,keyasint,omitempty"`
	Oldest   uint64        `cbor:"6,keyasint,omitempty"`
}

func (*ReturnSecrets) Kind() core.Kind                  { return KindReturnSecrets }
func (c *ReturnSecrets) Sender() core.Caller            { return c.Caller }
func (*ReturnSecrets) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (*ReturnSecrets) Needs() core.Requirement {
	return core.Since(core.UndoVersion, refusal.RecoveryUnsupported)
}

func (c *ReturnSecrets) GoingBack(m *core.Machine) core.Outcome {
	return new(CopySecrets{To: c.Path}).GoingBack(m)
}

func (c *ReturnSecrets) Conflicts(m *core.Machine) bool {
	t, fits := c.withVersions(Of(m).Table(c.Path.UUID))
	return !fits || c.Path.mountChanged(m, c.Caller) || slices.ContainsFunc(c.Rows, func(r SecretRow) bool {
		_, taken := t.Secret(r.Row().Name())
		return taken
	})
}

func (c *ReturnSecrets) withVersions(t kv.Table) (_ kv.Table, fits bool) {
	s, _ := t.Secret(c.Path.Name)
	for _, r := range c.Versions {
		if t, fits = t.ReturnVersion(c.Path.Name, r.Row(), c.Oldest); !fits || s.Created != c.Created {
			return t, false
		}
	}
	return t, true
}

func (c *ReturnSecrets) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	source, ok := TableOfRows(c.Rows)
	if !ok {
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	}
	t, _ := c.withVersions(Of(m).Table(c.Path.UUID)) // Conflicts has tried that
	t, _ = t.AddRows(source.Rows)
	Of(m).SetTable(c.Path.UUID, t)
	return core.Result{}
}
