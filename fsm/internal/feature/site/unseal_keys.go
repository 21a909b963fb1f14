package site

import (
	"bytes"
	"errors"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// UnsealVersion is the cluster version from which the state may describe unseal keys.
const UnsealVersion = 5

const (
	// MaxUnsealKeys is the largest number of unseal keys, as in Vault.
	MaxUnsealKeys = 255
	// maxMemberKey bounds UnsealKeys.MemberKey, and likewise a Tag and an Authenticator.
	maxMemberKey = 256
)

// ShareFingerprint identifies an unseal key. It is a truncated hash, and is public.
type ShareFingerprint [16]byte

// UnsealKeys describes the shares of the secret that admits nodes and opens snapshots. It holds neither
// the shares nor the secret. The zero value means that there are none. The CBOR keys are on disk:
// never reuse one.
type UnsealKeys struct {
	Threshold    uint8              `cbor:"1,keyasint,omitempty"`
	Fingerprints []ShareFingerprint `cbor:"2,keyasint,omitempty"`
	// Applicant is the hash of the public key with which a new node proves the secret.
	Applicant members.JoinHash `cbor:"3,keyasint,omitzero"`
	// MemberKey is the private key with which a member proves itself to that node, encrypted with
	// a data key.
	MemberKey []byte `cbor:"4,keyasint,omitempty"`
	// Escrow is zero for keys from before EscrowVersion, which open no snapshot.
	Escrow keyring.Escrow `cbor:"5,keyasint,omitzero"`
	// Next are the new keys of a rekey that does not know yet whether they have reached the operator.
	// They unseal nodes too, and open snapshots with NextEscrow. They may exist without present keys.
	Next       UnsealKeySet   `cbor:"6,keyasint,omitzero"`
	NextEscrow keyring.Escrow `cbor:"7,keyasint,omitzero"`
	// Interim keys have outlasted the restore of another cluster's snapshot, because they seal nodes
	// or open the archive.
	// AdoptUnsealKeys replaces them with those of the snapshot.
	Interim bool `cbor:"8,keyasint,omitempty"`
	// Tag and Authenticator are as in UnsealKeySet. They need EscrowVersion.
	Tag           []byte `cbor:"9,keyasint,omitempty"`
	Authenticator []byte `cbor:"10,keyasint,omitempty"`
	// AdoptedAt is the time of the AdoptUnsealKeys that has installed the keys, or 0.
	AdoptedAt token.Instant `cbor:"11,keyasint,omitempty"`
}

// UnsealKeySet is what a node must know of unseal keys to recognize them, and to encrypt for them. The
// CBOR keys and JSON names are on disk.
type UnsealKeySet struct {
	Threshold    uint8              `cbor:"1,keyasint,omitempty" json:"threshold"`
	Fingerprints []ShareFingerprint `cbor:"2,keyasint,omitempty" json:"fingerprints"`
	PublicKey    []byte             `cbor:"3,keyasint,omitempty" json:"public_key"`
	// Tag is a MAC of the fields above with the secret of the keys. It exposes an edited snapshot.
	Tag []byte `cbor:"4,keyasint,omitempty" json:"-"`
	// Authenticator derives from that secret, and is encrypted with a data key. A node needs it to store
	// credentials that these keys unseal.
	Authenticator []byte `cbor:"5,keyasint,omitempty" json:"-"`
}

// IsZero reports whether s describes no keys.
func (s UnsealKeySet) IsZero() bool { return s.Equal(UnsealKeySet{}) }

// Equal reports whether both describe the same keys.
func (s UnsealKeySet) Equal(o UnsealKeySet) bool {
	return s.Threshold == o.Threshold && slices.Equal(s.Fingerprints, o.Fingerprints) &&
		bytes.Equal(s.PublicKey, o.PublicKey)
}

func (s UnsealKeySet) withinBounds() bool {
	return len(s.Fingerprints) <= MaxUnsealKeys && max(len(s.Tag), len(s.Authenticator)) <= maxMemberKey
}

// Lists reports whether the key with a fingerprint is one of the set.
func (s UnsealKeySet) Lists(f ShareFingerprint) bool { return slices.Contains(s.Fingerprints, f) }

// Set returns the present keys as a set.
func (k UnsealKeys) Set() UnsealKeySet {
	return UnsealKeySet{k.Threshold, k.Fingerprints, k.Escrow.PublicKey, k.Tag, k.Authenticator}
}

// Sets returns the present keys, and then those of an unfinished rekey.
func (k UnsealKeys) Sets() []UnsealKeySet {
	if k.Next.IsZero() {
		return []UnsealKeySet{k.Set()}
	}
	return []UnsealKeySet{k.Set(), k.Next}
}

// validNext reports whether k.Next is either complete or zero.
func (k UnsealKeys) validNext() bool {
	n := k.Next
	if n.IsZero() {
		return k.NextEscrow.IsZero()
	}
	return n.Threshold > 0 && int(n.Threshold) <= len(n.Fingerprints) && n.withinBounds() &&
		!k.NextEscrow.IsZero() && k.NextEscrow.IsValid() && bytes.Equal(n.PublicKey, k.NextEscrow.PublicKey)
}

// Exist reports whether the cluster has unseal keys.
func (k UnsealKeys) Exist() bool { return k.Threshold > 0 }

// isZero reports whether there are neither present nor next keys.
func (k UnsealKeys) isZero() bool { return !k.Exist() && k.Next.IsZero() }

// valid reports whether k is either complete or zero.
func (k UnsealKeys) valid() bool {
	if !k.validNext() || k.Interim && k.Escrow.IsZero() {
		return false
	}
	if !k.Exist() {
		return len(k.Fingerprints) == 0 && k.Applicant == members.JoinHash{} && len(k.MemberKey) == 0 && k.Escrow.IsZero()
	}
	return k.validSet() && k.Applicant != members.JoinHash{} && len(k.MemberKey) > 0
}

// validSet reports whether k has all that it takes to recognize the keys and to open their escrow.
func (k UnsealKeys) validSet() bool {
	return k.Exist() && int(k.Threshold) <= len(k.Fingerprints) && k.Set().withinBounds() &&
		len(k.MemberKey) <= maxMemberKey && k.Escrow.IsValid() && k.validNext()
}

// outdated reports whether an escrow holds a seal key that was rotated away.
func (k UnsealKeys) outdated(m *core.Machine) bool {
	return slices.ContainsFunc([]keyring.Escrow{k.Escrow, k.NextEscrow}, func(e keyring.Escrow) bool {
		return !e.IsZero() && e.Generation != m.Keys.Ring.SealKey.Generation
	})
}

// UnsealKeysOf returns the description of the unseal keys. The caller must not modify its slices.
func UnsealKeysOf(m *core.Machine) UnsealKeys { return core.AreaOf[*unsealArea](m).keys }

// PutUnsealKeys replaces the unseal keys. Zero Keys remove them. The result is Stale if the seal key
// was rotated meanwhile.
type PutUnsealKeys struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Keys   UnsealKeys  `cbor:"2,keyasint"`
	// Replaces, unless it is zero, makes the result Stale if the present keys have another Applicant.
	Replaces members.JoinHash `cbor:"3,keyasint,omitzero"`
}

func (*PutUnsealKeys) Kind() core.Kind                      { return KindPutUnsealKeys }
func (*PutUnsealKeys) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PutUnsealKeys) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (c *PutUnsealKeys) Sender() core.Caller                { return c.Caller }

func (*PutUnsealKeys) Needs() core.Requirement {
	return core.Since(UnsealVersion, refusal.UnsealKeysUnsupported)
}

func (c *PutUnsealKeys) Conflicts(m *core.Machine) bool {
	return c.Keys.outdated(m) || c.Replaces != members.JoinHash{} && c.Replaces != UnsealKeysOf(m).Applicant
}

func (c *PutUnsealKeys) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	switch {
	case !m.Meta.Supports(core.EscrowVersion) && !(c.Keys.Escrow.IsZero() && c.Keys.Next.IsZero()):
		return core.Refuse(core.Invalid, refusal.UnsealKeysUnsupported, core.EscrowVersion)
	case !c.Keys.valid():
		return core.Refuse(core.Invalid, refusal.InvalidUnsealKeys, MaxUnsealKeys)
	}
	core.AreaOf[*unsealArea](m).keys = c.Keys
	linkUnsealKeys(m)
	return core.Result{}
}

// unsealArea is the area of the unseal keys. A copy is immutable.
type unsealArea struct {
	keys     UnsealKeys
	restored []UnsealKeys // see RestoredUnsealKeys
}

// RowUnsealKeys is the kind of the snapshot row of the unseal keys.
const RowUnsealKeys core.RowKind = 195

func (a *unsealArea) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowUnsealKeys, "unseal_keys", a.restore),
		core.NewRowType(RowRestoredUnsealKeys, "restored_unseal_keys", func(k UnsealKeys) error {
			a.restored = append(a.restored, k)
			return a.Check(nil)
		}),
	}
}

func (a *unsealArea) restore(k UnsealKeys) error {
	if !a.keys.isZero() || k.isZero() {
		return errors.New("an empty set of unseal keys, or a second one")
	}
	a.keys = k
	return a.Check(nil)
}

func (a *unsealArea) Check(*core.Machine) error {
	if !a.keys.valid() || len(a.restored) > maxRestoredUnsealKeys ||
		slices.ContainsFunc(a.restored, func(k UnsealKeys) bool { return !k.validSet() }) {
		return errors.New("the description of the unseal keys is incomplete or too large")
	}
	return nil
}

func (*unsealArea) BelongsTo() core.Side { return core.Site }

// Merge never lets the keys of the snapshot admit nodes, because they may have been replaced. The
// state remembers them for AdoptUnsealKeys if the snapshot replaces the keyring. The present keys then
// end, unless they seal nodes or open the archive. In that case they need ReencryptUnsealKeys.
func (a *unsealArea) Merge(mg *core.RestoreMerge) {
	if mg.SameCluster || !mg.SnapshotHasKeys {
		*a = *core.AreaOf[*unsealArea](mg.Present)
		return
	}
	next := UnsealKeys{
		Threshold: a.keys.Next.Threshold, Fingerprints: a.keys.Next.Fingerprints, Escrow: a.keys.NextEscrow,
		Tag: a.keys.Next.Tag,
	}
	*a = unsealArea{restored: neededFor(mg.Restored.Keys.Ring, append([]UnsealKeys{a.keys, next}, a.restored...))}
	needed := members.Of(mg.Present).HasSealed() || Of(mg.Present).archive.Enabled()
	if own := UnsealKeysOf(mg.Present); mg.Promotion {
		own.AdoptedAt = mg.Moved(own.AdoptedAt)
		a.keys = own
	} else if needed && !own.Escrow.IsZero() {
		own.Interim = true
		a.keys = own
	}
}

// Memory counts nothing: the keys take a few kilobytes at most.
func (*unsealArea) Memory() []core.MemoryCount { return nil }

func (a *unsealArea) Freeze(*core.Machine) core.FrozenArea { return *a }
func (unsealArea) Portable() core.FrozenArea               { return nil }

func (a unsealArea) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowIf(!a.keys.isZero(), RowUnsealKeys, a.keys),
		core.RowsFrom(RowRestoredUnsealKeys, slices.Values(a.restored)),
	}
}

// ErrAwaitsUnsealKeys is the result of a join that only unseal keys can complete.
var ErrAwaitsUnsealKeys = core.Errorf(core.Invalid, "this node waits for the unseal keys of the cluster: "+
	"run `grove operator unseal` against it, or give it a join token")
