package cluster

import (
	"context"

	"github.com/tokengrove/grove/cluster/internal/ceremony"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

// keyAdmin manages the cluster's keys: the data keys, the seal key and the unseal keys.
type keyAdmin struct {
	keys       *keys.Service
	ceremonies *ceremony.Store
}

// Keys returns the keyring that encrypts and decrypts secrets on this node.
func (a *keyAdmin) Keys() *seal.Keyring { return a.keys.Data.Keyring() }

// RotateSealKey replaces the seal key on all members and starts a new term of the keyring. When it
// succeeds, the new key is the current one in every data directory. After an error with the code
// fsm.Invalid, nothing has changed. revokeBatchTokens ends all batch tokens of earlier terms.
func (a *keyAdmin) RotateSealKey(ctx context.Context, revokeBatchTokens bool) error {
	return a.keys.Seal.Rotate(ctx, revokeBatchTokens)
}

// SealStatus returns the ID of the seal key and the seals of all members.
func (a *keyAdmin) SealStatus(ctx context.Context) (fsm.SealStatus, error) {
	return a.keys.Seal.Status(ctx)
}

// RewrapSeal makes each member store its keys under the present key of its key service. A failure
// of one member does not stop the others. After an error with the code fsm.Invalid, nothing has
// changed.
func (a *keyAdmin) RewrapSeal(ctx context.Context) error { return a.keys.Seal.Rewrap(ctx) }

// MintUnsealKeys generates unseal keys and their description. They admit nodes only after a
// PutUnsealKeys command with that description is applied. The cluster stores neither the keys nor
// their secret.
func (a *keyAdmin) MintUnsealKeys(shares, threshold int) ([][]byte, fsm.UnsealKeys, error) {
	return a.keys.Unseal.Mint(shares, threshold)
}

// InitUnsealKeys creates and returns the first unseal keys of a cluster that Init has just created.
func (a *keyAdmin) InitUnsealKeys(ctx context.Context, shares, threshold int) ([][]byte, error) {
	return a.keys.Unseal.Init(ctx, shares, threshold)
}

// StageUnsealKeys makes the keys next unseal the members and open snapshots, in addition to the
// present keys. It fails unless replaces is the Applicant hash of the present keys. It returns the
// members that have not confirmed the change.
func (a *keyAdmin) StageUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	return a.keys.Unseal.Stage(ctx, replaces, next)
}

// WithdrawUnsealKeys undoes StageUnsealKeys, unless another rekey has staged its keys since.
func (a *keyAdmin) WithdrawUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error {
	return a.keys.Unseal.Withdraw(ctx, replaces, next)
}

// ActivateUnsealKeys replaces the present unseal keys with next. It fails unless replaces is the
// Applicant hash of the present keys. It returns the members that have not confirmed the change.
func (a *keyAdmin) ActivateUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	return a.keys.Unseal.Activate(ctx, replaces, next)
}

// SealedByKeys reports whether the disk of any member may be encrypted with unseal keys. If a
// member does not answer, SealedByKeys reads that member's record in the local replica, so the
// caller needs a Barrier first.
func (a *keyAdmin) SealedByKeys(ctx context.Context) bool { return a.keys.Unseal.SealedByKeys(ctx) }

// Fingerprint returns the fingerprint of an unseal key in hexadecimal or base64.
func (*Node) Fingerprint(key string) (fsm.ShareFingerprint, error) { return keys.Fingerprint(key) }

// MigrateWithKey gives one unseal key to this node, whose configuration has or implies the seal
// "shamir". Once the node has enough keys, it stores its credentials under that seal. A node
// that awaits no such migration ignores the key.
func (a *keyAdmin) MigrateWithKey(ctx context.Context, key string) error {
	return a.keys.Unseal.MigrateWithKey(ctx, key)
}

// ResumeWith takes the keys that have unsealed the node. If they are the new keys of an unfinished
// rekey, it finishes the rekey. If they belong to a restored snapshot that waits for its keys, it
// uses them for that snapshot. The returned channel is closed once the node has caught up and used
// them.
func (a *keyAdmin) ResumeWith(shares []shamir.Share) <-chan struct{} {
	return a.keys.Unseal.ResumeWith(shares)
}

// SwapCeremony is a compare-and-swap on the running attempt of the named ceremony, a rekey or a
// root generation. It returns the attempt that it has found, and replaces it with next if it equals
// old. The attempts stay in the memory of the voters, which must all support cluster version 9.
func (a *keyAdmin) SwapCeremony(ctx context.Context, name string, old, next []byte) (found []byte, err error) {
	return a.ceremonies.Swap(ctx, name, old, next)
}

// Unseal obtains the envelope key that Open needs for a data directory. To wait for the key
// service, call Unseal again while the error is a *seal.ServiceError. A directory whose keys are in
// clear needs no key service. An empty directory needs it, so that its keys are never written in
// clear.
func Unseal(ctx context.Context, dataDir string, keeper *seal.Keeper) error {
	c, err := pki.Open(ctx, dataDir, keeper)
	if err != nil || c != nil || keeper.HasKey() {
		return err
	}
	return keeper.Renew(ctx)
}
