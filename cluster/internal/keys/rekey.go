package keys

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// A rekey must never leave a disk or a snapshot to keys that nobody has received. So it takes two log
// entries. Stage lets the new keys open both besides the present ones. Activate ends
// the present ones once the operator has the new ones. After a crash in between, both sets work, and
// the first use of the new keys finishes the rekey.

const (
	// followTimeout is how long a rekey waits for a member to store its credentials.
	followTimeout = 3 * time.Second
	// rekeyAttempts bounds the repetitions after concurrent rotations of the seal key.
	rekeyAttempts = 5
)

var (
	errKeysReplaced = fsm.Errorf(fsm.Invalid, "the unseal keys were replaced meanwhile: start the rekey again")
	errKeysOutdated = fsm.Errorf(fsm.Invalid, "a snapshot was restored meanwhile: start the rekey again")
)

// Stage lets next unseal the members and open snapshots, besides the keys whose Applicant is
// replaces. It returns the members that have not confirmed it.
func (u *UnsealKeys) Stage(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	if next.Escrow.IsZero() {
		return nil, fsm.Errorf(fsm.Invalid, "new keys for the seal need cluster version %d: finish the upgrade",
			fsm.EscrowVersion)
	}
	return u.changeUnsealKeys(ctx, replaces, func(present fsm.UnsealKeys) (fsm.UnsealKeys, error) {
		present.Next = next.Set()
		return present, u.checkReadable(next)
	})
}

// Withdraw undoes Stage, unless another rekey has staged its keys since.
func (u *UnsealKeys) Withdraw(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error {
	_, err := u.changeUnsealKeys(ctx, replaces, func(present fsm.UnsealKeys) (fsm.UnsealKeys, error) {
		if slices.Equal(present.Next.Fingerprints, next.Fingerprints) {
			present.Next, present.NextEscrow = fsm.UnsealKeySet{}, keyring.Escrow{}
		}
		return present, nil
	})
	return err
}

// Activate replaces the keys whose Applicant is replaces. It returns the members that have
// not confirmed it.
func (u *UnsealKeys) Activate(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error) {
	lagging, err := u.changeUnsealKeys(ctx, replaces, func(fsm.UnsealKeys) (fsm.UnsealKeys, error) {
		return next, u.checkReadable(next)
	})
	if err == nil {
		u.cfg.Logger.Info("replaced the unseal keys", "shares", len(next.Fingerprints), "threshold", next.Threshold)
	}
	return lagging, err
}

// checkReadable refuses a description whose secrets are encrypted with a keyring that a restore has replaced.
func (u *UnsealKeys) checkReadable(k fsm.UnsealKeys) error {
	if _, err := u.keyring.Open(k.MemberKey, []byte(memberKeyContext)); err != nil {
		return errKeysOutdated
	}
	return nil
}

func (u *UnsealKeys) changeUnsealKeys(
	ctx context.Context, replaces fsm.JoinHash, change func(present fsm.UnsealKeys) (fsm.UnsealKeys, error),
) ([]string, error) {
	for range rekeyAttempts {
		if err := u.cfg.Barrier(ctx); err != nil {
			return nil, err
		}
		present := u.Present()
		if present.Applicant != replaces {
			return nil, errKeysReplaced
		}
		keys, err := change(present)
		if err != nil {
			return nil, err
		}
		_, sealKeys, err := u.sealKeys.currentKeys() // they may be newer than the description
		if err == nil {
			keys, err = withEscrows(keys, sealKeys)
		}
		if err != nil {
			return nil, err
		}
		switch r, err := u.cfg.Propose(ctx, &fsm.PutUnsealKeys{Keys: keys, Replaces: replaces}); {
		case err != nil:
			return nil, err
		case r.Stale:
			continue
		case r.Err() != nil:
			return nil, r.Err()
		}
		return u.awaitFollowers(ctx), nil
	}
	return nil, fsm.Errorf(fsm.Unavailable, "the seal key changes faster than the unseal keys can: try again")
}

// withEscrows returns k with the current seal key in its escrows. Keys that only admit nodes get none.
func withEscrows(k fsm.UnsealKeys, sealKeys seal.Keys) (_ fsm.UnsealKeys, err error) {
	if !k.Escrow.IsZero() {
		k.Escrow, err = sealKeys.Escrow(k.Escrow.PublicKey)
	}
	if err == nil && !k.Next.IsZero() {
		k.NextEscrow, err = sealKeys.Escrow(k.Next.PublicKey)
	}
	return k, err
}

// awaitFollowers has all members store their credentials under the present unseal keys, and returns
// those that have not confirmed it.
func (u *UnsealKeys) awaitFollowers(ctx context.Context) (lagging []string) {
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	servers := u.cfg.Raft.Servers()
	failures := make([]error, len(servers))
	var calls sync.WaitGroup
	for i, sv := range servers {
		calls.Go(func() {
			if string(sv.ID) == u.cfg.Raft.ID() {
				failures[i] = u.shamirSeal.follow(ctx)
			} else {
				_, failures[i] = u.cfg.RPC.Call(ctx, sv, rpc.CallFollowUnsealKeys, nil)
			}
		})
	}
	calls.Wait()
	for i, sv := range servers {
		if failures[i] != nil {
			lagging = append(lagging, string(sv.ID))
		}
	}
	return lagging
}

// serveFollow lets the member that has made a rekey wait for this one.
func (u *UnsealKeys) serveFollow(ctx context.Context, _ []byte) ([]byte, error) {
	if err := u.sealKeys.checkCaller(ctx); err != nil {
		return nil, err
	}
	return nil, u.shamirSeal.follow(ctx)
}

// submitNextKey takes one of the new keys of an unfinished rekey, and finishes it with the last one.
func (u *UnsealKeys) submitNextKey(ctx context.Context, present fsm.UnsealKeys, key string) error {
	shares, err := u.shamirSeal.keys.Add(key, present.Next)
	if shares == nil {
		return err
	}
	return u.finishRekeyWith(ctx, present, shares)
}

// finishRekeyWith activates present.Next, of which shares are a threshold.
func (u *UnsealKeys) finishRekeyWith(ctx context.Context, present fsm.UnsealKeys, shares []shamir.Share) error {
	secret, err := shamir.Combine(shares)
	if err != nil {
		return err
	}
	next, err := u.describeUnsealKeys(secret, present.Next)
	if err == nil {
		_, err = u.Activate(ctx, present.Applicant, next)
	}
	return err
}

// SealedByKeys reports whether unseal keys may encrypt the disk of a member. For a member that does not
// answer, its record in the local replica decides, so the caller needs a Barrier first.
func (u *UnsealKeys) SealedByKeys(ctx context.Context) bool {
	return slices.ContainsFunc(u.sealKeys.memberSeals(ctx), func(ms fsm.MemberSeal) bool {
		if ms.Reachable {
			return ms.Seal.Stored == fsm.ShamirSeal
		}
		var record fsm.Member
		u.cfg.Replica.View(func(m *fsm.Machine) { record, _ = m.Membership().Get(ms.ID) })
		return record.Sealed
	})
}
