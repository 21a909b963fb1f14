package keys

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// restoreUnsealer collects the unseal keys of a restored snapshot whose seal key this cluster lacks.
// With enough of them, it makes the secrets of the snapshot readable on all members.
type restoreUnsealer struct {
	cfg        *Config
	sealKeys   *SealKeys
	unsealKeys *UnsealKeys

	mu     sync.Mutex
	shares []shamir.Share // only in memory, and only until they are complete
}

// awaited returns the sets of unseal keys that would make further secrets readable.
func (u *restoreUnsealer) awaited() (sets []fsm.UnsealKeys) {
	u.cfg.Replica.View(func(m *fsm.Machine) { sets = m.RestoredUnsealKeys() })
	return slices.DeleteFunc(sets, func(k fsm.UnsealKeys) bool { return u.sealKeys.Holds(k.Escrow.ID) })
}

// describe replaces the figures of st with those of the first awaited set with the most keys, if there
// is one.
func (u *restoreUnsealer) describe(st *fsm.AdmissionStatus) {
	sets := u.awaited()
	if len(sets) == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	progress := func(k fsm.UnsealKeys) int { return len(sharesOf(k.Set(), u.shares)) }
	set := slices.MaxFunc(sets, func(a, b fsm.UnsealKeys) int { return progress(a) - progress(b) })
	st.Restored, st.Shares, st.Threshold = true, len(set.Fingerprints), int(set.Threshold)
	if st.Progress = progress(set); st.Progress > 0 {
		st.Nonce = hex.EncodeToString(set.Escrow.ID[:])
	}
}

func sharesOf(set fsm.UnsealKeySet, shares []shamir.Share) []shamir.Share {
	return slices.DeleteFunc(slices.Clone(shares), func(s shamir.Share) bool { return !set.Lists(s.Fingerprint()) })
}

func (u *restoreUnsealer) reset() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.shares = nil
}

// submit takes one key. It does nothing if no keys are awaited.
func (u *restoreUnsealer) submit(ctx context.Context, key string) error {
	sets := u.awaited()
	if len(sets) == 0 {
		return nil
	}
	share, err := shamir.Parse(key)
	i := slices.IndexFunc(sets, func(k fsm.UnsealKeys) bool {
		return slices.Contains(k.Fingerprints, share.Fingerprint())
	})
	if i < 0 && u.unsealKeys.IsPresentKey(key) {
		return nil
	}
	if err != nil || i < 0 {
		u.unsealKeys.wrongKeys.Add(1)
		return fsm.Errorf(fsm.Invalid,
			"this is not one of the unseal keys that the cluster of the restored snapshot had when it "+
				"saved the snapshot")
	}
	u.mu.Lock()
	if !slices.Contains(u.shares, share) {
		u.shares = append(u.shares, share)
	}
	shares := sharesOf(sets[i].Set(), u.shares)
	u.mu.Unlock()
	if len(shares) < int(sets[i].Threshold) {
		return nil
	}
	// After a failure the shares remain, so that any of them repeats the attempt.
	if err := u.adopt(ctx, sets[i], shares); err != nil {
		return fmt.Errorf("decrypting the restored snapshot: %w", err)
	}
	u.reset()
	u.cfg.Logger.Info("decrypted a restored snapshot with its unseal keys")
	return nil
}

// adopt encrypts the data keys that the shares open with the seal key of this cluster.
func (u *restoreUnsealer) adopt(ctx context.Context, set fsm.UnsealKeys, shares []shamir.Share) error {
	secret, err := shamir.Combine(shares)
	if err != nil {
		return err
	}
	theirs, err := seal.OpenEscrow(secret, set.Escrow)
	if err != nil {
		return err
	}
	if err := u.cfg.Barrier(ctx); err != nil {
		return err
	}
	ring, own, err := u.sealKeys.currentKeys()
	if err != nil {
		return err
	}
	c := new(fsm.AdoptUnsealKeys)
	if c.Keys, err = u.unsealKeys.describeUnsealKeys(secret, set.Set()); err != nil {
		return err
	}
	locked := slices.DeleteFunc(slices.Clone(ring.Keys), func(k keyring.Key) bool { return k.Seal != set.Escrow.ID })
	if c.DataKeys, err = (seal.Keys{Current: theirs}).Reencrypt(u.cfg.Rand, locked, own.Current); err != nil {
		return err
	}
	if err := u.cfg.ProposeAndWait(ctx, c); err != nil {
		return err
	}
	if ring, _ := u.sealKeys.ring(); ring.Needs(set.Escrow.ID) {
		return fsm.Errorf(fsm.Unavailable, "the keyring has changed meanwhile")
	}
	u.unsealKeys.awaitFollowers(ctx) // the others follow by themselves
	return nil
}
