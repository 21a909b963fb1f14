package request

import (
	"crypto/sha256"
	"strings"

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
func (rq *Context) ImportedHash(digest [sha256.Size]byte) token.Hash {
	return rq.Node.tokenHasher(rq.State.Identity.Salt).HashDigest(digest)
}

// findImported returns the stored hash of a key if the local replica knows it as an imported one.
func (rq *Context) findImported(id token.ID) (token.Hash, bool) {
	if rq.State.ImportedKeys.Len() == 0 || !MayBeImported(id) {
		return token.Hash{}, false
	}
	h := rq.ImportedHash(sha256.Sum256([]byte(id)))
	return h, rq.State.ImportedKeys.Has(imported.MarkOf(h))
}

// RequireCurrentHash makes a revocation by value start over after a read barrier if the replica may
// lack the import of the key. The command would name another hash, and succeed without effect.
func (rq *Context) RequireCurrentHash(id token.ID) error {
	if _, found := rq.findImported(id); found || rq.State.BarrierPassed || !MayBeImported(id) {
		return nil
	}
	return apierror.ErrStale
}
