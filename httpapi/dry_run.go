package httpapi

import (
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// dryRunNames are the accepted spellings of dry_run. Ignoring a near miss would revoke tokens.
var dryRunNames = []string{"dry_run", "dry-run", "dryrun", "dryRun"}

// destructivePaths matches the updates that destroy something and have no dry run. Like deletions,
// they refuse dry_run. For other operations it is user data or an unknown field.
var destructivePaths = lazyregexp.New(
	`^sys/(remount$|rotate|step-down$|grove/|storage/|wrapping/(un|re)wrap$)|^auth/.*/destroy$`)

// routeDryRun replaces the route of a dry run by one that only reads, so that the handler that
// revokes is out of reach.
func (p *pipeline) routeDryRun() error {
	rq := p.rq
	if rq.Op != acl.Update && rq.Op != acl.Delete || !mentionsDryRun(rq) {
		return nil
	}
	var op request.Operation
	if p.route != nil {
		op = p.route.Ops[rq.Op]
	}
	_, declared := op.Fields["dry_run"]
	if !declared && rq.Op != acl.Delete && !destructivePaths.MatchString(rq.Path) {
		return nil
	}
	dryRun, err := takeDryRun(rq)
	switch {
	case err != nil || !dryRun:
		return err
	case !declared:
		return apierror.BadRequest("this operation has no dry run, and nothing was done; dry_run applies to locks, " +
			"to restores, to sys/grove/kv/ and to the revocation of tokens and leases")
	case rq.Input.Data == nil:
		rq.Input.Data = map[string]any{}
	}
	rq.Input.Data["dry_run"] = true // for policies, audit devices and the idempotency digest
	if op.DryRun != nil {
		readOnly := *p.route
		readOnly.Ops = request.Ops{rq.Op: request.Query(op.Fields, p.router.dryRunHandler(op))}
		p.route = &readOnly
	}
	return nil
}

// mentionsDryRun is a check without allocations that excludes almost all requests.
func mentionsDryRun(rq *request.Context) bool {
	return strings.Contains(rq.Input.HTTP.URL.RawQuery, "dry") ||
		slices.ContainsFunc(dryRunNames, func(name string) bool {
			_, ok := rq.Input.Data[name]
			return ok
		})
}

// takeDryRun removes dry_run from the data, and reports whether it is true there or in the query.
// An empty value, as in "?dry_run", is true.
func takeDryRun(rq *request.Context) (dryRun bool, err error) {
	query, err := url.ParseQuery(rq.Input.HTTP.URL.RawQuery)
	if err != nil {
		return false, apierror.BadRequest("the query is not URL-encoded: %v", err)
	}
	var values []any
	for _, name := range dryRunNames {
		values = append(values, rq.Input.Data[name])
		delete(rq.Input.Data, name)
		for _, v := range query[name] {
			values = append(values, v)
		}
	}
	for _, v := range values {
		on, err := field.ToBool(v)
		if err != nil {
			return false, apierror.BadRequest("dry_run must be true or false; nothing was done")
		}
		dryRun = dryRun || on || v == ""
	}
	return dryRun, nil
}

// dryRunHandler returns the dry run of op. A dry run scans all tokens, and any token
// may ask for one at revoke-self. Callers with sudo have separate slots, so other callers cannot
// starve them.
func (ro *router) dryRunHandler(op request.Operation) request.Handler {
	return func(rq *request.Context) (*wire.Response, error) {
		scope, err := op.DryRun(rq)
		if err != nil {
			return nil, err
		}
		release, err := rq.Pacer().AcquireSlot(ro.limits.dryRunSlots)
		if err != nil {
			return nil, err
		}
		defer release()
		return revocation.DryRun(rq, scope)
	}
}
