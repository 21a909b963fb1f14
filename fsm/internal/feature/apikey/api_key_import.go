package apikey

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/imported"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ImportVersion is the cluster version from which ImportKeys is accepted.
const ImportVersion = 6

// MaxImportedKeys is the largest number of keys in one ImportKeys.
const MaxImportedKeys = 1000

// causeImported is the cause in the event of an imported key.
const causeImported = "imported"

// importedKeys remembers every key that was imported, beyond its end. Requests learn from it under
// which hash a key is stored, and a repeated import learns that a missing key has ended.
type importedKeys struct{ set imported.Set }

func importedOf(m *core.Machine) *importedKeys { return core.AreaOf[*importedKeys](m) }

// ImportedKeys returns the keys that were ever imported.
func ImportedKeys(m *core.Machine) imported.Set { return importedOf(m).set }

// ImportedKey holds the fields in which the keys of an import differ.
type ImportedKey struct {
	Hash        token.Hash        `cbor:"1,keyasint"`
	Accessor    token.Accessor    `cbor:"2,keyasint"`
	DisplayName string            `cbor:"3,keyasint,omitempty"`
	Meta        map[string]string `cbor:"4,keyasint,omitempty"`
	Entity      string            `cbor:"5,keyasint,omitempty"`
	// Expires is an end that no renewal moves. If it is 0, the key has the TTL of the template.
	Expires token.Instant `cbor:"6,keyasint,omitempty"`
	// Customer is as in CreateToken.
	Customer token.BudgetID `cbor:"11,keyasint,omitempty"`
	FullName string         `cbor:"7,keyasint,omitempty"`
}

// ImportKeys creates tokens for the keys of another system, in order.
//
// Result.ImportOutcomes has one for each key. If a key is refused, for example by a quota, the
// command ends before it with fewer outcomes. The result is that refusal only if nothing has
// changed, so a refused command is never applied in part.
type ImportKeys struct {
	// Template creates an orphan of a role. Each key supplies the rest of its record.
	Template core.CreateToken `cbor:"1,keyasint"`
	Keys     []ImportedKey    `cbor:"2,keyasint"`
	// Revive also imports the keys that have ended.
	Revive bool `cbor:"3,keyasint,omitempty"`
}

func (*ImportKeys) Kind() core.Kind                            { return KindImportKeys }
func (*ImportKeys) Scoped()                                    {}
func (*ImportKeys) GoingBack(*core.Machine) core.Outcome       { return core.Undone }
func (c *ImportKeys) Sender() core.Caller                      { return c.Template.Caller }
func (*ImportKeys) Traits() core.Traits                        { return core.Traits{NeedsStoredCaller: true} }
func (*ImportKeys) Growth(*core.Machine) core.Growth           { return core.OrdinaryGrowth }
func (c *ImportKeys) Stale(m *core.Machine, epoch uint64) bool { return c.Template.Stale(m, epoch) }

func (*ImportKeys) Needs() core.Requirement {
	return core.Since(ImportVersion, refusal.ImportUnsupported)
}

func (c *ImportKeys) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	switch rec := &c.Template.Token; {
	case len(c.Keys) > MaxImportedKeys || !rec.Orphan() || rec.Role == "" || rec.HasPolicy(policy.Root):
		return core.Refuse(core.Invalid, refusal.InvalidImport, MaxImportedKeys)
	}
	var budgets budget.Chain
	if m.Meta.Supports(core.KeyRightsVersion) {
		budgets = m.Tokens.Budgets.Chain(x.Budget, x.At)
	}
	outcomes, created := make([]core.ImportOutcome, 0, len(c.Keys)), uint64(0)
	for i := range c.Keys {
		// scope: a new hash must be unique in the cluster.
		outcome, _ := PreviewImport(m, &c.Keys[i], c.Revive, x.At)
		if outcome == core.KeyImported {
			if created > 0 && (m.MemoryFull() || budgets.Short(created+1) != nil) {
				break
			}
			if r := c.create(m, x, &c.Keys[i]); r.Code != 0 && created == 0 {
				return r
			} else if r.Code != 0 {
				break
			}
			created++
		}
		outcomes = append(outcomes, outcome)
	}
	return core.ImportResult(outcomes)
}

// PriceOf charges a unit for each imported key.
func (*ImportKeys) PriceOf(m *core.Machine, r core.Result) (cost uint64) {
	for _, outcome := range r.ImportOutcomes() {
		if outcome == core.KeyImported && m.Meta.Supports(core.KeyRightsVersion) {
			cost++
		}
	}
	return max(1, cost)
}

// PreviewImport returns the outcome that the import of a key would have, unless a limit refuses it.
// For KeyExists, it also returns the accessor of the living token.
func PreviewImport(m *core.Machine, k *ImportedKey, revive bool, now token.Instant) (core.ImportOutcome, token.Accessor) {
	switch rec, alive := m.Lookup(k.Hash, now); {
	case alive:
		return core.KeyExists, rec.Accessor
	case k.Expires != 0 && k.Expires <= now:
		return core.KeyExpired, ""
	case !revive && importedOf(m).set.Has(imported.MarkOf(k.Hash)):
		return core.KeyEnded, ""
	}
	return core.KeyImported, ""
}

// create makes one token, with all the checks and effects of CreateToken.
func (c *ImportKeys) create(m *core.Machine, x *core.ApplyContext, k *ImportedKey) core.Result {
	create := c.Template
	create.Customer = k.Customer
	rec := &create.Token
	rec.Hash, rec.Accessor, rec.DisplayName, rec.Meta, rec.Login.Entity = k.Hash, k.Accessor, k.DisplayName,
		k.Meta, k.Entity
	rec.FullName = k.FullName
	if k.Expires != 0 {
		rec.TTL, rec.ExplicitMax = k.Expires.Sub(x.At), k.Expires.Sub(x.At)
	}
	first := len(m.Meta.Events.List)
	r := create.Apply(m, x)
	if r.Code != 0 {
		return r
	}
	// scope: the token with this hash is new.
	importedOf(m).set = importedOf(m).set.With(imported.MarkOf(k.Hash))
	for i := first; i < len(m.Meta.Events.List); i++ {
		if e := &m.Meta.Events.List[i]; e.Type == core.EventTokenCreated {
			e.Cause = causeImported
		}
	}
	return r
}

func (k *importedKeys) Check(m *core.Machine) error {
	if k.set.Len() > 0 && !m.Meta.Supports(ImportVersion) {
		return fmt.Errorf("imported keys at cluster version %d", m.Meta.Version)
	}
	return nil
}

// BelongsTo lets a restore take the keys of the snapshot. The restore removes the tokens of later imports, and
// repeating these imports must bring them back.
func (*importedKeys) BelongsTo() core.Side { return core.Data }
func (*importedKeys) Scoped()              {}

func (k *importedKeys) Memory() []core.MemoryCount {
	return core.CountedAs("imported_keys", func() int { return k.set.Len() * imported.MarkBytes })
}

// RowImportedKey is the kind of the snapshot row that holds an imported.Mark.
const RowImportedKey core.RowKind = 16

func (k *importedKeys) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowImportedKey, "imported_keys", func(mark imported.Mark) error {
		before := k.set.Len()
		if k.set = k.set.With(mark); k.set.Len() == before {
			return fmt.Errorf("duplicate imported key %x", mark)
		}
		return nil
	})}
}

func (k *importedKeys) Freeze(*core.Machine) core.FrozenArea { return *k }
func (k importedKeys) Portable() core.FrozenArea             { return k }
func (k importedKeys) Rows() []core.RowSet {
	return []core.RowSet{core.RowsFrom(RowImportedKey, k.set.All)}
}
