package kvstore

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// The proposer of these commands has checked the caller's rights for each secret of a selection, and
// names that content by its digest. Any other content makes the command stale.

// CopyWriterVersion is the cluster version from which CopySecrets may have a writer.
const CopyWriterVersion = 7

// DeleteSecrets removes all secrets of a selection in one step.
type DeleteSecrets struct {
	Caller core.Caller        `cbor:"1,keyasint"`
	Path   SecretPath         `cbor:"2,keyasint"`
	Names  kv.Digest          `cbor:"3,keyasint"`
	Extra  core.ExtraRequests `cbor:"4,keyasint,omitempty"`
}

func (*DeleteSecrets) Kind() core.Kind                      { return KindDeleteSecrets }
func (*DeleteSecrets) Scoped()                              {}
func (*DeleteSecrets) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *DeleteSecrets) Sender() core.Caller                { return c.Caller }
func (c *DeleteSecrets) Traits() core.Traits {
	return core.Traits{RelievesBudget: true, Extra: c.Extra}
}

func (c *DeleteSecrets) Needs() core.Requirement {
	if c.Extra != 0 {
		return core.Since(core.ExtraRequestsVersion, refusal.SecretsUnsupported)
	}
	return core.Since(core.SecretsVersion, refusal.SecretsUnsupported)
}

func (c *DeleteSecrets) Conflicts(m *core.Machine) bool {
	sum := Of(m).Table(c.Path.UUID).Summarize(kv.Selection(c.Path.Name))
	return sum.TooLarge || sum.Names != c.Names || c.Path.mountChanged(m, c.Caller)
}

func (c *DeleteSecrets) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Path.updateTable(m, x, func(t kv.Table, _ token.Instant) (kv.Table, core.Result) {
		return t.RemoveAll(kv.Selection(c.Path.Name)), core.Result{}
	})
}

// CopySecrets copies or moves all secrets of a selection with their history, in one step. It
// overwrites nothing.
type CopySecrets struct {
	Caller  core.Caller `cbor:"1,keyasint"`
	From    SecretPath  `cbor:"2,keyasint"`
	To      SecretPath  `cbor:"3,keyasint"`
	Content kv.Digest   `cbor:"4,keyasint"`
	// Bindings tie the sealed values to their new mount and names; see kv.Table.CopyFrom.
	Bindings []byte `cbor:"5,keyasint,omitempty"`
	Move     bool   `cbor:"6,keyasint,omitempty"` // removes the originals
	// Writer makes the copies count as written now by the caller; see kv.Table.CopyAs. Without it, they
	// keep their writers and times of deletion.
	Writer *kv.Writer         `cbor:"7,keyasint,omitempty"`
	Extra  core.ExtraRequests `cbor:"8,keyasint,omitempty"`
}

func (*CopySecrets) Kind() core.Kind       { return KindCopySecrets }
func (*CopySecrets) Scoped()               {}
func (c *CopySecrets) Sender() core.Caller { return c.Caller }
func (c *CopySecrets) Traits() core.Traits { return core.Traits{Extra: c.Extra} }

func (c *CopySecrets) Needs() core.Requirement {
	if c.Writer != nil || c.Extra != 0 {
		return core.Since(CopyWriterVersion, refusal.SecretsUnsupported)
	}
	return core.Since(core.SecretsVersion, refusal.SecretsUnsupported)
}

func (c *CopySecrets) Growth(m *core.Machine) core.Growth {
	switch {
	case !c.Move || len(c.To.Name) > len(c.From.Name):
		return core.OrdinaryGrowth
	case c.Writer == nil:
		return core.NoGrowth
	}
	source := Of(m).Table(c.From.UUID)
	moved, _ := c.copyInto(kv.Table{Config: Of(m).Table(c.To.UUID).Config}, source, m.Meta.At)
	if moved.Usage().Memory > source.Summarize(kv.Selection(c.From.Name)).Memory {
		return core.OrdinaryGrowth // the new writer has a longer name
	}
	return core.NoGrowth
}

func (c *CopySecrets) copyInto(t, source kv.Table, now token.Instant) (kv.Table, bool) {
	from, to := kv.Selection(c.From.Name), kv.Selection(c.To.Name)
	if c.Writer == nil {
		return t.CopyFrom(source, from, to, string(c.Bindings))
	}
	return t.CopyAs(*c.Writer, now, source, from, to, string(c.Bindings))
}

func (c *CopySecrets) Conflicts(m *core.Machine) bool {
	sum := Of(m).Table(c.From.UUID).Summarize(kv.Selection(c.From.Name))
	return sum.TooLarge || sum.Memory > kv.MaxSelectedMemory || sum.Content != c.Content ||
		c.From.mountChanged(m, c.Caller) || c.To.mountChanged(m, c.Caller)
}

// CheckDestination returns the refusal of c because of its new names, as an *Error, or nil.
func (c *CopySecrets) CheckDestination(source, destination kv.Table) error {
	if r := c.checkDestination(source, destination); r.Code != 0 {
		return &core.Error{Code: r.Code, Message: r.Refusal.Error()}
	}
	return nil
}

func (c *CopySecrets) checkDestination(source, destination kv.Table) (r core.Result) {
	from, to := kv.Selection(c.From.Name), kv.Selection(c.To.Name)
	if from.IsFolder() != to.IsFolder() {
		return core.Refuse(core.Invalid, refusal.MixedSelections)
	}
	if c.From.UUID == c.To.UUID && from.Overlaps(to) {
		return core.Refuse(core.Invalid, refusal.OverlappingSelections)
	}
	source.Names(from, func(name string) bool {
		name = from.Rename(name, to)
		if err := kv.CheckName(name); err != nil {
			r = core.RefuseFor(core.Invalid, err)
		} else if _, exists := destination.Secret(name); exists {
			r = core.Refuse(core.Conflict, refusal.SecretExists, c.To.Mount+name)
		}
		return r.Code == 0
	})
	return r
}

func (c *CopySecrets) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	mt, r, ok := x.ResolveMount(m, c.From.Mount, c.From.UUID)
	if !ok {
		return r
	}
	source, from := Of(m).Table(mt.UUID), kv.Selection(c.From.Name)
	r = c.To.updateTable(m, x, func(t kv.Table, now token.Instant) (kv.Table, core.Result) {
		if r := c.checkDestination(source, t); r.Code != 0 {
			return t, r
		}
		t, ok := c.copyInto(t, source, now)
		if !ok {
			return t, core.Refuse(core.Invalid, refusal.UnboundSecret)
		}
		return t, core.Result{}
	})
	if r.Code == 0 && c.Move {
		Of(m).SetTable(mt.UUID, Of(m).Table(mt.UUID).RemoveAll(from))
	}
	return r
}

func (c *CopySecrets) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.Undone, func(rw *rewind) {
		rw.arrivals = append(rw.arrivals, secretArrival{c.To, Of(rw.History).Table(c.To.UUID)})
	})
}
