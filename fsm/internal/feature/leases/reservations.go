package leases

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// A plugin tells only in its answer whether a request has issued a lease, and how to revoke it. Until then the
// request has a reservation: an intent without data, which holds a place in the quotas and follows the revocations
// of its token and its path.

// maxLendingScan bounds the rows that Lends inspects.
const maxLendingScan = 64

// Lends reports whether a plugin is known to issue leases at a path, because it has one there.
func (ls *Leases) Lends(path string) (found bool) {
	left := maxLendingScan
	ls.Table.Walk(path+"/", "", func(l *lease.Lease) bool {
		found, left = l.Data != nil && l.Path() == path, left-1
		return !found && left > 0
	})
	return found
}

// Reserve adds a reservation of the caller, whose hash is owner. Result.Count is 1 if it has. A request without one
// is refused only at a path that Lends, so that a full quota does not keep operators from the plugin's settings.
func Reserve(m *core.Machine, x *core.ApplyContext, owner token.Hash, uuid, id string, life time.Duration) core.Result {
	ls, caller := Of(m), m.Tokens.Forest.Token(x.Caller)
	l := lease.Lease{
		ID: id, Owner: owner, Mount: uuid, State: lease.Intended, Until: x.At.Add(life),
		Lifetime: lease.Lifetime{Issued: x.At, Expires: x.At.Add(life), TTL: life, MaxTTL: life},
	}
	subject := leasecount.OfLease(l.Path(), caller.Login())
	var refused core.Result
	if caller.UseLimited() && caller.UsesLeft() == 0 {
		refused = core.Refuse(core.Invalid, refusal.LeaseOfLastUse)
	} else if !ls.quotas.hasRoomFor(x.Caller, subject) {
		if ls.Lends(l.Path()) {
			refused, _ = ls.quotas.admitFor(x.Caller, subject) // it also counts the violation
		}
		return refused
	} else if err := addRow(m, l); err != nil {
		refused = core.RefuseFor(core.Unavailable, err)
	} else {
		return core.Result{Count: 1}
	}
	if !ls.Lends(l.Path()) {
		return core.Result{}
	}
	return refused
}

// findReservation returns a reservation, even if it has expired, or nil.
func (ls *Leases) findReservation(uuid, id string) *lease.Lease {
	if l, ok := ls.Table.Row(id); ok && l.Mount == uuid && l.Data == nil {
		return l
	}
	return nil
}

// Release deletes the reservation of a request that has issued no lease, if there is one.
func Release(m *core.Machine, uuid, id string) {
	ls := Of(m)
	if l := ls.findReservation(uuid, id); l != nil {
		ls.Table.Withdraw(l)
		ls.FinishDisabledMount(uuid)
	}
}

// Settle stores a lease that a plugin has issued in an existing mount. The lease is active, and Result.Count is 1,
// if it is wanted and its reservation is intact. Otherwise it is revoked at once.
func Settle(m *core.Machine, uuid string, d *LeaseDraft, wanted bool) core.Result {
	ls, now := Of(m), m.Meta.At
	ttl := min(d.TTL, core.MaxLife)
	l := lease.Lease{ID: d.ID, Mount: uuid, State: lease.Active, Data: d.Data, Lifetime: lease.Lifetime{
		Issued: now, Expires: now.Add(ttl), TTL: ttl, MaxTTL: min(d.MaxTTL, core.MaxLife), Renewable: d.Renewable,
	}}
	reserved := ls.findReservation(uuid, d.ID)
	switch old, exists := ls.Table.Row(d.ID); {
	case ttl <= 0 || d.MaxTTL < ttl || len(d.Data) == 0 || len(d.Data) > MaxData(m) || len(d.ID) > lease.MaxName:
		return core.Refuse(core.Invalid, refusal.InvalidLease)
	case exists && reserved == nil && ls.alive(old, now): // the command is a repeat
		return core.Result{Count: 1}
	case exists && reserved == nil:
		return core.Result{}
	case reserved != nil:
		forest := ls.tokens.Forest
		wanted = wanted && ls.Table.MayCommit(reserved) && forest.Alive(forest.Find(reserved.Owner), now)
		l.Owner = reserved.Owner
		if wanted {
			ls.fitIntoOwner(&l.Lifetime, forest.Find(l.Owner))
		}
		ls.Table.Withdraw(reserved)
		if wanted && addRow(m, l) == nil {
			return core.Result{Count: 1}
		}
	}
	ls.Table.AddRevocation(l, now)
	return core.Result{}
}
