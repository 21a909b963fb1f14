package site

import (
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

// ArchiveSetup is what a cluster records when it becomes the writer of an archive, or learns of its keys.
type ArchiveSetup struct {
	Tenure ArchiveTenure `cbor:"1,keyasint,omitzero"`
	// HeldKeys are the seal keys that the node holds besides its current one. They count as retired, because the
	// state has no record of rotations before ArchiveVersion.
	HeldKeys []keyring.SealID `cbor:"2,keyasint,omitempty"`
	// The other fields are added to the KeyHistory.
	Retired      []keyring.SealID `cbor:"4,keyasint,omitempty"`
	Imported     []keyring.SealID `cbor:"5,keyasint,omitempty"`
	SharesTokens bool             `cbor:"6,keyasint,omitempty"`
}

// setUpArchive records a setup. A zero tenure keeps the present one. seal is the cluster's seal key.
func (u *Maintenance) setUpArchive(s ArchiveSetup, seal keyring.SealID) {
	if s.Tenure.Since != 0 {
		u.archive.Tenure = s.Tenure
	}
	// The node may not have followed the last rotation yet.
	held := withoutKeys(s.HeldKeys, seal)
	u.keyHistory = u.keyHistory.with(KeyHistory{
		Retired: unionOfKeys(held, s.Retired), Imported: s.Imported, SharesTokens: s.SharesTokens || s.Tenure.Since != 0,
	})
}
