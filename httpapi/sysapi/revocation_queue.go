package sysapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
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

// queueScope returns the scope of the routes of the queue. That of the root namespace is the whole cluster, because
// nobody else can finish the revocations of a deleted namespace.
func queueScope(rq *request.Context) request.ScopeReader {
	if rq.InRoot() {
		return rq.Cluster().All()
	}
	return rq.Scope()
}

// queueName returns the name that a lease has in queueScope.
func queueName(rq *request.Context, id string) string {
	if home := request.NamespaceOfLease(id); home != "" && rq.InRoot() {
		return home.Key(id)
	}
	return id
}

// findRevocation looks up a queued revocation on the local replica.
func findRevocation(scope request.ScopeReader, id string) (r fsm.LeaseRevocation, ok bool) {
	scope.View(func(v fsm.ScopeView) { r, ok = v.Leases().Revocation(id) })
	return r, ok
}

// findRevocations returns up to limit revocations in a state, or in any if state is "", sorted by namespace and ID.
func findRevocations(
	rq *request.Context, scope request.ScopeReader, state, after string, limit int,
) (rows []fsm.LeaseRevocation) {
	scanLeases(rq, scope, "", after, func(v fsm.ScopeView, l *lease.Lease, ended bool) bool {
		if ended && (state == "" || revocationState(l) == state) {
			rows = append(rows, v.Leases().WithMount(l))
		}
		return len(rows) < limit
	})
	return rows
}

// parkedRevocations returns the revocations that Vault calls irrevocable.
func parkedRevocations(rq *request.Context, limit int) []fsm.LeaseRevocation {
	scope := rq.Scope()
	if rq.Fields.Boolean("include_child_namespaces") {
		scope = queueScope(rq)
	}
	return findRevocations(rq, scope, "parked", "", limit)
}

// countRevocations counts the ended leases by revocationState. A scan counts all states, because a lease may
// enter the queue meanwhile.
func countRevocations(rq *request.Context) map[string]int {
	var t lease.RevocationCounts
	var incomplete bool
	queueScope(rq).View(func(v fsm.ScopeView) {
		t, incomplete = v.Leases().RevocationCounts(), v.Leases().MayHaveUnqueued(rq.State.Now)
	})
	if !incomplete && rq.InRoot() { // t counts those of all namespaces
		return t.ByState()
	}
	counts := map[string]int{}
	scanLeases(rq, queueScope(rq), "", "", func(_ fsm.ScopeView, l *lease.Lease, ended bool) bool {
		if ended {
			counts[revocationState(l)]++
		}
		return true
	})
	return counts
}

// listRevocations returns one page of the ended leases whose external resources still exist.
func listRevocations(rq *request.Context) (*wire.Response, error) {
	limit, _ := paging.Limit{Default: 1000, Min: 1, Max: fsm.MaxRevocations}.Read(rq.Fields)
	state := rq.Fields.Text("state")
	if !slices.Contains([]string{"", "pending", "retrying", "parked", "held"}, state) {
		return nil, apierror.BadRequest("state %q is unknown: pending, retrying, parked and held are allowed", state)
	}
	counts := countRevocations(rq)
	rows := findRevocations(rq, queueScope(rq), state, queueName(rq, rq.Fields.Text("after")), limit)
	shown := []any{}
	for i := range rows {
		shown = append(shown, showRevocation(rq, &rows[i]))
	}
	data := map[string]any{
		"pending": counts["pending"], "retrying": counts["retrying"], "parked": counts["parked"], "held": counts["held"],
		"revocations": shown,
	}
	if len(rows) == limit {
		data["next_after"] = namespace.NameOf(rows[limit-1].ID)
	}
	return wire.System(data), nil
}

func readRevocation(rq *request.Context) (*wire.Response, error) {
	r, ok := findRevocation(queueScope(rq), queueName(rq, rq.Fields.Text("revocation")))
	if !ok {
		return nil, apierror.ErrNotFound
	}
	return wire.System(showRevocation(rq, &r)), nil
}

func revocationState(l *lease.Lease) string {
	switch {
	case l.IsHeld():
		return "held"
	case l.Revocation.Parked:
		return "parked"
	case l.Revocation.Attempts > 0:
		return "retrying"
	}
	return "pending"
}

func showRevocation(rq *request.Context, r *fsm.LeaseRevocation) map[string]any {
	v, calendar := &r.Revocation, rq.Clock().Calendar()
	home, id := namespace.Split(r.ID)
	data := map[string]any{
		"lease_id": id, "state": revocationState(&r.Lease), "mount": namespace.NameOf(r.Mount.Path),
		"mount_accessor": r.Mount.Accessor, "type": r.Mount.ShownType(), "resource": r.Resource,
		"attempts": v.Attempts, "last_error": v.Error, "forced": v.Forced, "since": wire.TimeOrNull(calendar, v.Since),
		"next_attempt": nil,
	}
	if home != namespace.Root {
		data["namespace"] = rq.Names().Show(home.Prefix())
	}
	if !v.Parked || r.IsHeld() {
		data["next_attempt"] = wire.TimeOrNull(calendar, v.Next)
	}
	if r.IsHeld() {
		data["last_error"] = "the lease is inherited from another cluster, which may still renew it: to take over, " +
			engine.TakeoverAdvice
	}
	return data
}

// retryRevocation schedules an immediate attempt, even for a parked revocation. A held one has not failed, so a
// script that retries the whole queue must not remove its resource.
func retryRevocation(rq *request.Context) (*wire.Response, error) {
	if r, ok := findRevocation(queueScope(rq), queueName(rq, rq.Fields.Text("revocation"))); ok && r.IsHeld() {
		return nil, apierror.BadRequest("this revocation has not failed, but is held, because the original of this copy " +
			"may still use the lease: outside of a rehearsal, revoking the lease removes its resource there too")
	}
	return proposeRetry(rq, false)
}

// forceRevocation schedules a last attempt and drops the revocation if that fails.
func forceRevocation(rq *request.Context) (*wire.Response, error) { return proposeRetry(rq, true) }

func proposeRetry(rq *request.Context, forced bool) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.RetryRevocation{
		Caller: rq.CommandCaller(), ID: queueName(rq, rq.Fields.Text("revocation")), Forced: forced,
	})
}
