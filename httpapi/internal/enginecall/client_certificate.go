package enginecall

import (
	"crypto/sha256"
	"iter"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/certparse"
)

// certificateAuthority is an engine whose certificates can log in.
type certificateAuthority interface {
	// RevocationKeys returns the storage keys of which each marks a certificate as revoked.
	RevocationKeys(engine.CertificateRef) []string
}

// StoredCertificates returns what the mounts of the local replica store of a chain, in its order. A
// disabled mount keeps its revoked certificates. Any mount can import a public certificate, so a row
// counts only if its mount had the issuer's key when it stored the row.
func StoredCertificates(rq *request.Context, chain []engine.CertificateRef) (stored []fsm.Certificate) {
	for _, ref := range chain {
		for _, row := range findCertificateRows(rq, ref) {
			stored = append(stored, row.Certificate)
		}
	}
	return stored
}

// certificateRow is a certificate in the table of one mount.
type certificateRow struct {
	fsm.Certificate
	mountUUID string
}

func findCertificateRows(rq *request.Context, ref engine.CertificateRef) (rows []certificateRow) {
	rq.Scope().View(func(v fsm.ScopeView) {
		v = fsm.AcrossNamespaces(v)
		for uuid := range new(v.Certificates().View()).Mounts {
			if c, ok := v.Certificates().Find(uuid, string(ref.Serial), rq.Node.LocalInstant()); ok {
				rows = append(rows, certificateRow{c, uuid})
			}
		}
	})
	return slices.DeleteFunc(rows, func(c certificateRow) bool {
		return c.Role == engine.KeylessRole || !refersTo(ref, c.Bytes)
	})
}

// refersTo also accepts the digest of the whole certificate; see chainOfLogin.
func refersTo(ref engine.CertificateRef, der []byte) bool {
	c, err := certparse.Certificate(der)
	if err != nil {
		return false
	}
	own := engine.CertificateRefOf(c)
	return own.Digest == ref.Digest && own.Signature == ref.Signature || sha256.Sum256(der) == ref.Digest
}

// ChainRevoked implements engine.Request.ChainRevoked. It reads only the rows and marks that revocations
// have left for the members of the chain. Both outlast their issuer, its key and its mount, so deleting
// those changes no verdict. As in RFC 5280, nothing above the trusted certificate counts.
func ChainRevoked(rq *request.Context, chain []engine.CertificateRef) bool {
	if len(chain) == 0 {
		return false
	}
	isRevoked := func(c fsm.Certificate) bool { return c.RevokedAt != 0 }
	return slices.ContainsFunc(StoredCertificates(rq, chain), isRevoked) || hasRevocationMark(rq, chain)
}

// StatusOf is ChainRevoked for the certificate of an issuer. Unless that is revoked, it calls signedBy
// for each mount that has stored it with the key of its parent, so that the engine can follow the chain.
func (t certificateTable) StatusOf(ref engine.CertificateRef, signedBy func(*engine.Request, string)) (revoked bool) {
	rows := findCertificateRows(t.rq, ref)
	isRevoked := func(c certificateRow) bool { return c.RevokedAt != 0 }
	if slices.ContainsFunc(rows, isRevoked) || hasRevocationMark(t.rq, []engine.CertificateRef{ref}) {
		return true
	}
	for _, row := range rows {
		call := ReadMount(t.rq, &mount.Mount{UUID: row.mountUUID, Type: t.mount.Type})
		t.rq.Scope().View(func(v fsm.ScopeView) {
			call.Storage = engine.NewTx(fsm.AcrossNamespaces(v).MountTable().Storage(row.mountUUID))
		})
		signedBy(call, row.Issuer)
	}
	return false
}

// hasRevocationMark finds the revocations that no row proves, such as that of a root. Disabling a mount
// moves its marks to the certificate table, so that table is read last.
func hasRevocationMark(rq *request.Context, chain []engine.CertificateRef) bool {
	var keys []string
	for name, t := range rq.Node.Engines.Secrets { // order: any mark decides
		e, ok := t.Engine.(certificateAuthority)
		if !ok {
			continue
		}
		for _, ref := range chain {
			keys = append(keys, e.RevocationKeys(ref)...)
		}
		if mountHasMark(rq, name, keys) {
			return true
		}
	}
	for _, ended := range allCertificates(rq).EndedIssuers() {
		if slices.Contains(keys, ended.Key) {
			return true
		}
	}
	return false
}

// mountHasMark reports whether a mount of a type in any namespace has one of the keys. Only a holder of the
// authority's key can write them, so no namespace can revoke the authority of another.
func mountHasMark(rq *request.Context, mountType string, keys []string) bool {
	var stores iter.Seq[storage.Store]
	rq.Scope().View(func(v fsm.ScopeView) { stores = fsm.AcrossNamespaces(v).AuthorityStores(mountType) })
	for store := range stores {
		tx := engine.NewTx(store)
		if slices.ContainsFunc(keys, func(key string) bool { _, marked := tx.Peek(key); return marked }) {
			return true
		}
	}
	return false
}

func (c callbacks) chainRevoked(chain []engine.CertificateRef) bool { return ChainRevoked(c.rq, chain) }

// allCertificates returns the certificates of all namespaces.
func allCertificates(rq *request.Context) *fsm.CertificateView {
	all := new(fsm.CertificateView)
	rq.Scope().View(func(v fsm.ScopeView) { *all = fsm.AcrossNamespaces(v).Certificates().View() })
	return all
}
