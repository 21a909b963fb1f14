package kvstore

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// RecoverSecrets adds missing secrets with their history, and new versions of existing ones, in one step.
type RecoverSecrets struct {
	// Copy takes its secrets from Rows. Its From has only a name.
	Copy   CopySecrets   `cbor:"1,keyasint"`
	Rows   []SecretRow   `cbor:"2,keyasint,omitempty"`
	Writes []WriteSecret `cbor:"3,keyasint,omitempty"` // in the mount of Copy.To
}

func (*RecoverSecrets) Kind() core.Kind                  { return KindRecoverSecrets }
func (*RecoverSecrets) Scoped()                          {}
func (c *RecoverSecrets) Sender() core.Caller            { return c.Copy.Caller }
func (c *RecoverSecrets) Traits() core.Traits            { return core.Traits{Extra: c.Copy.Extra} }
func (*RecoverSecrets) Needs() core.Requirement          { return core.RecoveryRequirement }
func (*RecoverSecrets) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (c *RecoverSecrets) Conflicts(m *core.Machine) bool {
	return c.Copy.To.mountChanged(m, c.Copy.Caller) ||
		slices.ContainsFunc(c.Writes, func(w WriteSecret) bool { return w.Conflicts(m) })
}

func (c *RecoverSecrets) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	source, ok := TableOfRows(c.Rows)
	if !ok {
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	}
	return c.Copy.To.updateTable(m, x, func(t kv.Table, now token.Instant) (kv.Table, core.Result) {
		r := c.Copy.checkDestination(source, t)
		if r.Code != 0 {
			return t, r
		}
		if t, ok = c.Copy.copyInto(t, source, now); !ok {
			return t, core.Refuse(core.Invalid, refusal.UnboundSecret)
		}
		for i := range c.Writes {
			if t, r = c.Writes[i].write(t, now); r.Code != 0 {
				return t, r
			}
		}
		return t, core.Result{}
	})
}

func (c *RecoverSecrets) GoingBack(m *core.Machine) core.Outcome { return c.Copy.GoingBack(m) }

// RowsOfTable returns the secrets of a table for RecoverSecrets and RecoverMount.
func RowsOfTable(t kv.Table) (rows []SecretRow) {
	for r := range t.Rows {
		rows = append(rows, NewSecretRow("", r))
	}
	return rows
}

// TableOfRows is the inverse of RowsOfTable. It returns false for rows that no table has.
func TableOfRows(rows []SecretRow) (kv.Table, bool) {
	t, ok := AddRows(kv.Table{}, rows)
	return t, ok && t.Check() == nil
}

// AddRows is kv.Table.AddRows for the rows of a command.
func AddRows(t kv.Table, rows []SecretRow) (kv.Table, bool) {
	return t.AddRows(func(yield func(kv.Row) bool) {
		for _, r := range rows {
			if !yield(r.Row()) {
				return
			}
		}
	})
}
