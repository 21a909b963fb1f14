package undo

import (
	"slices"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// ReturningToken is a token with all that the state keeps for it. The CBOR keys are on disk: never reuse one.
type ReturningToken struct {
	Record token.Record `cbor:"1,keyasint"`
	// Parent is an accessor, because another token may have the ID of the parent by now.
	Parent    token.Accessor    `cbor:"2,keyasint,omitempty"`
	LastUsed  token.Instant     `cbor:"3,keyasint,omitempty"`
	Keys      *core.Rotation    `cbor:"4,keyasint,omitempty"`
	Locks     []core.HolderLock `cbor:"5,keyasint,omitempty"`
	Cubbyhole []core.StorageRow `cbor:"6,keyasint,omitempty"` // only keys and values
	// Budgets are those of the token that have ended with their last token, the outermost first.
	Budgets []budget.Closed `cbor:"7,keyasint,omitempty"`
	// CustomerSince tells the customer from a later one with its name.
	Customer      token.BudgetID `cbor:"8,keyasint,omitempty"`
	CustomerSince token.Instant  `cbor:"9,keyasint,omitempty"`
	// FormerParent was revoked alone while the token was away. The undo of that request attaches the token.
	FormerParent token.Accessor `cbor:"10,keyasint,omitempty"`
	// LastFilter is the version of the token's last revocation or lock by filter. These have gone with the
	// token, so the earlier batch tokens in its tree stay invalid. Since BatchFilterVersion.
	LastFilter revokedpath.Version `cbor:"11,keyasint,omitzero"`
}

// CopyToken reads a token of m. It leaves out the budgets that exist at the destination.
func CopyToken(m *core.Machine, ref forest.Ref, exists func(token.BudgetID) bool) ReturningToken {
	ts, f := &m.Tokens, m.Tokens.Forest
	t := ReturningToken{Record: f.Record(ref), LastUsed: f.Token(ref).LastUsed()}
	t.Record.Login.Origin = f.Token(ref).OriginOfCopy()
	if parent := f.Parent(ref); parent != 0 {
		t.Parent = new(f.Token(parent).Copy()).Accessor()
	}
	t.Keys, t.Cubbyhole = ts.Rotations.Of(t.Record.Hash), wrapping.Of(m).Export(t.Record.Hash)
	for _, l := range ts.HolderLocks.On(t.Record.Hash) {
		t.Locks = append(t.Locks, *l)
	}
	t.LastFilter = ts.NewestOwnFilter(t.Record.Hash)
	t.Budgets = ts.Budgets.Table.Export(t.Record.Budget, exists)
	t.Customer, t.CustomerSince = customerOf(m, t.Record.Budget)
	return t
}

// customerOf returns zeros for a budget without a customer.
func customerOf(m *core.Machine, id token.BudgetID) (token.BudgetID, token.Instant) {
	if b := m.Tokens.Budgets.Chain(id, 0).Customer(); b != nil {
		return b.ID, m.Tokens.Budgets.Table.Customer(b.ID).Created
	}
	return 0, 0
}

// size weighs the token as recovery.RecoveredSize does.
func (t *ReturningToken) size() int {
	n := t.Record.SizeWithOrigin()
	for _, e := range t.Cubbyhole {
		n += len(e.Key) + len(e.Value)
	}
	return recovery.RecoveredSize(n, len(t.Cubbyhole)+len(t.Locks)+len(t.Budgets))
}

// insert adds the token to m, unless something present refuses it.
func (t *ReturningToken) insert(m *core.Machine) outcome {
	ts, rec := &m.Tokens, &t.Record
	parent := ts.FindLive(core.Target{Accessor: t.Parent})
	switch {
	case parent == 0 && t.Parent != "":
		return parentMissing
	case rec.Expired(m.Meta.At) || ts.Forest.FindAccessor(rec.Accessor) != 0:
		return putOff
	case !m.Namespaces.Table.IsWhole(rec.Namespace()):
		return namespaceMissing
	case rec.FromLogin() && !hasLoginMount(m, rec):
		return mountMissing
	case isEndedByIncident(m, rec):
		return sourceEnded
	case len(t.Cubbyhole) > 0 && wrapping.Of(m).Full():
		return notAdmitted
	case !ts.ReleaseKeys(rec.Hash, t.Keys):
		return idTaken
	}
	innermost := ts.Budgets.Table.Reopen(t.Budgets)
	defer ts.Budgets.Table.CountTokens(innermost, 0) // closes them again after a refusal
	if o := t.checkBudgets(m, parent); o != returned {
		return o
	}
	ref, r := m.ReturnToken(rec, parent, t.Keys, t.unendedLocks(m, rec))
	if r.Code == core.Unavailable {
		return putOff
	} else if r.Code != 0 {
		return notAdmitted
	}
	ts.Forest.Token(ref).RecordUse(t.LastUsed)
	ts.EndBatchTokensBelow(ref, t.LastFilter)
	wrapping.Of(m).Import(rec.Hash, t.Cubbyhole)
	m.Meta.Events.AddToken(core.EventTokenCreated, CauseUndo, ts.Forest.Token(ref))
	return returned
}

// hasLoginMount reports whether the login method is at the path that has issued the token. Otherwise its
// next disabling would miss the token.
func hasLoginMount(m *core.Machine, rec *token.Record) bool {
	for i := range len(rec.Path) {
		if rec.Path[i] == '/' && ordered.At(m.Mounts.Enabled, rec.Path[:i+1]).UUID == rec.Login.Mount {
			return true
		}
	}
	return false
}

// isEndedByIncident keeps such a token out, so that no ending has to run again. Hooks.AdmitToken refuses a token
// that is only contained.
func isEndedByIncident(m *core.Machine, rec *token.Record) bool {
	return len(*incident.Of(m)) > 0 && incident.Of(m).HasEnded(m.Tokens.TrailOf(rec, ""))
}

// unendedLocks omits the locks that the ending of an incident would have lifted.
func (t *ReturningToken) unendedLocks(m *core.Machine, rec *token.Record) []core.HolderLock {
	return slices.DeleteFunc(slices.Clone(t.Locks), func(l core.HolderLock) bool {
		return m.Meta.Supports(core.WholeIncidentVersion) && incident.Of(m).HasLifted(&l, m.Tokens.TrailOf(rec, ""))
	})
}

// checkBudgets returns the outcome as far as budgets and customers decide it.
func (t *ReturningToken) checkBudgets(m *core.Machine, parent forest.Ref) outcome {
	if id, since := customerOf(m, t.Customer); id != t.Customer || since != t.CustomerSince {
		return otherCustomer
	}
	chain := m.Tokens.Budgets.Chain(t.Record.Budget, 0)
	if t.Record.Budget != 0 && len(chain) == 0 {
		return putOff // the budget has ended after the plan, which lacks its last requests
	}
	present, _ := customerOf(m, t.Record.Budget)
	if present == 0 && parent != 0 {
		present, _ = customerOf(m, m.Tokens.Forest.Token(parent).Budget())
	}
	if present != t.Customer {
		return otherCustomer
	} else if chain.Full() != nil {
		return notAdmitted
	}
	return returned
}
