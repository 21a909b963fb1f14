package keys

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// SealKeys rotates the seal key, and keeps its wrapped form in the replicated state.
//
// For a rotation, every member stores the new key. Then one log entry re-encrypts the data
// keys, and each member that sees it makes the key current. The key travels only over the links
// between members: in the log, the old key would have to protect it. A rotation that fails before
// the entry leaves only unused keys.
type SealKeys struct {
	cfg *Config
}

// ring returns the keyring of the local replica, and whether the cluster supports this service.
func (s *SealKeys) ring() (r *keyring.Ring, supported bool) {
	s.cfg.Replica.View(func(m *fsm.Machine) { r, supported = m.Keyring(), m.ClusterVersion() >= fsm.SealVersion })
	return r, supported
}

// Holds reports whether this node has a seal key.
func (s *SealKeys) Holds(id keyring.SealID) bool {
	_, held := s.cfg.Credentials.SealKeys().Find(id)
	return held
}

// currentKeys returns the keyring, and the seal keys of this node after its last rotation.
func (s *SealKeys) currentKeys() (*keyring.Ring, seal.Keys, error) {
	r, _ := s.ring()
	keys := s.cfg.Credentials.SealKeys().Following(r)
	if keys.Generation < r.SealKey.Generation {
		return r, keys, fsm.Errorf(fsm.Unavailable,
			"this node has not fetched the rotated seal key yet: try again in a moment")
	}
	return r, keys, nil
}

// revokeBatchTokensArg is the argument of a rotation that also revokes batch tokens.
const revokeBatchTokensArg = "revoke batch tokens"

// serveRotate rotates the seal key on the leader. If a member has not followed the rotation, the
// result is the reason.
func (s *SealKeys) serveRotate(ctx context.Context, arg []byte) ([]byte, error) {
	if _, err := s.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	// The lock excludes other rotations, restores and changes of the members.
	s.cfg.MembershipLock.Lock()
	defer s.cfg.MembershipLock.Unlock()
	c, err := s.prepareRotation(ctx)
	if err != nil {
		return nil, rpc.RefusedError(fmt.Sprintf("the seal key is not rotated: %v", err))
	}
	c.RevokeBatchTokens = string(arg) == revokeBatchTokensArg
	result, err := s.cfg.Proposer.Apply(ctx, c)
	var refused *fsm.Error
	switch {
	case result.Stale:
		return nil, rpc.ErrBusy
	case errors.As(err, &refused):
		return nil, rpc.RefusedError(refused.Message)
	case err != nil:
		return nil, err
	}
	s.cfg.Logger.Info("rotated the seal key", "id", fmt.Sprintf("%x", c.Next.Seal), "term", c.Next.Term,
		"revoked_batch_tokens", c.RevokeBatchTokens)
	if err := s.activateEverywhere(ctx, result.Index); err != nil {
		return []byte(err.Error()), nil
	}
	return nil, nil
}

// activateEverywhere returns when the seal key of the rotation at index is the current one on the disk
// of every member. Until then, `grove operator seal-key` prints the previous key there.
func (s *SealKeys) activateEverywhere(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	var version uint32
	s.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	if version < fsm.EscrowVersion {
		task.Sleep(ctx, 2*dataKeyCheckInterval) // members of an earlier release lack the call, and follow by themselves
		return ctx.Err()
	}
	return s.callEveryMember(ctx, rpc.CallActivateSealKey, binary.BigEndian.AppendUint64(nil, index), s.activate)
}

// serveActivate makes the seal key of the rotation at a log index the current one.
func (s *SealKeys) serveActivate(ctx context.Context, index []byte) ([]byte, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}
	return nil, s.activate(ctx, index)
}

func (s *SealKeys) activate(ctx context.Context, index []byte) error {
	if len(index) != 8 {
		return rpc.RefusedError("malformed log index")
	}
	if err := s.cfg.WaitIndex(ctx, binary.BigEndian.Uint64(index)); err != nil {
		return err
	}
	return s.followRotationStep(ctx)
}

// callEveryMember makes a call to one member after the other. local serves it for this node.
func (s *SealKeys) callEveryMember(
	ctx context.Context, kind byte, arg []byte, local func(context.Context, []byte) error,
) error {
	for _, sv := range s.cfg.Raft.Servers() {
		var err error
		if string(sv.ID) == s.cfg.Raft.ID() {
			err = local(ctx, arg)
		} else {
			_, err = s.cfg.RPC.Call(ctx, sv, kind, arg)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", sv.ID, err)
		}
	}
	return nil
}

// prepareRotation makes a seal key, has every member store it, and returns the command that
// activates it.
func (s *SealKeys) prepareRotation(ctx context.Context) (*fsm.RotateSealKey, error) {
	r, supported := s.ring()
	switch {
	case !supported:
		return nil, fmt.Errorf("that needs cluster version %d: finish the upgrade", fsm.SealVersion)
	case !r.Wrapped.IsZero() && s.cfg.Seal.Type() == "" && !s.cfg.Seal.IsRemoving():
		return nil, fmt.Errorf("snapshots carry it under a seal %q, but the leader %s has no seal block",
			r.Wrapped.Type, s.cfg.Raft.ID())
	}
	members := s.memberSeals(ctx)
	for _, m := range members {
		if !m.Reachable {
			return nil, fmt.Errorf("every member must store the new key, and %s does not answer: start it, "+
				"or remove it from the cluster", m.ID)
		}
	}
	if err := s.checkServices(ctx, members); err != nil {
		return nil, fmt.Errorf("the seal of every member must open its stored keys: %w. Put the right key back, or "+
			"repair the service. If the key is lost, restart nothing, run `grove operator rekey`, and save a snapshot. "+
			"Then `grove write -f sys/grove/rewrap-seal` moves the members to the service's present key", err)
	}
	if s.isOutvoted(ctx, r) {
		return nil, fmt.Errorf("new snapshots would need the seal of the leader %s, which differs from that of the "+
			"other members: give all members one seal, and see `grove operator seal-status`", s.cfg.Raft.ID())
	}
	st := fsm.SealStatus{WrappedBy: r.Wrapped.Type, Members: members}
	if differing, _ := st.Differing(); len(differing) > 0 &&
		slices.ContainsFunc(members, func(m fsm.MemberSeal) bool { return m.Seal.Former != "" }) {
		return nil, fmt.Errorf("the seal of %s differs from that of the other members, and a rotation would end the way "+
			"back: give all members one seal, and see `grove operator seal-status`", strings.Join(differing, ", "))
	}
	// A person who has once unwrapped the present envelope key must not get the new seal key.
	if err := s.cfg.Seal.Renew(ctx); err != nil {
		return nil, err
	}
	key, err := seal.NewKey(s.cfg.Rand)
	if err != nil {
		return nil, err
	}
	c := new(fsm.RotateSealKey)
	if c.Keys, err = s.cfg.Credentials.SealKeys().Reencrypt(s.cfg.Rand, r.Keys, key); err != nil {
		return nil, err
	}
	if c.Next, err = key.NewDataKey(s.cfg.Rand, s.cfg.Credentials.ClusterID(), r.Last().Term+1); err != nil {
		return nil, err
	}
	if c.Wrapped, err = s.cfg.Seal.WrapSealKey(key); err != nil {
		return nil, err
	}
	var unsealKeys fsm.UnsealKeys
	s.cfg.Replica.View(func(m *fsm.Machine) { unsealKeys = m.UnsealKeys() })
	unsealKeys, err = withEscrows(unsealKeys, seal.Keys{Current: key, Generation: r.SealKey.Generation + 1})
	if err != nil {
		return nil, err
	}
	c.Escrow, c.NextEscrow = unsealKeys.Escrow, unsealKeys.NextEscrow
	return c, s.distribute(ctx, key)
}

// distribute returns when every member has key on its disk.
func (s *SealKeys) distribute(ctx context.Context, key seal.Key) error {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	if err := s.callEveryMember(ctx, rpc.CallStoreSealKey, key[:], s.storeNewKey); err != nil {
		return fmt.Errorf("a member has not stored the new key: %w", err)
	}
	return nil
}

// serveStore stores the seal key that a member has made for a rotation.
func (s *SealKeys) serveStore(ctx context.Context, key []byte) ([]byte, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}
	return nil, s.storeNewKey(ctx, key)
}

// storeNewKey stores the key of a rotation, which the former seals of this node must never open.
func (s *SealKeys) storeNewKey(ctx context.Context, key []byte) error {
	if err := s.endFormerSeals(ctx); err != nil {
		return rpc.RefusedError(err.Error())
	}
	return s.storePending(key)
}

// checkCaller refuses a removed node, whose certificate stays valid as long as its CA.
func (s *SealKeys) checkCaller(ctx context.Context) error {
	if from := rpc.CallerOf(ctx); !s.cfg.Raft.HasServer(from) {
		return rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", from))
	}
	return nil
}

func (s *SealKeys) storePending(key []byte) error {
	if len(key) != seal.KeyLength {
		return rpc.RefusedError("malformed seal key")
	}
	return s.cfg.Credentials.UpdateSealKeys(func(held seal.Keys) seal.Keys { return held.With(seal.Key(key)) })
}

// serveFetch returns the seal key with an ID to a member.
func (s *SealKeys) serveFetch(ctx context.Context, id []byte) ([]byte, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}
	if len(id) == len(keyring.SealID{}) {
		if key, held := s.cfg.Credentials.SealKeys().Find(keyring.SealID(id)); held {
			return key[:], nil
		}
	}
	return nil, rpc.RefusedError("this node does not hold that seal key")
}

// followRotation keeps the node's seal keys in line with the keyring until ctx ends.
func (s *SealKeys) followRotation(ctx context.Context) {
	for last := ""; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval)) {
		if err := s.followRotationStep(ctx); err != nil && err.Error() != last && ctx.Err() == nil {
			last = err.Error()
			s.cfg.Logger.Warn("failed to follow a rotation of the seal key, will retry", "error", err)
		}
	}
}

// followRotationStep makes the seal key of the last rotation the current one. A node lacks that
// key if it joined during the rotation, or runs on an older copy of its data directory.
func (s *SealKeys) followRotationStep(ctx context.Context) error {
	r, _ := s.ring()
	keys, id := s.cfg.Credentials.SealKeys(), r.SealKey.ID
	if r.SealKey.Generation <= keys.Generation {
		return nil
	}
	if _, held := keys.Find(id); !held {
		ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
		defer cancel()
		key, err := s.cfg.CallMembers(ctx, rpc.CallFetchSealKey, id[:])
		if err == nil {
			err = s.storePending(key)
		}
		if err != nil {
			return fmt.Errorf("fetching the seal key %x: %w", id, err)
		}
	}
	return s.cfg.Credentials.UpdateSealKeys(func(held seal.Keys) seal.Keys { return held.Following(r) })
}

// PublishWrappedKey keeps the wrapped seal key of the state under the leader's seal, unless that is
// outvoted. It runs while this node leads.
func (s *SealKeys) PublishWrappedKey(ctx context.Context) {
	for ; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval)) {
		if err := s.updateWrappedKey(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("failed to store the wrapped seal key for snapshots, will retry", "error", err)
		}
	}
}

func (s *SealKeys) updateWrappedKey(ctx context.Context) error {
	c, err := s.wrappedKeyUpdate(ctx)
	if c != nil {
		_, err = s.cfg.Proposer.Apply(ctx, c)
	}
	return err
}

// wrappedKeyUpdate returns the command that puts the seal key under this node's envelope key, or
// nil if none is needed. A node without any seal block leaves the wrapped key of another cluster's
// snapshot alone, because restored secrets may need it.
func (s *SealKeys) wrappedKeyUpdate(ctx context.Context) (*fsm.PutWrappedSealKey, error) {
	r, supported := s.ring()
	keeper, id := s.cfg.Seal, r.Last().Seal
	current := r.Wrapped.ID == id && keeper.HasKeyOf(r.Wrapped.EnvelopeKey)
	if keeper.Type() == "" {
		current = r.Wrapped.IsZero() || !keeper.IsRemoving() && !s.Holds(r.Wrapped.ID)
	}
	switch {
	case !supported || current || s.isOutvoted(ctx, r):
		return nil, nil
	case keeper.Type() == "":
		return new(fsm.PutWrappedSealKey), nil
	}
	key, held := s.cfg.Credentials.SealKeys().Find(id)
	if !held {
		return nil, nil // RotateWhenDue or followRotation changes that
	}
	w, err := keeper.WrapSealKey(key)
	if err != nil || w.IsZero() {
		return nil, err
	}
	return &fsm.PutWrappedSealKey{Wrapped: w}, nil
}

// AdoptDataKeys re-encrypts the data keys of a snapshot with this cluster's seal key, so that no member
// needs the snapshot's. If the snapshot has another seal than this node, the data keys stay unreadable
// and the restore warns of it.
func (s *SealKeys) AdoptDataKeys(ctx context.Context, snapshot *fsm.Machine, given []seal.Key) error {
	_, supported := s.ring()
	var sameCluster bool
	s.cfg.Replica.View(func(m *fsm.Machine) { sameCluster = fsm.OriginMismatch(snapshot, m) == "" })
	if !supported || sameCluster && len(given) == 0 {
		return nil // the present keyring stays in a restore of this cluster's snapshot
	}
	present, keys, err := s.currentKeys()
	if err != nil {
		return err
	}
	keys.Others = slices.Concat(keys.Others, given)
	wrapped := snapshot.Keyring().Wrapped
	if _, held := keys.Find(wrapped.ID); !held && !wrapped.IsZero() {
		key, err := s.cfg.Seal.UnwrapSealKey(ctx, wrapped)
		if err == nil {
			keys = keys.With(key)
		} else if !errors.Is(err, seal.ErrNoService) {
			if err := s.checkRestoreWithoutSeal(ctx, wrapped, snapshot.SnapshotKeys(), err); err != nil {
				return err
			}
		}
	}
	dataKeys, err := keys.Reencrypt(s.cfg.Rand, snapshot.Keyring().Keys, keys.Current)
	if err == nil && len(dataKeys) > 0 {
		snapshot.AdoptKeys(dataKeys, present)
	}
	return err
}

// checkRestoreWithoutSeal decides about a snapshot whose seal key a key service has failed to unwrap. The restore
// may go on if the service works but has another key, and the snapshot's unseal keys can take its place.
func (s *SealKeys) checkRestoreWithoutSeal(
	ctx context.Context, wrapped keyring.WrappedKey, keys fsm.SnapshotKeys, failure error,
) error {
	keeper := s.cfg.Seal
	var remedy string
	switch {
	case keys.UnsealThreshold == 0:
		remedy = "No recovery keys open this snapshot, so it needs that key of the service, or a new cluster that has " +
			"the seal key as its seal_key_file"
	case wrapped.Type != keeper.Type():
		remedy = "Repair the service of the disabled seal, or delete its block to restore with the recovery keys"
	case keeper.TestService(ctx) != nil || !keeper.HasOtherKeyThan(ctx, wrapped.EnvelopeKey):
		remedy = "Try again when `grove operator seal-status` shows that the seal of this cluster works"
	default:
		return nil
	}
	return fmt.Errorf("cannot unwrap its seal key: %w. %s", failure, remedy)
}

// serveStatus returns the leader's fsm.SealStatus. It does not wait for the next round of PublishWrappedKey,
// because an operator who sees that all members are done may discard the earlier key of the service.
func (s *SealKeys) serveStatus(ctx context.Context, _ []byte) ([]byte, error) {
	if _, err := s.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	st := fsm.SealStatus{Members: s.memberSeals(ctx)}
	st.WrapFailed = s.updateWrappedKey(ctx) != nil
	r, _ := s.ring()
	for i := range st.Members { // the wrapped key may be new
		st.Members[i].OtherKey = st.Members[i].Seal.HasOtherKeyThan(r.Wrapped)
	}
	st.KeyID, st.Rotated, st.WrappedBy = r.Last().Seal, r.SealKey.Installed, r.Wrapped.Type
	return json.Marshal(st)
}

// memberSeals asks all members for their seals.
func (s *SealKeys) memberSeals(ctx context.Context) []fsm.MemberSeal {
	servers := s.cfg.Raft.Servers()
	members := make([]fsm.MemberSeal, len(servers))
	r, _ := s.ring()
	var asking sync.WaitGroup
	for i, sv := range servers {
		asking.Go(func() {
			in, err := s.cfg.Info.Fetch(ctx, string(sv.ID), string(sv.Address))
			members[i] = fsm.MemberSeal{
				ID: string(sv.ID), Reachable: err == nil, Seal: in.Seal, OtherKey: in.Seal.HasOtherKeyThan(r.Wrapped),
			}
		})
	}
	asking.Wait()
	return members
}

// Rotate replaces the seal key on all members and starts a term of the keyring. When it
// succeeds, the new key is the current one in every data directory. After fsm.Invalid, nothing has
// changed. revokeBatchTokens ends all batch tokens of earlier terms.
func (s *SealKeys) Rotate(ctx context.Context, revokeBatchTokens bool) error {
	if err := s.cfg.Barrier(ctx); err != nil {
		return err
	}
	if _, supported := s.ring(); !supported {
		return fsm.Errorf(fsm.Invalid, "the seal key is not rotated: that needs cluster version %d: finish the upgrade",
			fsm.SealVersion)
	}
	var arg []byte
	if revokeBatchTokens {
		arg = []byte(revokeBatchTokensArg)
	}
	lagging, err := s.cfg.Leader.Call(ctx, rpc.CallRotateSealKey, arg)
	if err == nil && len(lagging) > 0 {
		return fsm.Errorf(fsm.OutcomeUnknown,
			"the seal key is rotated, but `grove operator seal-key` may still print the previous key on a member: %s. "+
				"Rotate again when all members run", lagging)
	}
	return err
}

// Status returns the ID of the seal key and the seals of all members.
func (s *SealKeys) Status(ctx context.Context) (fsm.SealStatus, error) {
	if _, supported := s.ring(); !supported {
		return fsm.SealStatus{}, fsm.Errorf(fsm.Invalid,
			"the status of seals needs cluster version %d: finish the upgrade", fsm.SealVersion)
	}
	var st fsm.SealStatus
	out, err := s.cfg.Leader.Call(ctx, rpc.CallSealStatus, nil)
	if err == nil {
		err = json.Unmarshal(out, &st)
	}
	return st, err
}
