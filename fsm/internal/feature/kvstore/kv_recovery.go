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
func (c *RecoverSecrets) Sender() core.Caller            { return c.Copy.Caller }
func (c *RecoverSecrets) Traits() core.Traits            { return core.Traits{Extra: c.Copy.Extra} }
func (*RecoverSecrets) Needs() core.Requirement          { return core.RecoveryRequirement }
func (*RecoverSecrets) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (c *RecoverSecrets) Conflicts(m *core.Machine) bool {
	return c.Copy.To.mountChanged(m, c.Copy.Caller) ||
		slices.ContainsFunc(c.Writes, func(w WriteSecret) bool { return w.Conflicts(m) })
}

func (c *RecoverSecrets) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	source, ok := TableOfRows(c.Rows)
	if !ok {
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	}
	return c.Copy.To.updateTable(m, func(t kv.Table, now token.Instant) (kv.Table, core.Result) {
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
		rows = append(rows, SecretRow{Key: []byte(r.Key), Header: []byte(r.Header), Payload: []byte(r.Payload)})
	}
	return rows
}

// TableOfRows is the inverse of RowsOfTable. It returns false for rows that no table has.
func TableOfRows(rows []SecretRow) (kv.Table, bool) {
	var b kv.Builder
	for _, r := range rows {
		if b.Add(kv.Row{Key: string(r.Key), Header: string(r.Header), Payload: string(r.Payload)}) != nil {
			return kv.Table{}, false
		}
	}
	t := b.Table()
	return t, t.Check() == nil
}
