// Package reviewapi tells who can reach a path, or who has a policy.
//
// Contract: the package stores nothing, and evaluates no rule itself. It gives each holder the token
// that a login would issue, and asks the ACL of real requests. An answer has only holders of the
// request's namespace and below, and the patterns of the policies that the caller may read.
package reviewapi

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The bounds of a page. The time matters only if many holders have large policies of their own.
const (
	maxPageRows  = 10_000
	maxPageSteps = 50_000
	maxPageTime  = 2 * time.Second
)

var (
	fields = engine.Fields{
		"path": engine.Text, "capability": engine.Text, "policy": engine.Text, "kind": engine.Strings,
		"limit": engine.Integer, "after": engine.Text, "counts": engine.Boolean,
	}
	// Each page of tokens begins with a scan, so small pages would multiply the work of a review.
	rowLimit = paging.Limit{Default: maxPageRows, Min: 1, Max: maxPageRows, Refuse: paging.Standard.Refuse}
)

// Routes returns the routes of this package. table returns all routes in matching order, and is not called
// before the first request.
func Routes(table func() []request.Route) []request.Route {
	routes := mountview.NewTable(table)
	list := func(rq *request.Context) (*wire.Response, error) {
		if rq.Fields.Boolean("counts") {
			return countHolders(rq)
		}
		return listHolders(rq, routes)
	}
	return []request.Route{{
		Path: wire.AccessHoldersPath, Entrance: request.BySudo, Workload: request.LargeList,
		Ops: request.Ops{acl.Read: request.Query(fields, list).Strict()},
	}}
}

func listHolders(rq *request.Context, routes *mountview.Table) (*wire.Response, error) {
	limit, err := rowLimit.Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	q, err := readQuestion(rq, routes)
	if err != nil {
		return nil, err
	}
	start := currentMoment(rq)
	walk, err := holderwalk.New(rq, q.namespace)
	if err != nil {
		return nil, err
	}
	c, err := openCursor(rq, q, walk, start)
	if err != nil {
		return nil, err
	}
	page := &wire.AccessHolders{
		Path: q.shownPath, Policy: q.policy, Capability: q.capability, Unseen: q.unseen, Warnings: wire.OrEmpty(q.warnings),
		Index: rq.Names().ShownIndex(start.Index), Time: rq.Clock().Time(rq.State.Now), Holders: []wire.AccessHolder{},
	}
	r, deadline := newReview(rq, q, walk.Scopes), time.Now().Add(maxPageTime)
	next := walk.Page(q.kinds, c.after, maxPageSteps, func(h *holderwalk.Holder) bool {
		page.Holders = r.appendRows(page.Holders, h)
		return r.pace() && len(page.Holders) < limit && time.Now().Before(deadline)
	})
	if r.err != nil {
		return nil, r.err
	}
	if err := c.noteChanges(rq, q); err != nil {
		return nil, err
	}
	page.Changed = c.Changed
	if next != nil {
		page.Next, err = c.seal(rq, next)
	}
	return wire.System(page), err
}
