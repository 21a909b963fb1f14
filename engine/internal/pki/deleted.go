package pki

import (
	"crypto"
	"crypto/x509"
	"slices"

	"github.com/tokengrove/grove/engine"
)

// A mount remembers its deleted keys and issuers, so that a repeated set-up does not undo a rotation.

// maxDeletionMarks suffices for the deletion of all issuers and keys of a mount.
const maxDeletionMarks = 2 * maxIssuers

func (k *key) deletionMark() string { return string(k.ID) }

// deletionMark is not the ID, which passes to the next certificate with the same subject and key.
func (i *issuer) deletionMark() string { return idOf(i.DER) }

func (a *authority) wasDeleted(mark string) bool { return slices.Contains(a.Deleted, mark) }

func (a *authority) markDeleted(mark string) {
	if !a.wasDeleted(mark) {
		a.Deleted = append(a.Deleted[max(0, len(a.Deleted)+1-maxDeletionMarks):], mark)
	}
}

// admitKey refuses the import of a deleted key while another one signs. name is the key_name of the
// request. A name with the ID of the key confirms the import, because no set-up script has such a name.
func (a *authority) admitKey(private crypto.Signer, name string) error {
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	if err != nil {
		return err
	}
	id := idOf(public)
	confirmingName := "restored-" + id
	if !a.wasDeleted(id) || a.keyFor(public) != nil || name == confirmingName {
		return nil
	}
	if !slices.ContainsFunc(a.Issuers, func(i *issuer) bool { return i.key != nil }) {
		a.Deleted = nil // the mount is set up anew, perhaps with several imports
		return nil
	}
	return engine.Invalid("key %s was deleted, and the mount has another issuer: if you want the key back, "+
		"first write it to keys/import with key_name=%s", id, confirmingName)
}
