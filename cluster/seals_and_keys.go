package cluster

import (
	"context"

	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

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

// Keys returns the keyring that encrypts and decrypts secrets on this node.
func (n *Node) Keys() *seal.Keyring { return n.keys.Data.Keyring() }

// RotateSealKey replaces the seal key on all members and starts a term of the keyring. When it
// succeeds, the new key is the current one in every data directory. After fsm.Invalid, nothing has
// changed. revokeBatchTokens ends all batch tokens of earlier terms.
func (n *Node) RotateSealKey(ctx context.Context, revokeBatchTokens bool) error {
	return n.keys.Seal.Rotate(ctx, revokeBatchTokens)
}

// SealStatus returns the ID of the seal key and the seals of all members.
func (n *Node) SealStatus(ctx context.Context) (fsm.SealStatus, error) {
	return n.keys.Seal.Status(ctx)
}

// RewrapSeal makes each member store its keys under the present key of its key service. A failure of one
// member does not stop the others. After fsm.Invalid, nothing has changed.
func (n *Node) RewrapSeal(ctx context.Context) error { return n.keys.Seal.Rewrap(ctx) }

// MintUnsealKeys generates unseal keys and their description. They admit nodes only after a
// PutUnsealKeys command with that description is applied. The cluster stores neither the keys nor
// their secret.
func (n *Node) MintUnsealKeys(shares, threshold int) ([][]byte, fsm.UnsealKeys, error) {
	return n.keys.Unseal.Mint(shares, threshold)
}

// InitUnsealKeys gives a cluster that Init has just created its unseal keys, and returns them.
func (n *Node) InitUnsealKeys(ctx context.Context, shares, threshold int) ([][]byte, error) {
	return n.keys.Unseal.Init(ctx, shares, threshold)
}

// StageUnsealKeys lets next unseal the members and open snapshots, besides the keys whose Applicant is
// replaces. It returns the members that have not confirmed it.
func (n *Node) StageUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	return n.keys.Unseal.Stage(ctx, replaces, next)
}

// WithdrawUnsealKeys undoes StageUnsealKeys, unless another rekey has staged its keys since.
func (n *Node) WithdrawUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error {
	return n.keys.Unseal.Withdraw(ctx, replaces, next)
}

// ActivateUnsealKeys replaces the keys whose Applicant is replaces. It returns the members that have
// not confirmed it.
func (n *Node) ActivateUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	return n.keys.Unseal.Activate(ctx, replaces, next)
}

// SealedByKeys reports whether unseal keys may encrypt the disk of a member. For a member that does not
// answer, its record in the local replica decides, so the caller needs a Barrier first.
func (n *Node) SealedByKeys(ctx context.Context) bool { return n.keys.Unseal.SealedByKeys(ctx) }

// Fingerprint returns the fingerprint of an unseal key in hexadecimal or base64.
func (*Node) Fingerprint(key string) (fsm.ShareFingerprint, error) { return keys.Fingerprint(key) }

// MigrateWithKey gives one unseal key to a member whose configuration has got the seal "shamir". The
// last required key stores the credentials under that seal. Other members ignore the key.
func (n *Node) MigrateWithKey(ctx context.Context, key string) error {
	return n.keys.Unseal.MigrateWithKey(ctx, key)
}

// ResumeWith passes on the keys that have unsealed the node, in case they are those of an unfinished
// rekey or of a restored snapshot. The result is closed once the node has caught up and used them.
func (n *Node) ResumeWith(shares []shamir.Share) <-chan struct{} {
	return n.keys.Unseal.ResumeWith(shares)
}
