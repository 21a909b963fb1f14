package keys

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// The state carries the seal key under one seal, the snapshot seal. Each member compares its own seal with
// that one. The leader changes the snapshot seal only when most members have left it, so one node with a
// wrong configuration cannot make the backups depend on its seal.

// sealComparisonInterval is how long the result of a comparison is used.
const sealComparisonInterval = 30 * time.Second

// watchSnapshotSeal compares the seal of this node with the snapshot seal until ctx ends.
func (s *SealKeys) watchSnapshotSeal(ctx context.Context) {
	for ; ctx.Err() == nil && s.cfg.Seal.Type() != ""; task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval)) {
		r, _ := s.ring()
		s.cfg.Migration.compareWith(ctx, r.Wrapped)
	}
}

// compareWith records in the status whether a seal of this node's type has wrapped w with another key. A
// failing key service proves no difference.
func (sm *Migration) compareWith(ctx context.Context, w keyring.WrappedKey) {
	digest := w.Digest()
	pair := [2]string{digest, sm.cfg.Seal.WrappedKey()}
	sm.mu.Lock()
	known := sm.compared == pair && time.Since(sm.comparedAt) < sealComparisonInterval
	sm.mu.Unlock()
	if known || w.IsZero() || w.Type != sm.cfg.Seal.Type() {
		return
	}
	differs := sm.cfg.Seal.HasOtherKeyThan(ctx, w.EnvelopeKey)
	if ctx.Err() != nil {
		return
	}
	sm.mu.Lock()
	defer sm.mu.Unlock()
	sm.compared, sm.comparedAt, sm.status.ForeignKey = pair, time.Now(), ""
	if differs {
		sm.status.ForeignKey = digest
	}
}

// isOutvoted reports whether the leader has another seal than the snapshots, and must leave them theirs.
func (s *SealKeys) isOutvoted(ctx context.Context, r *keyring.Ring) bool {
	if !r.Wrapped.IsZero() && r.Wrapped.ID != r.Last().Seal {
		return false // the wrapped key has come with another cluster's snapshot
	}
	s.cfg.Migration.compareWith(ctx, r.Wrapped)
	st := fsm.SealStatus{WrappedBy: r.Wrapped.Type}
	own := s.cfg.Migration.Status()
	if st.OpensSnapshots(fsm.MemberSeal{Seal: own, OtherKey: own.HasOtherKeyThan(r.Wrapped)}) {
		return false
	}
	return !mostHaveLeft(&st, s.memberSeals(ctx), s.cfg.Raft.Servers())
}

// mostHaveLeft reports whether more than half of the members have another seal than the snapshots. A silent
// member without a vote does not count, because replaced machines stay in the configuration that way.
func mostHaveLeft(st *fsm.SealStatus, members []fsm.MemberSeal, servers []raft.Server) bool {
	left, stayed := 0, 0
	for _, m := range members {
		votes := slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == m.ID && s.Suffrage == raft.Voter })
		if m.Reachable && !st.OpensSnapshots(m) {
			left++
		} else if m.Reachable || votes {
			stayed++
		}
	}
	return left > stayed
}
