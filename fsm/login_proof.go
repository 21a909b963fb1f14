package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/token"
)

// ProofVersion is the cluster version from which a token stores what its login has proved
// (token.Proof), and from which a claim may have the fields GroupSource and LoginCustom. VerifyMFA
// then tells which passcodes have counted, and the write of an MFA enforcement outdates the
// decisions about the tokens of entities.
const ProofVersion = 7

// assignProof gives a token the proof that follows from its caller. Its entity and its limits must
// be complete.
func (ts *Tokens) assignProof(rec *token.Record, x *applyContext) {
	if !ts.meta.supports(ProofVersion) || !mayHaveProof(rec) {
		return
	}
	var creator token.Login
	if x.caller != 0 {
		creator = ts.forest.Token(x.caller).Login()
	}
	rec.Login.Proof = creator.ProofFor(rec)
}

func mayHaveProof(rec *token.Record) bool {
	return rec.Login.Entity != "" || rec.Login.Creators != "" || rec.Limits != ""
}

// inheritBatchProof completes the record of a batch child, which leaves its proof to its parent in
// order to stay short. It also sets the hash of the parent, for Tokens.Root.
func (ts *Tokens) inheritBatchProof(rec *token.Record, parent token.Accessor) {
	if parent == "" || rec.Login.Proof != "" || !mayHaveProof(rec) {
		return
	}
	if ref := ts.forest.FindAccessor(parent); ref != 0 {
		if t := ts.forest.Token(ref); t.Login().Entity == rec.Login.Entity {
			rec.Login.Proof, rec.Parent = t.Login().Proof, t.Hash()
		}
	}
}

// maxRootSteps bounds the walk of Tokens.Root, because a holder chooses the depth of its tree.
const maxRootSteps = 256

// Root returns the top of the tree of a token, zero if the token is unknown or too deep. A token
// without a proof finds its login there.
func (ts *Tokens) Root(h token.Hash) forest.TokenCopy {
	if ref := ts.findRoot(h); ref != 0 {
		return ts.forest.Token(ref).Copy()
	}
	return forest.TokenCopy{}
}

// RootHash returns the hash of the Root of a token.
func (ts *Tokens) RootHash(h token.Hash) token.Hash {
	if ref := ts.findRoot(h); ref != 0 {
		return ts.forest.Token(ref).Hash()
	}
	return token.Hash{}
}

func (ts *Tokens) findRoot(h token.Hash) forest.Ref {
	ref := ts.forest.Find(h)
	for steps := 0; ref != 0 && steps < maxRootSteps; steps++ {
		parent := ts.forest.Parent(ref)
		if parent == 0 {
			return ref
		}
		ref = parent
	}
	return 0
}

// WithholdGroups takes from e the groups that grant nothing to a token with that proof, and reports
// whether there were any. It does not change the state. The token stays a member of those groups for
// locks and denies.
func (m *Machine) WithholdGroups(e *identity.Entity, packed token.PackedProof) bool {
	if !e.HasGroups() || packed == "" && !m.Enforces(SwitchLoginProof) {
		return false
	}
	proof := packed.Unpack()
	unreported := m.identities.store.WithholdUnreported(e, &proof) ||
		packed == "" && m.identities.store.WithholdGained(e)
	var buffer [8][]string
	guarded := m.mfa.appendGuardedGroups(buffer[:0], proof.Methods)
	return len(guarded) > 0 && m.identities.store.WithholdGuarded(e, func(id identity.ID) bool {
		return slices.ContainsFunc(guarded, func(sorted []string) bool { return containsID(sorted, id) })
	}) || unreported
}

// UnprovenGroups returns the names of the groups of an entity that grant nothing to a token without a
// proof while SwitchLoginProof is on.
func (m *Machine) UnprovenGroups(entity string) []string {
	store := m.identities.store
	e, _ := store.OfToken(entity)
	all := store.Groups(&e)
	store.WithholdGained(&e)
	m.WithholdGroups(&e, token.EmptyProof)
	granting := store.Groups(&e)
	return groupNames(slices.DeleteFunc(all, func(g *identity.Group) bool { return slices.Contains(granting, g) }))
}

// appendGuardedGroups appends the groups of each enforcement that none of the methods satisfies.
func (t MFA) appendGuardedGroups(lists [][]string, methods token.Texts) [][]string {
	t.Enforcements(func(_ string, e mfa.Enforcement) bool {
		if len(e.Groups) > 0 && !e.SatisfiedBy(methods) {
			lists = append(lists, e.Groups)
		}
		return true
	})
	return lists
}

// containsID searches the sorted texts of IDs without formatting id.
func containsID(sorted []string, id identity.ID) bool {
	_, found := slices.BinarySearchFunc(sorted, id, func(text string, want identity.ID) int {
		one, _ := identity.ParseID(text)
		return one.Compare(want)
	})
	return found
}

// TokensWithoutProof yields the live tokens that depend on an entity and have no proof, in the order
// of memory.
func (f *Frozen) TokensWithoutProof(now token.Instant, yield func(*token.Record) bool) {
	view := f.forest().LiveView(max(f.header.At, now))
	for ref := range view.Tokens {
		if rec := view.Record(ref); rec.Login.Proof == "" && rec.ProvenEntity() != "" && !yield(&rec) {
			return
		}
	}
}
