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

// RotateSealKey replaces the seal key on all members and starts a term of the keyring. When it
// succeeds, the new key is the current one in every data directory. After fsm.Invalid, nothing has
// changed. revokeBatchTokens ends all batch tokens of earlier terms.
func (a *keyAdmin) RotateSealKey(ctx context.Context, revokeBatchTokens bool) error {
	return a.keys.Seal.Rotate(ctx, revokeBatchTokens)
}

// SealStatus returns the ID of the seal key and the seals of all members.
func (a *keyAdmin) SealStatus(ctx context.Context) (fsm.SealStatus, error) {
	return a.keys.Seal.Status(ctx)
}

// RewrapSeal makes each member store its keys under the present key of its key service. A failure of one
// member does not stop the others. After fsm.Invalid, nothing has changed.
func (a *keyAdmin) RewrapSeal(ctx context.Context) error { return a.keys.Seal.Rewrap(ctx) }

// MintUnsealKeys generates unseal keys and their description. They admit nodes only after a
// PutUnsealKeys command with that description is applied. The cluster stores neither the keys nor
// their secret.
func (a *keyAdmin) MintUnsealKeys(shares, threshold int) ([][]byte, fsm.UnsealKeys, error) {
	return a.keys.Unseal.Mint(shares, threshold)
}

// InitUnsealKeys gives a cluster that Init has just created its unseal keys, and returns them.
func (a *keyAdmin) InitUnsealKeys(ctx context.Context, shares, threshold int) ([][]byte, error) {
	return a.keys.Unseal.Init(ctx, shares, threshold)
}

// StageUnsealKeys lets next unseal the members and open snapshots, besides the keys whose Applicant is
// replaces. It returns the members that have not confirmed it.
func (a *keyAdmin) StageUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	return a.keys.Unseal.Stage(ctx, replaces, next)
}

// WithdrawUnsealKeys undoes StageUnsealKeys, unless another rekey has staged its keys since.
func (a *keyAdmin) WithdrawUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error {
	return a.keys.Unseal.Withdraw(ctx, replaces, next)
}

// ActivateUnsealKeys replaces the keys whose Applicant is replaces. It returns the members that have
// not confirmed it.
func (a *keyAdmin) ActivateUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	return a.keys.Unseal.Activate(ctx, replaces, next)
}

// SealedByKeys reports whether unseal keys may encrypt the disk of a member. For a member that does not
// answer, its record in the local replica decides, so the caller needs a Barrier first.
func (a *keyAdmin) SealedByKeys(ctx context.Context) bool { return a.keys.Unseal.SealedByKeys(ctx) }

// Fingerprint returns the fingerprint of an unseal key in hexadecimal or base64.
func (*Node) Fingerprint(key string) (fsm.ShareFingerprint, error) { return keys.Fingerprint(key) }

// MigrateWithKey gives one unseal key to a member whose configuration has got the seal "shamir". The
// last required key stores the credentials under that seal. Other members ignore the key.
func (a *keyAdmin) MigrateWithKey(ctx context.Context, key string) error {
	return a.keys.Unseal.MigrateWithKey(ctx, key)
}

// ResumeWith passes on the keys that have unsealed the node, in case they are those of an unfinished
// rekey or of a restored snapshot. The result is closed once the node has caught up and used them.
func (a *keyAdmin) ResumeWith(shares []shamir.Share) <-chan struct{} {
	return a.keys.Unseal.ResumeWith(shares)
}

// SwapCeremony returns the cluster's attempt of a ceremony, and replaces it with next if it equals old. The
// attempts stay in the memory of the voters, which must all support cluster version 9.
func (a *keyAdmin) SwapCeremony(ctx context.Context, name string, old, next []byte) (found []byte, err error) {
	return a.ceremonies.Swap(ctx, name, old, next)
}

// Unseal obtains the envelope key that Open needs for a data directory. A caller that wants to wait
// for the key service repeats it while the error is a *seal.ServiceError. A directory whose keys are
// in clear needs no service. An empty one does, so that its keys are never written in clear.
func Unseal(ctx context.Context, dataDir string, keeper *seal.Keeper) error {
	c, err := pki.Open(ctx, dataDir, keeper)
	if err != nil || c != nil || keeper.HasKey() {
		return err
	}
	return keeper.Renew(ctx)
}
