package keys

import (
	"context"
	"crypto/ed25519"
	"errors"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

const (
	// memberKeyContext binds the encrypted fsm.UnsealKeys.MemberKey to its use.
	memberKeyContext = "member key of the unseal keys"
	// authenticatorContext does the same for fsm.UnsealKeySet.Authenticator.
	authenticatorContext = "authenticator of the unseal keys"
)

// UnsealKeys creates and replaces the unseal keys of the cluster, and takes those that operators give to a
// member.
type UnsealKeys struct {
	cfg      *Config
	keyring  *seal.Keyring
	sealKeys *SealKeys

	shamirSeal      *shamirSeal
	restoreUnsealer *restoreUnsealer
	wrongKeys       atomic.Uint64
}

func newUnsealKeys(cfg *Config, ring *seal.Keyring, sealKeys *SealKeys) *UnsealKeys {
	u := &UnsealKeys{cfg: cfg, keyring: ring, sealKeys: sealKeys}
	u.shamirSeal = &shamirSeal{cfg: cfg, keyring: ring, former: &formerUnsealKeys{cfg: cfg, keyring: ring}}
	u.restoreUnsealer = &restoreUnsealer{cfg: cfg, sealKeys: sealKeys, unsealKeys: u}
	return u
}

// Present returns the description of the unseal keys in the local replica.
func (u *UnsealKeys) Present() fsm.UnsealKeys { return presentUnsealKeys(u.cfg.Replica) }

func presentUnsealKeys(r *replica.Replica) (k fsm.UnsealKeys) {
	r.View(func(m *fsm.Machine) { k = m.UnsealKeys() })
	return k
}

// Mint generates unseal keys and their description. They admit nodes only after a
// PutUnsealKeys command with that description is applied. The cluster stores neither the keys nor
// their secret.
func (u *UnsealKeys) Mint(shares, threshold int) (keys [][]byte, k fsm.UnsealKeys, err error) {
	secret, all, err := shamir.Split(u.cfg.Rand, shares, threshold)
	if err != nil {
		return nil, k, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	recipient, err := seal.NewRecipient(secret, threshold, fingerprintsOf(all))
	if err == nil {
		k, err = u.describeUnsealKeys(secret, recipient.Keys)
	}
	return encodeShares(all), k, err
}

// describeUnsealKeys returns what the state holds of the keys with a secret. The escrow is zero during
// an upgrade from a release without escrows.
func (u *UnsealKeys) describeUnsealKeys(secret []byte, set fsm.UnsealKeySet) (k fsm.UnsealKeys, err error) {
	recipient, err := seal.VerifyKeySet(secret, set)
	if err != nil {
		return k, err
	}
	_, member := pki.DeriveProofs(secret)
	k = fsm.UnsealKeys{Threshold: set.Threshold, Fingerprints: set.Fingerprints, Applicant: member.Peer}
	if k.MemberKey, err = u.keyring.Seal(member.Key.Seed(), []byte(memberKeyContext)); err != nil {
		return k, err
	}
	var version uint32
	u.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	_, sealKeys, err := u.sealKeys.currentKeys()
	if err != nil || version < fsm.EscrowVersion {
		return k, err
	}
	k.Tag = set.Tag
	if k.Authenticator, err = u.keyring.Seal(recipient.Authenticator, []byte(authenticatorContext)); err != nil {
		return k, err
	}
	k.Escrow, err = sealKeys.Escrow(set.PublicKey)
	return k, err
}

// Init gives a new cluster its unseal keys, and returns them.
func (u *UnsealKeys) Init(ctx context.Context, shares, threshold int) ([][]byte, error) {
	keys, k, err := u.Mint(shares, threshold)
	if err != nil {
		return nil, err
	}
	if err := u.cfg.ProposeAndWait(ctx, &fsm.PutUnsealKeys{Keys: k}); err != nil {
		return nil, err
	}
	return keys, nil
}

// MemberProof returns a member's side of a handshake with a node that holds the unseal keys.
func (u *UnsealKeys) MemberProof() (pki.Proof, error) {
	k := u.Present()
	if !k.Exist() {
		return pki.Proof{}, errors.New("the cluster has no unseal keys")
	}
	seed, err := u.keyring.Open(k.MemberKey, []byte(memberKeyContext))
	if err != nil || len(seed) != ed25519.SeedSize {
		return pki.Proof{}, errors.Join(
			errors.New("the unseal keys are unusable: replace them with `grove operator rekey`"), err)
	}
	return pki.Proof{Key: ed25519.NewKeyFromSeed(seed), Peer: k.Applicant}, nil
}

// Submit gives one unseal key to a member. The member ignores it, unless it waits for the keys of a
// restored snapshot, or for the new ones of an unfinished rekey.
func (u *UnsealKeys) Submit(ctx context.Context, key string) error {
	if err := u.CheckTakesKeys(); err != nil {
		return err
	}
	present := u.Present()
	if f, err := Fingerprint(key); err == nil && present.Next.Lists(f) {
		return u.submitNextKey(ctx, present, key)
	}
	return u.restoreUnsealer.submit(ctx, key)
}

// IsPresentKey reports whether key is one of the cluster's. A member never refuses those, because an unseal script
// may send them at any time.
func (u *UnsealKeys) IsPresentKey(key string) bool {
	f, err := Fingerprint(key)
	return err == nil && u.Present().Set().Lists(f)
}

// CheckTakesKeys returns an error while keys must open nothing on this member.
func (u *UnsealKeys) CheckTakesKeys() error {
	if u.cfg.Seal.WantsUnsealKeys() && !u.shamirSeal.inUse() {
		return errNotSealedYet
	}
	return nil
}

// Reset discards the keys that Submit and MigrateWithKey have collected.
func (u *UnsealKeys) Reset() {
	u.restoreUnsealer.reset()
	u.shamirSeal.keys.Reset()
}

// Status describes the unseal keys of a member's cluster, and the keys that the member has collected.
func (u *UnsealKeys) Status() (st fsm.AdmissionStatus) {
	u.shamirSeal.describe(&st, u.Present())
	u.restoreUnsealer.describe(&st)
	return st
}

// WrongKeys returns how many keys this member has refused.
func (u *UnsealKeys) WrongKeys() uint64 { return u.wrongKeys.Load() }

// Fingerprint returns the fingerprint of an unseal key in hexadecimal or base64.
func Fingerprint(key string) (fsm.ShareFingerprint, error) {
	share, err := shamir.Parse(key)
	if err != nil {
		return fsm.ShareFingerprint{}, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	return share.Fingerprint(), nil
}

func fingerprintsOf(shares []shamir.Share) (fingerprints []fsm.ShareFingerprint) {
	for _, s := range shares {
		fingerprints = append(fingerprints, s.Fingerprint())
	}
	return fingerprints
}

func encodeShares(shares []shamir.Share) (keys [][]byte) {
	for _, s := range shares {
		keys = append(keys, s.Bytes())
	}
	return keys
}
