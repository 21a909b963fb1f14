package sysapi

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	leaseField        = engine.Fields{"lease_id": engine.Text}
	renewLeaseFields  = engine.Fields{"lease_id": engine.Text, "url_lease_id": engine.Text, "increment": engine.Seconds}
	revokeLeaseFields = engine.Fields{"lease_id": engine.Text, "url_lease_id": engine.Text, "sync": engine.Boolean}
	syncField         = engine.Fields{"sync": engine.Boolean}
)

// leaseID takes the lease from the body or from the path. Policies judge the path, so the body cannot replace it.
func leaseID(rq *request.Context) (string, error) {
	inPath := rq.PathVariable("url_lease_id")
	id := cmp.Or(rq.Fields.Text("lease_id"), rq.Fields.Text("url_lease_id"))
	switch {
	case id == "":
		return "", apierror.BadRequest("lease_id must be specified")
	case inPath != "" && id != inPath:
		return "", apierror.BadRequest("lease_id names another lease than the path, and nothing was done: " +
			"name the lease in only one of them")
	}
	return id, nil
}

// findLeaseToken finds the token whose lease is id.
func findLeaseToken(rq *request.Context, id string) (token.Record, bool) {
	path, h, ok := fsm.ParseLeaseID(id)
	if !ok {
		return token.Record{}, false
	}
	rec, ok := rq.Tokens().Find(fsm.Target{Token: h})
	return rec, ok && rec.Path == rq.Key(path) && rec.Deadline != 0
}

// findLease looks up a lease of a secrets engine.
func findLease(rq *request.Context, id string) (l lease.Lease, ok bool) {
	rq.Scope().View(func(v fsm.ScopeView) { l, ok = v.Leases().Get(id, rq.State.Now) })
	return l, ok
}

func lookupLease(rq *request.Context, id string) (*wire.Response, error) {
	l, ok := findLease(rq, id)
	if !ok {
		rec, known := findLeaseToken(rq, id)
		l.Lifetime = lease.Lifetime{
			Issued: rec.Created, Expires: rec.Deadline, Renewed: rec.Renewed, Renewable: rec.Renewable,
		}
		ok = known
	}
	if !ok {
		return nil, apierror.BadRequest("invalid lease")
	}
	data := map[string]any{
		"id": id, "issue_time": rq.Clock().Time(l.Issued), "expire_time": rq.Clock().Time(l.Expires), "last_renewal": nil,
		"renewable": l.Renewable, "ttl": wire.RemainingSeconds(l.Expires, rq.State.Now),
	}
	if l.Renewed != 0 {
		data["last_renewal"] = rq.Clock().Time(l.Renewed)
	}
	return wire.System(data), nil
}

func listLeases(rq *request.Context) (*wire.Response, error) {
	prefix := rq.Fields.Text("prefix")
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	f, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	return wire.List(f.Leases(prefix, rq.State.Now), "system")
}

// renewLease renews a lease of a secrets engine. Like Vault, it refuses the leases of tokens:
// otherwise the right to renew leases could keep any token alive.
func renewLease(rq *request.Context, id string) (*wire.Response, error) {
	if l, ok := findLease(rq, id); ok {
		return renewEngineLease(rq, &l)
	}
	rec, ok := findLeaseToken(rq, id)
	switch {
	case !ok:
		return nil, apierror.BadRequest("lease not found")
	case !rec.Renewable:
		return nil, apierror.BadRequest("lease is not renewable")
	}
	return nil, apierror.BadRequest("tokens cannot be renewed through this endpoint")
}

func renewEngineLease(rq *request.Context, l *lease.Lease) (*wire.Response, error) {
	if !l.Renewable {
		return nil, apierror.BadRequest("lease is not renewable")
	}
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // the engine extends the credentials before Apply checks the caller
	}
	if err := rq.Wrapper().CheckAfterEffect(); err != nil {
		return nil, err
	}
	c, data, err := enginecall.LeaseRenewal(rq, l)
	if err != nil {
		return nil, err
	}
	// The TTL counts from the start of the request, as in the expiry. Clients take a TTL below
	// their increment for the end of the lease, so a short time spent meanwhile is not subtracted.
	ttl := max(0, c.Expires.Sub(rq.State.Now))
	rs, err := showRenewedLease(rq, ttl)
	if err != nil {
		return nil, err
	}
	rs.Lease.Renewable = !c.Last
	if len(data) > 0 {
		rs.Data = data
	}
	if k := rq.Idempotency; k != nil {
		k.Memo.TTL = ttl
		if len(data) > 0 || c.Last { // replayLeaseRenewal knows neither
			if rs, err = rq.Responder().Prerender(rs); err != nil {
				return nil, err
			}
			k.Memo.RefuseIfLarge()
		}
	}
	if _, err := rq.Propose(c); err != nil {
		return nil, err
	}
	return rs, nil
}

// replayLeaseRenewal repeats the answer of a renewal. The memos of earlier releases have no TTL.
func replayLeaseRenewal(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	return showRenewedLease(rq, cmp.Or(rq.Idempotency.Memo.TTL, r.Granted))
}

func showRenewedLease(rq *request.Context, ttl time.Duration) (*wire.Response, error) {
	id, err := leaseID(rq)
	if err != nil {
		return nil, err
	}
	return &wire.Response{Lease: wire.Lease{ID: id, Renewable: true, TTL: ttl}, MountType: "system"}, nil
}

// countLeases counts the live or the irrevocable leases of secrets engines, by mount.
func countLeases(rq *request.Context) (*wire.Response, error) {
	counts := map[string]int{}
	switch kind := strings.ToLower(rq.Fields.Text("type")); kind {
	case "":
		counts = countLiveLeases(rq)
	case "irrevocable":
		for _, r := range parkedRevocations(rq, math.MaxInt) {
			counts[rq.Names().Show(r.Mount.Path)]++
		}
	default:
		return nil, apierror.BadRequest("type %q is unknown: irrevocable is allowed, or none for all live leases", kind)
	}
	total := 0
	for _, n := range counts {
		total += n
	}
	return wire.LegacySystem(map[string]any{"lease_count": total, "counts": counts}), nil
}

// countLiveLeases counts by the path of the mount.
func countLiveLeases(rq *request.Context) map[string]int {
	byUUID, byPath := map[string]int{}, map[string]int{}
	scanLeases(rq, rq.Scope(), "", "", func(_ fsm.ScopeView, l *lease.Lease, ended bool) bool {
		if l.State == lease.Active && !ended {
			byUUID[l.Mount]++
		}
		return true
	})
	for _, mt := range rq.Scope().Mounts() {
		if n := byUUID[mt.UUID]; n > 0 {
			byPath[mt.Path] = n
		}
	}
	return byPath
}

// maxIrrevocable is Vault's default limit for the list of irrevocable leases.
const maxIrrevocable = 10_000

// listIrrevocable lists the leases whose revocation is parked.
func listIrrevocable(rq *request.Context) (*wire.Response, error) {
	limit := maxIrrevocable
	if s := strings.ToLower(rq.Fields.Text("limit")); s == "none" {
		limit = math.MaxInt
	} else if s != "" {
		var err error
		if limit, err = strconv.Atoi(s); err != nil || limit < 1 {
			return nil, apierror.BadRequest("limit must be 'none' or a positive integer")
		}
	}
	parked := parkedRevocations(rq, min(limit, math.MaxInt-1)+1)
	if len(parked) > limit {
		parked = parked[:limit]
		rq.Warn("there are more than %d irrevocable leases: list all with limit=none", limit)
	}
	leases := []any{}
	for _, r := range parked {
		leases = append(leases, map[string]any{
			"lease_id": namespace.NameOf(r.ID), "mount_id": r.Mount.Accessor, "error": r.Revocation.Error,
		})
	}
	return wire.LegacySystem(map[string]any{"lease_count": len(leases), "leases": leases}), nil
}
