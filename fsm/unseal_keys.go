package fsm

import (
	"errors"

	"github.com/tokengrove/grove/fsm/refusal"
)

// UnsealVersion is the cluster version from which the state may describe unseal keys.
const UnsealVersion = 5

const (
	// MaxUnsealKeys is the largest number of unseal keys, as in Vault.
	MaxUnsealKeys = 255
	// maxMemberKey bounds UnsealKeys.MemberKey.
	maxMemberKey = 256
)

// ShareFingerprint identifies an unseal key. It is a truncated hash, and is public.
type ShareFingerprint [16]byte

// UnsealKeys describes the shares of the secret that admits nodes. It holds neither the shares nor
// the secret. The zero value means that there are none. The CBOR keys are on disk: never reuse one.
type UnsealKeys struct {
	Threshold    uint8              `cbor:"1,keyasint,omitempty"`
	Fingerprints []ShareFingerprint `cbor:"2,keyasint,omitempty"`
	// Applicant is the hash of the public key with which a new node proves the secret.
	Applicant JoinHash `cbor:"3,keyasint,omitzero"`
	// MemberKey is the private key with which a member proves itself to that node, encrypted with
	// a data key.
	MemberKey []byte `cbor:"4,keyasint,omitempty"`
}

// Exist reports whether the cluster has unseal keys.
func (k UnsealKeys) Exist() bool { return k.Threshold > 0 }

// valid reports whether k is either complete or zero.
func (k UnsealKeys) valid() bool {
	if !k.Exist() {
		return len(k.Fingerprints) == 0 && k.Applicant == JoinHash{} && len(k.MemberKey) == 0
	}
	return int(k.Threshold) <= len(k.Fingerprints) && len(k.Fingerprints) <= MaxUnsealKeys &&
		k.Applicant != JoinHash{} && len(k.MemberKey) > 0 && len(k.MemberKey) <= maxMemberKey
}

// UnsealKeys returns the description of the unseal keys. The caller must not modify its slices.
func (m *Machine) UnsealKeys() UnsealKeys { return areaOf[*unsealArea](m).keys }

// PutUnsealKeys replaces the unseal keys. Zero Keys remove them.
type PutUnsealKeys struct {
	Caller Caller     `cbor:"1,keyasint"`
	Keys   UnsealKeys `cbor:"2,keyasint"`
}

func (*PutUnsealKeys) Kind() Kind       { return KindPutUnsealKeys }
func (c *PutUnsealKeys) caller() Caller { return c.Caller }

func (c *PutUnsealKeys) apply(m *Machine, _ *applyContext) Result {
	switch {
	case m.meta.version < UnsealVersion:
		return refuse(Invalid, refusal.UnsealKeysUnsupported, UnsealVersion)
	case !c.Keys.valid():
		return refuse(Invalid, refusal.InvalidUnsealKeys, MaxUnsealKeys)
	}
	areaOf[*unsealArea](m).keys = c.Keys
	return Result{}
}

// unsealArea is the area of the unseal keys. A copy is immutable.
type unsealArea struct{ keys UnsealKeys }

// RowUnsealKeys is the kind of the snapshot row of the unseal keys.
const RowUnsealKeys RowKind = 195

func (a *unsealArea) rowTypes(*Restorer) []rowType {
	return []rowType{{RowUnsealKeys, "unseal_keys", decoding(a.restore)}}
}

func (a *unsealArea) restore(k UnsealKeys) error {
	if a.keys.Exist() || !k.Exist() {
		return errors.New("an empty set of unseal keys, or a second one")
	}
	a.keys = k
	return a.check(nil)
}

func (a *unsealArea) check(*Machine) error {
	if !a.keys.valid() {
		return errors.New("the description of the unseal keys is incomplete or too large")
	}
	return nil
}

// merge never takes the keys of the snapshot, because replaced keys would admit nodes again. The
// present keys end if the snapshot replaces the keyring, which alone decrypts their MemberKey.
func (a *unsealArea) merge(mg *restoreMerge) {
	a.keys = UnsealKeys{}
	if mg.sameCluster || !mg.snapshotHasKeys {
		a.keys = mg.present.UnsealKeys()
	}
}

// memory counts nothing: the keys take a few kilobytes at most.
func (*unsealArea) memory() []memoryCount { return nil }

func (a *unsealArea) freeze(*Machine) frozenArea { return *a }
func (unsealArea) portable() frozenArea          { return nil }

func (a unsealArea) rows() []rowSet {
	return []rowSet{rowIf(a.keys.Exist(), RowUnsealKeys, a.keys)}
}

// AdmissionStatus is a node's view of the admission of nodes. It is not part of the state.
type AdmissionStatus struct {
	// Waiting is true while the node is in no cluster, and has found one with unseal keys.
	Waiting bool
	// Shares and Threshold describe the unseal keys of the node's cluster, or of the one that it
	// has found. They are 0 if there are none.
	Shares, Threshold int
	// Progress is the number of keys that a waiting node holds. Nonce names that attempt.
	Progress int
	Nonce    string
	// WrongKeys counts the refused unseal keys, and Admitted the nodes to which this node has
	// issued a certificate, since the start of the process.
	WrongKeys, Admitted uint64
}

// ErrAwaitsUnsealKeys is the result of a join that only unseal keys can complete.
var ErrAwaitsUnsealKeys = Errorf(Invalid, "this node waits for the unseal keys of the cluster: run `grove operator unseal` against it, or give it a join token")
