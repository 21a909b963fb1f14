package fsm

import (
	"bytes"
	"slices"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// ArchiveTenure is the right of a cluster to write its archive. Of two clusters, the one with the later tenure
// is the primary. The CBOR keys are on disk: never reuse one.
type ArchiveTenure struct {
	Since token.Instant `cbor:"1,keyasint"`
	// ClaimKey authenticates the claims of all writers of one archive. The keyring encrypts it.
	ClaimKey []byte `cbor:"2,keyasint"`
}

// ArchiveSetup is what a cluster records when it becomes the writer of an archive.
type ArchiveSetup struct {
	Tenure ArchiveTenure `cbor:"1,keyasint,omitzero"`
	// FormerSealKeys are the earlier seal keys that the node holds. The state has no record of rotations
	// before ArchiveVersion.
	FormerSealKeys []keyring.SealID `cbor:"2,keyasint,omitempty"`
}

// begin records a setup. A zero tenure keeps the present one.
func (u *Maintenance) begin(s ArchiveSetup) {
	if s.Tenure.Since != 0 {
		u.archive.Tenure = s.Tenure
	}
	u.addFormerSealKeys(s.FormerSealKeys...)
}

// IsFormerSealKey reports whether a seal key has protected this state before the present one did: before
// a rotation, or at another cluster before a promotion. The record outlasts archives and restores.
func (u *Maintenance) IsFormerSealKey(id keyring.SealID) bool {
	_, found := slices.BinarySearchFunc(u.formerSealKeys, id, compareSealIDs)
	return found
}

func compareSealIDs(a, b keyring.SealID) int { return bytes.Compare(a[:], b[:]) }

// addFormerSealKeys replaces the slice, because frozen states share it.
func (u *Maintenance) addFormerSealKeys(ids ...keyring.SealID) {
	all := slices.DeleteFunc(slices.Concat(u.formerSealKeys, ids), keyring.SealID.IsZero)
	slices.SortFunc(all, compareSealIDs)
	u.formerSealKeys = slices.Compact(all)
}
