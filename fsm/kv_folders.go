package fsm

import (
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// The proposer of these commands has checked the caller's rights for each secret of a selection, and
// names that content by its digest. Any other content makes the command stale.

// The cluster versions from which these commands may have their newer fields.
const (
	ExtraRequestsVersion = 7
	CopyWriterVersion    = 7
)

// DeleteSecrets removes all secrets of a selection in one step.
type DeleteSecrets struct {
	Caller Caller        `cbor:"1,keyasint"`
	Path   SecretPath    `cbor:"2,keyasint"`
	Names  kv.Digest     `cbor:"3,keyasint"`
	Extra  ExtraRequests `cbor:"4,keyasint,omitempty"`
}

func (*DeleteSecrets) Kind() Kind       { return KindDeleteSecrets }
func (c *DeleteSecrets) caller() Caller { return c.Caller }
func (c *DeleteSecrets) traits() traits { return traits{relievesBudget: true, extra: c.Extra} }

func (c *DeleteSecrets) needs() requirement {
	if c.Extra != 0 {
		return requirement{ExtraRequestsVersion, refusal.SecretsUnsupported}
	}
	return requirement{SecretsVersion, refusal.SecretsUnsupported}
}

func (c *DeleteSecrets) conflicts(m *Machine) bool {
	sum := m.secrets.Table(c.Path.UUID).Summarize(kv.Selection(c.Path.Name))
	return sum.TooLarge || sum.Names != c.Names || c.Path.mountChanged(m, c.Caller)
}

func (c *DeleteSecrets) apply(m *Machine, _ *applyContext) Result {
	return c.Path.updateTable(m, func(t kv.Table, _ token.Instant) (kv.Table, Result) {
		return t.RemoveAll(kv.Selection(c.Path.Name)), Result{}
	})
}

// CopySecrets copies or moves all secrets of a selection with their history, in one step. It
// overwrites nothing.
type CopySecrets struct {
	Caller  Caller     `cbor:"1,keyasint"`
	From    SecretPath `cbor:"2,keyasint"`
	To      SecretPath `cbor:"3,keyasint"`
	Content kv.Digest  `cbor:"4,keyasint"`
	// Bindings tie the sealed values to their new mount and names; see kv.Table.CopyFrom.
	Bindings []byte `cbor:"5,keyasint,omitempty"`
	Move     bool   `cbor:"6,keyasint,omitempty"` // removes the originals
	// Writer makes the copies count as written now by the caller; see kv.Table.CopyAs. Without it, they
	// keep their writers and times of deletion.
	Writer *kv.Writer    `cbor:"7,keyasint,omitempty"`
	Extra  ExtraRequests `cbor:"8,keyasint,omitempty"`
}

func (*CopySecrets) Kind() Kind       { return KindCopySecrets }
func (c *CopySecrets) caller() Caller { return c.Caller }
func (c *CopySecrets) traits() traits { return traits{extra: c.Extra} }

func (c *CopySecrets) needs() requirement {
	if c.Writer != nil || c.Extra != 0 {
		return requirement{CopyWriterVersion, refusal.SecretsUnsupported}
	}
	return requirement{SecretsVersion, refusal.SecretsUnsupported}
}

func (c *CopySecrets) growth(m *Machine) growth {
	switch {
	case !c.Move || len(c.To.Name) > len(c.From.Name):
		return ordinaryGrowth
	case c.Writer == nil:
		return noGrowth
	}
	source := m.secrets.Table(c.From.UUID)
	moved, _ := c.copyInto(kv.Table{Config: m.secrets.Table(c.To.UUID).Config}, source, m.meta.at)
	if moved.Usage().Memory > source.Summarize(kv.Selection(c.From.Name)).Memory {
		return ordinaryGrowth // the new writer has a longer name
	}
	return noGrowth
}

func (c *CopySecrets) copyInto(t, source kv.Table, now token.Instant) (kv.Table, bool) {
	from, to := kv.Selection(c.From.Name), kv.Selection(c.To.Name)
	if c.Writer == nil {
		return t.CopyFrom(source, from, to, string(c.Bindings))
	}
	return t.CopyAs(*c.Writer, now, source, from, to, string(c.Bindings))
}

func (c *CopySecrets) conflicts(m *Machine) bool {
	sum := m.secrets.Table(c.From.UUID).Summarize(kv.Selection(c.From.Name))
	return sum.TooLarge || sum.Memory > kv.MaxSelectedMemory || sum.Content != c.Content ||
		c.From.mountChanged(m, c.Caller) || c.To.mountChanged(m, c.Caller)
}

// CheckDestination returns the refusal of c because of its new names, as an *Error, or nil.
func (c *CopySecrets) CheckDestination(source, destination kv.Table) error {
	if r := c.checkDestination(source, destination); r.Code != 0 {
		return &Error{Code: r.Code, Message: r.Refusal.Error()}
	}
	return nil
}

func (c *CopySecrets) checkDestination(source, destination kv.Table) (r Result) {
	from, to := kv.Selection(c.From.Name), kv.Selection(c.To.Name)
	if from.IsFolder() != to.IsFolder() {
		return refuse(Invalid, refusal.MixedSelections)
	}
	if c.From.UUID == c.To.UUID && from.Overlaps(to) {
		return refuse(Invalid, refusal.OverlappingSelections)
	}
	source.Names(from, func(name string) bool {
		name = from.Rename(name, to)
		if err := kv.CheckName(name); err != nil {
			r = refuseFor(Invalid, err)
		} else if _, exists := destination.Secret(name); exists {
			r = refuse(Conflict, refusal.SecretExists, c.To.Mount+name)
		}
		return r.Code == 0
	})
	return r
}

func (c *CopySecrets) apply(m *Machine, _ *applyContext) Result {
	source, from := m.secrets.Table(c.From.UUID), kv.Selection(c.From.Name)
	r := c.To.updateTable(m, func(t kv.Table, now token.Instant) (kv.Table, Result) {
		if r := c.checkDestination(source, t); r.Code != 0 {
			return t, r
		}
		t, ok := c.copyInto(t, source, now)
		if !ok {
			return t, refuse(Invalid, refusal.UnboundSecret)
		}
		return t, Result{}
	})
	if r.Code != 0 {
		return r
	}
	if c.Move {
		m.secrets.setTable(c.From.UUID, m.secrets.Table(c.From.UUID).RemoveAll(from))
	}
	m.noteArrival(c.To)
	return r
}
