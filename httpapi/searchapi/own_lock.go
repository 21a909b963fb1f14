package searchapi

import (
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ownLockData describes a holder's lock in a response.
type ownLockData struct {
	Name       string           `json:"name"`
	Reason     string           `json:"reason"`
	Created    time.Time        `json:"created"`
	ExpireTime *time.Time       `json:"expire_time"`
	Accessors  []token.Accessor `json:"accessors"` // of the tops of the locked trees

	Tokens *int  `json:"tokens,omitempty"`
	DryRun *bool `json:"dry_run,omitempty"`
	// Only administrators see the holder.
	Holder token.Accessor `json:"holder_accessor,omitempty"`
	Entity string         `json:"holder_entity_id,omitempty"`
}

func newOwnLockData(calendar token.Calendar, l *fsm.HolderLock, accessors []token.Accessor) *ownLockData {
	d := &ownLockData{Name: l.Name, Reason: l.Reason, Created: calendar.Time(l.Created), Accessors: accessors}
	d.ExpireTime = wire.TimeOrNull(calendar, l.Until)
	return d
}

func writeOwnLock(rq *request.Context) (*wire.Response, error) {
	l, err := decodeOwnLock(rq)
	if err != nil {
		return nil, err
	}
	sel, err := selectOwnTokens(rq)
	switch {
	case err != nil:
		return nil, err
	case len(sel.tops) > fsm.MaxHolderLocks:
		return nil, apierror.BadRequest("the filter selects %d trees, and a holder may keep %d locked: "+
			"narrow the filter, or lock their parent", len(sel.tops), fsm.MaxHolderLocks)
	case len(sel.tops) == 0 && !asksForBatchTokens(sel.batches) && !rq.Fields.Boolean("dry_run"):
		return nil, fsm.Errorf(fsm.NotFound, "none of your tokens was selected, so nothing was locked: "+
			"a holder's lock does not cover tokens that are created later, "+
			`and a filter that is meant for batch tokens alone needs type == "batch"`)
	}
	d := newOwnLockData(rq.Clock().Calendar(), &l, accessorsOf(sel.tops))
	d.Tokens, d.DryRun = new(len(sel.all)), new(rq.Fields.Boolean("dry_run"))
	c := &fsm.LockOwn{
		Caller: rq.CommandCaller(), Entity: sel.set.holder.Entity, Targets: d.Accessors, Name: l.Name, Reason: l.Reason,
		Until: l.Until,
	}
	if sel.batches != nil {
		c.Filter, c.Below = sel.batches.String(), token.Accessor(rq.Fields.Text("below"))
	}
	rs, _, err := commitOwn(rq, wire.System(d), c)
	return rs, err
}

func decodeOwnLock(rq *request.Context) (l fsm.HolderLock, err error) {
	l = fsm.HolderLock{Name: rq.Fields.Text("name"), Reason: rq.Fields.Text("reason"), Created: rq.State.Now}
	if err := l.Validate(); err != nil {
		return l, apierror.BadRequest("%v", err)
	}
	l.Until, err = lockEnd(rq.Clock().Calendar(), rq.Fields.Text("ttl"), rq.Fields.Text("until"), rq.State.Now)
	return l, err
}

func listOwnLocks(rq *request.Context) (*wire.Response, error) {
	var locks []fsm.AttachedLock
	holder := rq.Holder()
	rq.Scope().View(func(v fsm.ScopeView) { locks = v.Tokens().OwnLocks(holder, rq.State.Now) })
	if len(locks) == 0 {
		return nil, apierror.ErrNotFound
	}
	info := map[string]*ownLockData{}
	for _, l := range locks {
		if info[l.Name] == nil {
			info[l.Name] = newOwnLockData(rq.Clock().Calendar(), &l.HolderLock, []token.Accessor{})
		}
		if l.Accessor != "" { // a lock on batch tokens has none
			info[l.Name].Accessors = append(info[l.Name].Accessors, l.Accessor)
		}
	}
	return wire.System(map[string]any{"keys": slices.Sorted(maps.Keys(info)), "key_info": info}), nil
}

func deleteOwnLock(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.UnlockOwn{
		Caller: rq.CommandCaller(), Entity: rq.Holder().Entity, Name: rq.Fields.Text("name"),
	})
}

func unlockOwnToken(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.UnlockOwn{
		Caller: rq.CommandCaller(), Entity: rq.Holder().Entity, Target: token.Accessor(rq.Fields.Text("accessor")),
	})
}

// readHolderLocks shows an administrator the locks of holders that cover a token.
func readHolderLocks(rq *request.Context) (*wire.Response, error) {
	rec, found := rq.Tokens().FindListed()
	if !found {
		return nil, errUnknownAccessor
	}
	var locks []fsm.AttachedLock
	rq.Scope().View(func(v fsm.ScopeView) {
		locks = slices.DeleteFunc(v.Tokens().HolderLocksOf(rec.Accessor, rq.State.Now), func(l fsm.AttachedLock) bool {
			return !v.HasHolderOf(&l.HolderLock)
		})
	})
	rows := make([]*ownLockData, len(locks))
	for i, l := range locks {
		rows[i] = newOwnLockData(rq.Clock().Calendar(), &l.HolderLock, []token.Accessor{l.Accessor})
		rows[i].Holder, rows[i].Entity = l.Holder, l.Entity
	}
	return wire.System(map[string]any{"locks": rows}), nil
}

func deleteHolderLocks(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.DeleteHolderLocks{
		Caller: rq.CommandCaller(), Target: token.Accessor(rq.Fields.Text("accessor")),
	})
}
