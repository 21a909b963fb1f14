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
// tokens are excluded, so that looking up one of those tokens needs only one hash.
func MayBeImported(id token.ID) bool {
	return !strings.HasPrefix(string(id), token.ServicePrefix) && !IsBatchToken(id)
}

// ImportedHash returns the hash under which an imported key with the given SHA-256 digest is stored.
// The hash is an HMAC with a different secret than the hashes of other tokens. So the key is the only
// value that a client can send to get this hash; in particular, the digest does not work as a token.
func (k KeyResolver) ImportedHash(digest [sha256.Size]byte) token.Hash {
	return k.rq.Node.tokenHasher(k.rq.State.Cluster.Salt).HashDigest(digest)
}

// findImported returns the stored hash of a key if the local replica knows it as an imported one.
//
// An import that receives only a digest cannot tell whether Grove has issued the key. So a key that
// Grove has issued never counts as imported here. The import would otherwise take the place of a
// living token, or revive a revoked key.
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

// findIssued notes in State.issued which tokens of the request Grove has issued with a custom ID,
// or has adopted. Their form does not distinguish them from imported keys. findImported cannot look
// them up itself, because it also runs inside a view.
func (k KeyResolver) findIssued(v fsm.ScopeView) {
	rq := k.rq
	named, _ := rq.Input.Data["token"].(string)
	for _, id := range [...]token.ID{rq.Input.Token, token.ID(named)} {
		if id == "" || !MayBeImported(id) || slices.Contains(rq.State.issued, id) {
			continue
		}
		if k.isIssued(v, id) {
			rq.State.issued = append(slices.Clip(rq.State.issued), id)
			rq.Auth.hash = token.Hash{} // the cached hash may be that of an imported key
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
// not know the import or the lineage of the key yet. Otherwise the command would name the wrong
// hash, and succeed without effect.
func (k KeyResolver) RequireCurrentHash(id token.ID) error {
	if _, found := k.findImported(id); found || k.rq.State.BarrierPassed {
		return nil
	}
	if _, isSuccessor := id.Lineage(k.rq.State.Cluster.Salt); isSuccessor || MayBeImported(id) {
		return apierror.ErrStale
	}
	return nil
}
