package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/imported"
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

// ImportedKeys returns the keys that were ever imported.
func (m *Machine) ImportedKeys() imported.Set { return m.imported.set }

// ImportOutcome is what an import has done with one key. The numbers are on disk: never reuse one.
type ImportOutcome byte

// The outcomes. Only KeyImported changes the state.
const (
	KeyImported ImportOutcome = 1
	KeyExists   ImportOutcome = 2 // it is alive
	KeyEnded    ImportOutcome = 3 // it was imported before, and has been revoked or has expired since
	KeyExpired  ImportOutcome = 4 // its expiry is in the past
)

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
	Template CreateToken   `cbor:"1,keyasint"`
	Keys     []ImportedKey `cbor:"2,keyasint"`
	// Revive also imports the keys that have ended.
	Revive bool `cbor:"3,keyasint,omitempty"`
}

func (*ImportKeys) Kind() Kind                            { return KindImportKeys }
func (c *ImportKeys) caller() Caller                      { return c.Template.Caller }
func (*ImportKeys) traits() traits                        { return traits{needsStoredCaller: true} }
func (*ImportKeys) growth(*Machine) growth                { return ordinaryGrowth }
func (c *ImportKeys) stale(m *Machine, epoch uint64) bool { return c.Template.stale(m, epoch) }

func (*ImportKeys) needs() requirement { return requirement{ImportVersion, refusal.ImportUnsupported} }

func (c *ImportKeys) apply(m *Machine, x *applyContext) Result {
	switch rec := &c.Template.Token; {
	case len(c.Keys) > MaxImportedKeys || !rec.Orphan() || rec.Role == "" || rec.HasPolicy(policy.Root):
		return refuse(Invalid, refusal.InvalidImport, MaxImportedKeys)
	}
	var budgets budget.Chain
	if m.meta.supports(KeyRightsVersion) {
		budgets = m.tokens.budgets.Chain(x.budget, x.at)
	}
	outcomes, created := make([]ImportOutcome, 0, len(c.Keys)), uint64(0)
	for i := range c.Keys {
		outcome, _ := m.PreviewImport(&c.Keys[i], c.Revive, x.at)
		if outcome == KeyImported {
			if created > 0 && (m.memoryFull() || budgets.Short(created+1) != nil) {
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
	return importResult(outcomes)
}

// importCost returns the units of its caller's budget that an import with the result r costs.
func importCost(r *Result) (cost uint64) {
	for _, outcome := range r.ImportOutcomes() {
		if outcome == KeyImported {
			cost++
		}
	}
	return max(1, cost)
}

// PreviewImport returns the outcome that the import of a key would have, unless a limit refuses it.
// For KeyExists, it also returns the accessor of the living token.
func (m *Machine) PreviewImport(k *ImportedKey, revive bool, now token.Instant) (ImportOutcome, token.Accessor) {
	switch rec, alive := m.Lookup(k.Hash, now); {
	case alive:
		return KeyExists, rec.Accessor
	case k.Expires != 0 && k.Expires <= now:
		return KeyExpired, ""
	case !revive && m.imported.set.Has(imported.MarkOf(k.Hash)):
		return KeyEnded, ""
	}
	return KeyImported, ""
}

// create makes one token, with all the checks and effects of CreateToken.
func (c *ImportKeys) create(m *Machine, x *applyContext, k *ImportedKey) Result {
	create := c.Template
	create.Customer = k.Customer
	rec := &create.Token
	rec.Hash, rec.Accessor, rec.DisplayName, rec.Meta, rec.Login.Entity = k.Hash, k.Accessor, k.DisplayName,
		k.Meta, k.Entity
	rec.FullName = k.FullName
	if k.Expires != 0 {
		rec.TTL, rec.ExplicitMax = k.Expires.Sub(x.at), k.Expires.Sub(x.at)
	}
	first := len(m.meta.events.list)
	r := create.apply(m, x)
	if r.Code != 0 {
		return r
	}
	m.imported.set = m.imported.set.With(imported.MarkOf(k.Hash))
	for i := first; i < len(m.meta.events.list); i++ {
		if e := &m.meta.events.list[i]; e.Type == EventTokenCreated {
			e.Cause = causeImported
		}
	}
	return r
}

func (k *importedKeys) check(m *Machine) error {
	if k.set.Len() > 0 && !m.meta.supports(ImportVersion) {
		return fmt.Errorf("imported keys at cluster version %d", m.meta.version)
	}
	return nil
}

// merge keeps the keys of the snapshot. The restore removes the tokens of later imports, and
// repeating these imports must bring them back.
func (*importedKeys) merge(*restoreMerge) {}

func (k *importedKeys) memory() []memoryCount {
	return []memoryCount{{"imported_keys", func() int { return k.set.Len() * imported.MarkBytes }}}
}

// RowImportedKey is the kind of the snapshot row that holds an imported.Mark.
const RowImportedKey RowKind = 16

func (k *importedKeys) rowTypes(*Restorer) []rowType {
	return []rowType{{RowImportedKey, "imported_keys", decoding(func(mark imported.Mark) error {
		before := k.set.Len()
		if k.set = k.set.With(mark); k.set.Len() == before {
			return fmt.Errorf("duplicate imported key %x", mark)
		}
		return nil
	})}}
}

func (k *importedKeys) freeze(*Machine) frozenArea { return *k }
func (k importedKeys) portable() frozenArea        { return k }
func (k importedKeys) rows() []rowSet              { return []rowSet{rowsFrom(RowImportedKey, k.set.All)} }
