package sysapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	revocationFields  = engine.Fields{"after": engine.Text, "limit": engine.Integer, "state": engine.Text}
	irrevocableFields = engine.Fields{
		"type": engine.Text, "limit": engine.Text, "include_child_namespaces": engine.Boolean,
	}
)

// findRevocation looks up a queued revocation on the local replica.
func findRevocation(rq *request.Context, id string) (r fsm.LeaseRevocation, ok bool) {
	rq.Node.Store.View(func(m *fsm.Machine) { r, ok = m.Leases().Revocation(id) })
	return r, ok
}

// parkedRevocations returns revocations that are no longer retried.
func parkedRevocations(rq *request.Context, limit int) (rows []fsm.LeaseRevocation) {
	rq.Node.Store.View(func(m *fsm.Machine) {
		rows = m.Leases().Revocations("", limit, rq.State.Now, func(l *lease.Lease) bool { return l.Revocation.Parked })
	})
	return rows
}

// listRevocations returns one page of the ended leases whose external resources still exist.
func listRevocations(rq *request.Context) (*wire.Response, error) {
	limit, _ := paging.Limit{Default: 1000, Min: 1, Max: fsm.MaxRevocations}.Read(rq.Fields)
	state := rq.Fields.Text("state")
	if state != "" && state != "pending" && state != "retrying" && state != "parked" {
		return nil, apierror.BadRequest("state %q is unknown: pending, retrying and parked are allowed", state)
	}
	var rows []fsm.LeaseRevocation
	var t lease.RevocationCounts
	rq.Node.Store.View(func(m *fsm.Machine) {
		t = m.Leases().CountRevocations(rq.State.Now)
		rows = m.Leases().Revocations(rq.Fields.Text("after"), limit, rq.State.Now, func(l *lease.Lease) bool {
			return state == "" || revocationState(l) == state
		})
	})
	shown := []any{}
	for i := range rows {
		shown = append(shown, showRevocation(&rows[i]))
	}
	data := map[string]any{"pending": t.Pending, "retrying": t.Retrying, "parked": t.Parked, "revocations": shown}
	if len(rows) == limit {
		data["next_after"] = rows[limit-1].ID
	}
	return wire.System(data), nil
}

func readRevocation(rq *request.Context) (*wire.Response, error) {
	r, ok := findRevocation(rq, rq.Fields.Text("revocation"))
	if !ok {
		return nil, apierror.ErrNotFound
	}
	return wire.System(showRevocation(&r)), nil
}

func revocationState(l *lease.Lease) string {
	switch {
	case l.Revocation.Parked:
		return "parked"
	case l.Revocation.Attempts > 0:
		return "retrying"
	}
	return "pending"
}

func showRevocation(r *fsm.LeaseRevocation) map[string]any {
	v := &r.Revocation
	data := map[string]any{
		"lease_id": r.ID, "state": revocationState(&r.Lease), "mount": r.Mount.Path,
		"mount_accessor": r.Mount.Accessor, "type": r.Mount.Type, "resource": r.Resource,
		"attempts": v.Attempts, "last_error": v.Error, "forced": v.Forced, "since": wire.TimeOrNull(v.Since),
		"next_attempt": nil,
	}
	if !v.Parked {
		data["next_attempt"] = wire.TimeOrNull(v.Next)
	}
	return data
}

// retryRevocation schedules an immediate attempt, even for a parked revocation.
func retryRevocation(rq *request.Context) (*wire.Response, error) { return proposeRetry(rq, false) }

// forceRevocation schedules a last attempt and drops the revocation if that fails.
func forceRevocation(rq *request.Context) (*wire.Response, error) { return proposeRetry(rq, true) }

func proposeRetry(rq *request.Context, forced bool) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.RetryRevocation{
		Caller: rq.CommandCaller(), ID: rq.Fields.Text("revocation"), Forced: forced,
	})
}
