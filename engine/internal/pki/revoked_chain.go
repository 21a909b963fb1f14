package pki

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
)

// refuseRevokedChain refuses an issuer if any mount of the cluster has revoked it or a CA above it.
// The error does not name that CA, which may belong to another namespace.
func (e *Engine) refuseRevokedChain(rq *engine.Request, a *authority, i *issuer) error {
	if i.isRoot() { // signingIssuer has checked it
		return nil
	}
	walk := chainWalk{engine: e, rq: rq, revoked: map[signerID]bool{}}
	revoked, err := walk.isRevoked(a, i)
	if revoked {
		return engine.Invalid("issuer %s or a CA above it is revoked: get a new intermediate from a valid CA, "+
			"and choose it in the role or in config/issuers", i.ID)
	}
	return err
}

// chainWalk follows a chain upwards, through the mounts that have signed its certificates.
type chainWalk struct {
	engine  *Engine
	rq      *engine.Request
	revoked map[signerID]bool // has each visited parent, because cross-signed CAs form cycles
}

// isRevoked reports whether the issuer i of a is revoked, or has only revoked chains.
func (w *chainWalk) isRevoked(a *authority, i *issuer) (bool, error) {
	if i.RevokedAt != 0 {
		return true, nil
	}
	revoked, signers := certlife.StatusOf(w.rq, engine.CertificateRefOf(i.cert))
	if revoked || i.isRoot() {
		return revoked, nil
	}
	// The mount that has signed the certificate knows more about the parent than a copy of its chain.
	for _, other := range signers {
		signing, err := w.engine.authority(other.Request)
		if err != nil {
			return false, err
		}
		if parent := signerID(other.Issuer); signing.issuerFor(parent) != nil {
			return w.isSignerRevoked(signing, parent)
		}
	}
	return w.isSignerRevoked(a, i.SignedBy)
}

// isSignerRevoked reports whether a signer has unexpired certificates in a, and all of them are revoked.
// One reissued or cross-signed certificate keeps the chain valid.
func (w *chainWalk) isSignerRevoked(a *authority, signer signerID) (revoked bool, err error) {
	if revoked, visited := w.revoked[signer]; visited {
		return revoked, nil
	}
	w.revoked[signer] = false
	for _, i := range a.bySigner[signer] {
		if isExpired(w.rq, i.cert) {
			continue
		}
		if revoked, err = w.isRevoked(a, i); !revoked {
			return false, err
		}
	}
	w.revoked[signer] = revoked
	return revoked, nil
}
