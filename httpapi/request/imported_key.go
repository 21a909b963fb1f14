package request

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/imported"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// MayBeImported reports whether an imported key can have this value. The prefixes of Grove's own
// tokens are excluded, so that these need no second hash.
func MayBeImported(id token.ID) bool {
	return !strings.HasPrefix(string(id), token.ServicePrefix) && !IsBatchToken(id)
}

// ImportedHash returns the hash under which the key with a SHA-256 digest is stored if it is
// imported. The HMAC has another key than that of other tokens, so no value that a client can send
// has this hash except the key itself; the digest in particular does not.
func (k KeyResolver) ImportedHash(digest [sha256.Size]byte) token.Hash {
	return k.rq.Node.tokenHasher(k.rq.State.Cluster.Salt).HashDigest(digest)
}

// findImported returns the stored hash of a key if the local replica knows it as an imported one.
//
// An import by hash cannot tell that the key is one of Grove's, so such a key never counts as imported.
// The import would otherwise take the place of a living token, or revive a revoked key.
func (k KeyResolver) findImported(id token.ID) (token.Hash, bool) {
	rq := k.rq
	if rq.State.ImportedKeys.Len() == 0 || !MayBeImported(id) || slices.Contains(rq.State.issued, id) {
		return token.Hash{}, false
	}
	if _, intact := id.KeyPrefix(); intact {
		return token.Hash{}, false
	}
	h := k.ImportedHash(sha256.Sum256([]byte(id)))
	return h, rq.State.ImportedKeys.Has(imported.MarkOf(h))
}

// findIssued notes which tokens of the request have a custom ID or were adopted. Their form does not
// tell, and findImported cannot read the state, because it also runs inside a view.
func (k KeyResolver) findIssued(v fsm.ScopeView) {
	rq := k.rq
	named, _ := rq.Input.Data["token"].(string)
	for _, id := range [...]token.ID{rq.Input.Token, token.ID(named)} {
		if id == "" || !MayBeImported(id) || slices.Contains(rq.State.issued, id) {
			continue
		}
		if k.isIssued(v, id) {
			rq.State.issued = append(slices.Clip(rq.State.issued), id)
			rq.Auth.hash = token.Hash{} // it may be that of an imported key
		}
	}
}

// IsIssued reports whether a living token that was not imported has, or has had, the value id.
func (k KeyResolver) IsIssued(id token.ID) (issued bool) {
	k.rq.Scope().View(func(v fsm.ScopeView) { issued = k.isIssued(v, id) })
	return issued
}

func (k KeyResolver) isIssued(v fsm.ScopeView, id token.ID) bool {
	rq := k.rq
	h := rq.Node.tokenHasher(rq.State.Cluster.Salt).Hash(id)
	if r := fsm.AcrossNamespaces(v).Rotations().Of(h); r != nil {
		h = r.Token
	}
	return fsm.AcrossNamespaces(v).Tokens().IsAlive(h, rq.State.Now)
}

// RequireCurrentHash makes a revocation by value start over after a read barrier if the replica may
// lack the import or the lineage of the key. The command would name another hash, and
// succeed without effect.
func (k KeyResolver) RequireCurrentHash(id token.ID) error {
	if _, found := k.findImported(id); found || k.rq.State.BarrierPassed {
		return nil
	}
	if _, isSuccessor := id.Lineage(k.rq.State.Cluster.Salt); isSuccessor || MayBeImported(id) {
		return apierror.ErrStale
	}
	return nil
}
