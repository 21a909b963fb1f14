package leases

import (
	"math"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// A copy of another cluster inherits the leases of that cluster, which may go on renewing them. However such a
// lease ends, its revocation waits for lease.Lease.LatestEnd. Only a takeover, or a request whose purpose is a
// revocation, releases it earlier. The disabling of a mount is no such request, because operators disable mounts
// to keep a copy away from production. Neither is a forced revocation, whose purpose is to forget leases.

// TakeOver states that no other cluster acts on what this one has restored. It also ends a rehearsal.
type TakeOver struct {
	Caller core.Caller `cbor:"1,keyasint"`
}

func (*TakeOver) Kind() core.Kind                      { return KindTakeOver }
func (c *TakeOver) Sender() core.Caller                { return c.Caller }
func (*TakeOver) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

func (*TakeOver) Needs() core.Requirement {
	return core.Since(core.TakeoverVersion, refusal.TakeoverUnsupported)
}

// Apply leaves the leases to the following entries. Result.Count is 0 if there was nothing to take over.
func (*TakeOver) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	last := &m.Restores.Last
	if !last.AwaitsTakeover() {
		return core.Result{}
	}
	last.TakeOver()
	return core.Result{Count: 1}
}

// InheritAll marks all leases of a restored state as those of another cluster.
func (ls *Leases) InheritAll() {
	if ls.meta.Supports(core.TakeoverVersion) {
		ls.Table.Inherit(ls.meta.At, ls.holderOf)
	}
}

// holderOf describes the token of a lease. That token may have expired since the snapshot.
func (ls *Leases) holderOf(l *lease.Lease) lease.Holder {
	ref := ls.tokens.Forest.Find(l.Owner)
	if ref == 0 || !ls.tokens.Forest.Alive(ref, l.Issued) {
		return lease.Holder{}
	}
	t := ls.tokens.Forest.Token(ref)
	return lease.Holder{Trail: t.Trail().Pack(), Entities: strings.Join(slices.Collect(t.Login().Entities), " ")}
}

// upgradeRehearsal gives a rehearsal of an earlier cluster version the marks that a new one has.
func upgradeRehearsal(m *core.Machine, from uint32) {
	last := &m.Restores.Last
	if from < core.TakeoverVersion && m.Meta.Supports(core.TakeoverVersion) && last.Rehearsal {
		_, last.Copy = m.Restored()
		last.Inherited = last.Restored
		Of(m).Table.Inherit(last.Restored, Of(m).holderOf)
	}
}

// takeoverPending reports whether a takeover has left inherited leases to release.
func (ls *Leases) takeoverPending() bool {
	return ls.Table.HasInherited() && !ls.machine.Restores.Last.AwaitsTakeover()
}

// continueTakeover releases at most LeaseStep inherited leases.
func (ls *Leases) continueTakeover() {
	if !ls.takeoverPending() {
		return
	}
	left := LeaseStep
	ls.Table.WalkInherited(func(l *lease.Lease) bool {
		ls.Table.Release(l, ls.meta.At)
		left--
		return left > 0
	})
}

// mayRelease reports whether there are inherited leases that a request can release. A rehearsal releases none.
func (ls *Leases) mayRelease() bool {
	return ls.Table.HasInherited() && !ls.machine.Restores.Last.Rehearsal
}

// RevokeOnRequest revokes a lease that a request names, also an inherited one. If the lease has ended, the next
// attempt is due immediately.
func (ls *Leases) RevokeOnRequest(l *lease.Lease) {
	if ls.mayRelease() {
		l = ls.Table.Release(l, ls.meta.At)
	}
	if l.State != lease.Revoking {
		ls.Table.Revoke(l, ls.meta.At, false)
		if l, _ = ls.Table.Row(l.ID); l == nil || !l.IsHeld() {
			return
		}
	}
	ls.Table.RetryNow(l, ls.meta.At, false)
}

// ReleaseIf releases the inherited leases that a request selects, also those whose token has ended.
func (ls *Leases) ReleaseIf(selects func(*lease.Lease) bool) {
	if !ls.mayRelease() {
		return
	}
	ls.Table.WalkInherited(func(l *lease.Lease) bool {
		if selects(l) {
			ls.release(l)
		}
		return true
	})
}

// releaseBelow releases the leases below path, the lease with the ID path, and those of the tokens that were
// issued at path or below it.
func (ls *Leases) releaseBelow(path string) {
	if !ls.mayRelease() {
		return
	}
	if l, ok := ls.Table.Row(path); ok {
		ls.Table.Release(l, ls.meta.At)
	}
	ls.Table.Walk(path+"/", "", ls.release)
	ls.ReleaseIf(func(l *lease.Lease) bool {
		return l.Holder.Trail != "" && strings.HasPrefix(l.Holder.Trail.Unpack().Last().Path+"/", path+"/")
	})
}

// releaseEndedToken releases the leases of a token that a request names by its value, and that has ended.
func releaseEndedToken(m *core.Machine, t core.Target) {
	ls := Of(m)
	if !ls.mayRelease() || t.Token == (token.Hash{}) {
		return
	}
	ls.Table.WalkInheritedOf(t.Token, func(l *lease.Lease) bool {
		if m.Namespaces.Reach().Owns(l.ID) {
			ls.release(l)
		}
		return true
	})
}

func (ls *Leases) release(l *lease.Lease) bool {
	ls.Table.Release(l, ls.meta.At)
	return true
}

// releaseTree releases the leases of a token and of its descendants.
func releaseTree(m *core.Machine, top forest.Ref) {
	ls := Of(m)
	if !ls.mayRelease() {
		return
	}
	visit := func(t forest.Token) { ls.Table.WalkInheritedOf(t.Hash(), ls.release) }
	visit(m.Tokens.Forest.Token(top))
	m.Tokens.Forest.Token(top).VisitDescendants(new(math.MaxInt), visit)
}

// releaseRevoked releases the leases of the tokens that die between its call and that of its result.
func releaseRevoked(m *core.Machine) (done func()) {
	ls := Of(m)
	var living []token.Hash
	if ls.mayRelease() {
		var previous token.Hash
		ls.Table.WalkInherited(func(l *lease.Lease) bool {
			if l.Owner != previous && m.Tokens.IsAlive(l.Owner, m.Meta.At) {
				living = append(living, l.Owner)
			}
			previous = l.Owner
			return true
		})
	}
	return func() {
		for _, owner := range living {
			if !m.Tokens.IsAlive(owner, m.Meta.At) {
				ls.Table.WalkInheritedOf(owner, ls.release)
			}
		}
	}
}

// endedAtOrigin reports whether a later snapshot of another cluster shows that an inherited lease, which it
// lacks, has been revoked there.
func endedAtOrigin(l *lease.Lease, snapshot, present *core.Metadata) bool {
	sameOrigin := snapshot.Cluster.Salt == present.Cluster.Salt && snapshot.Cluster.ClusterID != present.Cluster.ClusterID
	return l.Inherited && sameOrigin && l.Issued < snapshot.At
}
