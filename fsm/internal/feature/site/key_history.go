package site

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// KeyHistory records the keys that a rotation of the seal key or a promotion has locked out, and those that the
// next one will. It outlasts archives and restores, and passes to a successor, so that no cluster with this state
// writes an archive that such keys open. An ID names a seal key, a set of unseal keys, or a salt.
//
// A value is immutable, and its lists are sorted. The CBOR keys are on disk: never reuse one.
type KeyHistory struct {
	// Linked are the unseal keys that have had the present seal key in escrow.
	Linked []keyring.SealID `cbor:"1,keyasint,omitempty"`
	// Retired are the keys that are locked out.
	Retired []keyring.SealID `cbor:"2,keyasint,omitempty"`
	// FormerSalts name the tokens that restores have replaced by those of another cluster. A standby
	// that still has them cannot learn which of them were revoked before.
	FormerSalts []keyring.SealID `cbor:"7,keyasint,omitempty"`

	// The other fields pass to no other cluster.

	// SharesTokens reports that another site may have the tokens of this cluster, which has written an archive or has
	// followed one with the same tokens.
	SharesTokens bool `cbor:"4,keyasint,omitempty"`
	// Imported are the keys that the cluster has not made itself: a seal key from its configuration, and unseal keys
	// from a snapshot.
	Imported []keyring.SealID `cbor:"5,keyasint,omitempty"`
}

func (h KeyHistory) isZero() bool { return KeyHistory{}.Includes(h) }

// with returns the union of two histories.
func (h KeyHistory) with(o KeyHistory) KeyHistory {
	return KeyHistory{
		Linked: unionOfKeys(h.Linked, o.Linked), Retired: unionOfKeys(h.Retired, o.Retired),
		SharesTokens: h.SharesTokens || o.SharesTokens, Imported: unionOfKeys(h.Imported, o.Imported),
		FormerSalts: unionOfKeys(h.FormerSalts, o.FormerSalts),
	}
}

func unionOfKeys(lists ...[]keyring.SealID) []keyring.SealID {
	all := slices.DeleteFunc(slices.Concat(lists...), keyring.SealID.IsZero)
	slices.SortFunc(all, func(a, b keyring.SealID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(all)
}

func withoutKeys(ids []keyring.SealID, others ...keyring.SealID) []keyring.SealID {
	return slices.DeleteFunc(slices.Clone(ids), func(id keyring.SealID) bool { return slices.Contains(others, id) })
}

// Includes reports whether h has all that o records.
func (h KeyHistory) Includes(o KeyHistory) bool {
	union := h.with(o)
	return len(union.Linked) == len(h.Linked) && len(union.Retired) == len(h.Retired) &&
		union.SharesTokens == h.SharesTokens && len(union.Imported) == len(h.Imported) &&
		len(union.FormerSalts) == len(h.FormerSalts)
}

// Retires reports whether one of the keys is locked out.
func (h KeyHistory) Retires(ids ...keyring.SealID) bool {
	return len(withoutKeys(ids, h.Retired...)) < len(ids)
}

// HasHadTokensOf reports whether a restore has replaced a state with that salt.
func (h KeyHistory) HasHadTokensOf(salt token.Salt) bool {
	return slices.Contains(h.FormerSalts, saltID(salt))
}

func saltID(salt token.Salt) (id keyring.SealID) {
	sum := sha256.Sum256(append([]byte("former salt"), salt[:]...))
	copy(id[:], sum[:])
	return id
}

// ID names the set in a KeyHistory. It is zero for keys without an escrow, which open nothing.
func (s UnsealKeySet) ID() (id keyring.SealID) {
	if len(s.PublicKey) > 0 && len(s.Fingerprints) > 0 {
		copy(id[:], s.Fingerprints[0][:])
	}
	return id
}

// OpeningKeys names the keys that open a state.
type OpeningKeys struct {
	Seal   keyring.SealID
	Unseal []keyring.SealID // the present sets
	KeyHistory
}

// OpeningKeysOf returns the keys that open the state, and those that must not.
func OpeningKeysOf(m *core.Machine) OpeningKeys {
	k := OpeningKeys{Seal: m.Keys.Ring.Last().Seal, KeyHistory: Of(m).keyHistory}
	for _, set := range UnsealKeysOf(m).Sets() {
		k.Unseal = unionOfKeys(k.Unseal, []keyring.SealID{set.ID()})
	}
	return k
}

// All returns the seal key, and all keys that may open it.
func (k OpeningKeys) All() []keyring.SealID { return unionOfKeys(k.Linked, []keyring.SealID{k.Seal}) }

// EndingWithRotation returns the keys that a rotation of the seal key locks out.
func (k OpeningKeys) EndingWithRotation() []keyring.SealID { return withoutKeys(k.All(), k.Unseal...) }

// linkUnsealKeys follows a change of the unseal keys.
func linkUnsealKeys(m *core.Machine) {
	k := OpeningKeysOf(m)
	Of(m).keyHistory = k.with(KeyHistory{Linked: k.Unseal})
}

// afterRotation returns the history under the seal key next. A node may have reported that key as an earlier one
// while the rotation was under way.
func (k OpeningKeys) afterRotation(next keyring.SealID) KeyHistory {
	h := k.KeyHistory
	h.Linked, h.Retired = k.Unseal, withoutKeys(unionOfKeys(k.Retired, k.EndingWithRotation()), next)
	return h
}

// afterRestore returns the history once the restored state has replaced the present one.
func (h KeyHistory) afterRestore(mg *core.RestoreMerge) KeyHistory {
	restored, salt := OpeningKeysOf(mg.Restored), mg.Present.Meta.Cluster.Salt
	h = h.with(KeyHistory{Retired: restored.Retired, FormerSalts: restored.FormerSalts})
	if salt != mg.Restored.Meta.Cluster.Salt && salt != (token.Salt{}) && !mg.Promotion &&
		mg.Restored.Meta.Supports(core.ArchiveVersion) {
		h = h.with(KeyHistory{FormerSalts: []keyring.SealID{saltID(salt)}})
	}
	return h.with(KeyHistory{Linked: withoutKeys(restored.Linked, slices.Concat(restored.Unseal, h.Retired)...)})
}
