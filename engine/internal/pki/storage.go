package pki

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/internal/certparse"
)

// Every change of an issuer or a key also writes authorityEntry. A request therefore reads only that
// entry, and its certificate commits only if nothing has changed since it was signed. A restore keeps
// newer issuers and keys, because their certificates could otherwise no longer be revoked.
const (
	authorityEntry = "authority"
	issuerPrefix   = storage.KeptPrefix + "issuer/"
	keyPrefix      = storage.KeptPrefix + "key/"
	// revokedPrefix holds the times at which issuers were revoked. They outlast the issuers, which a
	// restore or an import can bring back. It also holds the marks of recordRevocation.
	revokedPrefix = fsm.EndedIssuerPrefix
)

func (i *issuer) entry() string { return issuerPrefix + string(i.ID) }

// revocationEntry tells by its name whether the mount had the issuer's key at the revocation. Any mount can
// import a public certificate, so logins heed only a revocation with the key.
func (i *issuer) revocationEntry(withKey bool) string {
	entry := revokedPrefix + idOf(i.cert.RawTBSCertificate)
	if !withKey {
		entry += "-keyless"
	}
	return entry
}

// loadRevocation revokes an issuer that was revoked before its deletion.
func (i *issuer) loadRevocation(tx *engine.Tx) error {
	stored, revoked := tx.Peek(i.revocationEntry(true))
	if !revoked {
		stored, revoked = tx.Peek(i.revocationEntry(false))
	}
	if !revoked {
		return nil
	}
	if err := json.Unmarshal(stored, &i.RevokedAt); err != nil {
		return fmt.Errorf("decoding the revocation of issuer %s: %w", i.ID, err)
	}
	i.dropImpossibleUsages()
	return nil
}

func (k *key) entry() string { return keyPrefix + string(k.ID) }

// authority returns the authority of a mount for reading.
func (e *Engine) authority(rq *engine.Request) (*authority, error) {
	return e.authorities.Load(rq, authorityEntry, func([]byte) (*authority, error) {
		a, err := loadAuthority(rq.Storage, e.cachedIssuers(rq))
		if err == nil {
			a.loaded = rq.Now
		}
		return a, err
	})
}

// changing returns a handler that runs h on a private copy of the authority, and stores the result.
// Its response says what depends on the issuers that h ends or replaces.
func (e *Engine) changing(h changeHandler) engine.Handler {
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		a, err := loadAuthority(rq.Storage, e.cachedIssuers(rq))
		if err != nil {
			return nil, err
		}
		before, working := a.watchedCertificates(), a.workingIssuers()
		rs, err := h(ctx, a, rq)
		if err != nil {
			return nil, err
		}
		rs = certlife.WarnOfDependents(rq, working, a.workingIssuers(), rs)
		describeIssuers(rq, before, a.watchedCertificates())
		a.Changes++
		return rs, cmp.Or(saveFolder(rq.Storage, issuerPrefix, a.Issuers), saveFolder(rq.Storage, keyPrefix, a.Keys),
			rq.Storage.Save(authorityEntry, a))
	}
}

// entryDecoder returns the value of a storage entry. The caller may change it.
type entryDecoder[T any] func(entry string, stored []byte) (*T, error)

func decodeJSON[T any](entry string, stored []byte) (*T, error) {
	v := new(T)
	if err := json.Unmarshal(stored, v); err != nil {
		return nil, fmt.Errorf("decoding %s: %w", entry, err)
	}
	return v, nil
}

func decodeIssuer(entry string, stored []byte) (*issuer, error) {
	i, err := decodeJSON[issuer](entry, stored)
	if err != nil {
		return nil, err
	}
	cert, err := certparse.Certificate(i.DER)
	if err != nil {
		return nil, fmt.Errorf("decoding issuer %s: %w", i.ID, err)
	}
	i.setCertificate(cert)
	return i, nil
}

// maxCachedIssuerBytes bounds an entry in the cache of issuers, which also holds deleted ones.
const maxCachedIssuerBytes = 8 << 10

// cachedIssuers is decodeIssuer with a cache for the entries that have not changed.
func (e *Engine) cachedIssuers(rq *engine.Request) entryDecoder[issuer] {
	return func(entry string, stored []byte) (*issuer, error) {
		if len(stored) > maxCachedIssuerBytes {
			return decodeIssuer(entry, stored)
		}
		i, err := e.issuers.Decode(rq, entry, stored, func([]byte) (*issuer, error) { return decodeIssuer(entry, stored) })
		if err != nil {
			return nil, err
		}
		return i.clone(), nil
	}
}

func loadAuthority(tx *engine.Tx, decode entryDecoder[issuer]) (a *authority, err error) {
	a = &authority{bySigner: map[signerID][]*issuer{}}
	if err := assign(&a.CRL, defaultsOf(crlSchema)); err != nil {
		return nil, err
	}
	if _, err := tx.Load(authorityEntry, a); err != nil {
		return nil, err
	}
	if a.Keys, err = loadFolder(tx, keyPrefix, decodeJSON[key]); err != nil {
		return nil, err
	}
	if a.Issuers, err = loadFolder(tx, issuerPrefix, decode); err != nil {
		return nil, err
	}
	// After a restore, a name can occur twice. It then means the older one, as it did in the snapshot.
	slices.SortStableFunc(a.Keys, func(x, y *key) int { return cmp.Compare(x.Added, y.Added) })
	slices.SortStableFunc(a.Issuers, func(x, y *issuer) int { return cmp.Compare(x.Added, y.Added) })
	keys := map[string]*key{}
	for _, k := range a.Keys {
		keys[string(k.Public)] = k
	}
	for _, i := range a.Issuers {
		a.bySigner[i.signer] = append(a.bySigner[i.signer], i)
		i.key = keys[string(i.cert.RawSubjectPublicKeyInfo)]
		if err := i.loadRevocation(tx); err != nil {
			return nil, err
		}
	}
	return a, nil
}

func loadFolder[T any](tx *engine.Tx, prefix string, decode entryDecoder[T]) (all []*T, err error) {
	for _, name := range tx.Names(prefix, "", math.MaxInt) {
		stored, _ := tx.Peek(prefix + name)
		v, err := decode(prefix+name, stored)
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

// deleteMissing puts the deletion of an unknown issuer or key into the log, under its ID or name. A restore
// to a moment may bring it back otherwise.
func deleteMissing(rq *engine.Request, prefix, ref string) { rq.Storage.Delete(prefix + ref) }

// saveFolder writes the values that have changed, and deletes all other entries below prefix.
func saveFolder[T interface{ entry() string }](tx *engine.Tx, prefix string, all []T) error {
	kept := map[string]bool{}
	for _, v := range all {
		kept[v.entry()] = true
	}
	for _, name := range tx.Names(prefix, "", math.MaxInt) {
		if !kept[prefix+name] {
			tx.Delete(prefix + name)
		}
	}
	for _, v := range all {
		encoded, err := json.Marshal(v)
		if err != nil {
			return err
		}
		if stored, _ := tx.Peek(v.entry()); !bytes.Equal(stored, encoded) {
			tx.Put(v.entry(), encoded)
		}
	}
	return nil
}
