package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// ProofVersion is the cluster version from which a token stores what its login has proved
// (token.Proof), and from which the Claim of a login may have the fields GroupSource and
// LoginCustom. From then on, VerifyMFA also tells which passcodes have counted, and the write of an
// MFA enforcement makes the authorisations of tokens with an entity stale.
const ProofVersion = 7

// assignProof gives a new token the proof that follows from its creator, the caller. The entity and
// the limits of the new token must be complete.
func (ts *Tokens) assignProof(rec *token.Record, x *ApplyContext) {
	if !ts.Meta.Supports(ProofVersion) || !mayHaveProof(rec) {
		return
	}
	var creator token.Login
	if x.Caller != 0 {
		creator = ts.Forest.Token(x.Caller).Login()
	}
	rec.Login.Proof = creator.ProofFor(rec)
}

func mayHaveProof(rec *token.Record) bool {
	return rec.Login.Entity != "" || rec.Login.Creators != "" || rec.Limits != ""
}

// inheritBatchProof copies the proof of the parent into the record of a batch child, which omits the
// proof in order to stay short. It also sets the hash of the parent, for Tokens.Root.
func (ts *Tokens) inheritBatchProof(rec *token.Record, parent token.Accessor) {
	if parent == "" || rec.Login.Proof != "" || !mayHaveProof(rec) {
		return
	}
	if ref := ts.Forest.FindAccessor(parent); ref != 0 {
		if t := ts.Forest.Token(ref); t.Login().Entity == rec.Login.Entity {
			rec.Login.Proof, rec.Parent = t.Login().Proof, t.Hash()
		}
	}
}

// maxRootSteps bounds the walk of Tokens.Root, because a holder chooses the depth of its tree.
const maxRootSteps = 256

// Root returns the top of the tree of a token, zero if the token is unknown or too deep. For a token
// without a proof, that top tells which login it comes from.
func (ts *Tokens) Root(h token.Hash) forest.TokenCopy {
	if ref := ts.FindRoot(h); ref != 0 {
		return ts.Forest.Token(ref).Copy()
	}
	return forest.TokenCopy{}
}

// RootHash returns the hash of the Root of a token.
func (ts *Tokens) RootHash(h token.Hash) token.Hash {
	if ref := ts.FindRoot(h); ref != 0 {
		return ts.Forest.Token(ref).Hash()
	}
	return token.Hash{}
}

// FindRoot returns the Root of a token, or 0.
func (ts *Tokens) FindRoot(h token.Hash) forest.Ref {
	ref := ts.Forest.Find(h)
	for steps := 0; ref != 0 && steps < maxRootSteps; steps++ {
		parent := ts.Forest.Parent(ref)
		if parent == 0 {
			return ref
		}
		ref = parent
	}
	return 0
}

// TokensWithoutProof yields the live tokens that depend on an entity and have no proof, in the order
// of memory.
func (f *Frozen) TokensWithoutProof(now token.Instant, yield func(*token.Record) bool) {
	view := f.Forest().LiveView(max(f.header.At, now))
	for ref := range view.Tokens {
		if rec := view.Record(ref); rec.Login.Proof == "" && rec.ProvenEntity() != "" && !yield(&rec) {
			return
		}
	}
}
