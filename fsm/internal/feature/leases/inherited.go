package leases

import (
	"iter"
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
// revocation, releases it earlier. The disabling of a mount and the deletion of a namespace are no such requests,
// because operators use them to keep a copy away from production.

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

// ReleaseByHolder releases the inherited leases whose tokens a request selects, also those whose token has ended.
func (ls *Leases) ReleaseByHolder(selects func(*lease.Holder) bool) {
	if !ls.mayRelease() {
		return
	}
	reach := ls.machine.Namespaces.Reach()
	ls.Table.Walk("", "", func(l *lease.Lease) bool { // faster than WalkInherited, which looks up each row
		if l.Inherited && selects(&l.Holder) && reach.Owns(l.ID) {
			ls.release(l)
		}
		return true
	})
}

// ReleaseOf releases the leases of the live tokens that a request revokes.
func (ls *Leases) ReleaseOf(tokens iter.Seq[forest.Ref]) {
	if !ls.mayRelease() {
		return
	}
	for ref := range tokens {
		ls.Table.WalkInheritedOf(ls.tokens.Forest.Token(ref).Hash(), ls.release)
	}
}

// releaseBelow releases the leases below path, the lease with the ID path, and those of the tokens that were
// issued at path or below it.
func (ls *Leases) releaseBelow(path string, forced bool) {
	if !ls.mayRelease() {
		return
	}
	if l, ok := ls.Table.Row(path); ok {
		ls.Table.Release(l, ls.meta.At)
	}
	ls.Table.ReleasePrefix(path+"/", forced)
	ls.ReleaseOf(treesBelow(ls.tokens.Forest.LiveView(ls.meta.At), path).All)
	ls.ReleaseByHolder(func(h *lease.Holder) bool { return h.IsBelow(path) })
}

// treesBelow returns the tokens that were issued at path or below it, with their descendants.
func treesBelow(tokens *forest.LiveView, path string) *forest.Revocation {
	trees := tokens.NewRevocation(0)
	for source, refs := range tokens.Paths(path) {
		if core.IsAtOrBelow(source, path) {
			for ref := range refs {
				trees.Add(ref)
			}
		}
	}
	if trees.Len() > 0 { // it reads all tokens
		trees.AddDescendants()
	}
	return trees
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

// releaseAlone releases the leases of a token, but not those of its descendants.
func releaseAlone(m *core.Machine, ref forest.Ref) { Of(m).ReleaseOf(slices.Values([]forest.Ref{ref})) }

// endedAtOrigin reports whether a later snapshot of another cluster shows that an inherited lease, which it
// lacks, has been revoked there.
func endedAtOrigin(l *lease.Lease, snapshot, present *core.Metadata) bool {
	sameOrigin := snapshot.Cluster.Salt == present.Cluster.Salt && snapshot.Cluster.ClusterID != present.Cluster.ClusterID
	return l.Inherited && sameOrigin && l.Issued < snapshot.At
}
