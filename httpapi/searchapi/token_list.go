package searchapi

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var listFields = engine.Fields{
	"filter": engine.Text, "sort": engine.Text, "limit": engine.Integer, "after": engine.Text, "before": engine.Text,
}

func tokenRoutes() []request.Route {
	const one = "sys/grove/tokens/{accessor:[^/]+}"
	list := request.Query(listFields.With(textFields, treeFields), listTokensOrTrees).Strict()
	read := func(fields engine.Fields, h request.Handler) request.Ops {
		return request.Ops{acl.Read: request.Query(fields, h).Strict()}
	}
	return []request.Route{
		{Path: "sys/grove/forest", Entrance: request.BySudo, Workload: request.LargeList, Ops: request.Ops{
			acl.Read: request.Query(forestFields, readForest),
		}},
		{
			Path: "sys/grove/tokens", Entrance: request.BySudo, Workload: request.LargeList,
			Ops: request.Ops{acl.Read: list.AlsoByPost()},
		},
		{
			Path: "sys/grove/tokens/", Entrance: request.BySudo, Workload: request.LargeList,
			Ops: request.Ops{acl.List: list},
		},
		{Path: "sys/grove/tokens/revoke", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(revokeFields, revokeByFilter, revocation.Replay).
				WithDryRun(filterTargets).Needs(revokeFeature),
		}},
		{Path: one, Entrance: request.BySudo, Workload: request.LargeList, Ops: read(nil, readToken)},
		{
			Path: one + "/tree", Entrance: request.BySudo, Workload: request.LargeList,
			Ops: read(engine.Fields{"limit": engine.Integer, "depth": engine.Integer}, readTree),
		},
		{
			Path: one + "/ancestors", Entrance: request.BySudo, Workload: request.LargeList,
			Ops: read(nil, readAncestors),
		},
		{Path: one + "/lineage", Entrance: request.BySudo, Ops: read(nil, readLineage)},
		{
			Path: one + "/leases", Entrance: request.BySudo,
			Ops: read(engine.Fields{"limit": engine.Integer, "after": engine.Text}, readTokenLeases),
		},
	}
}

func listTokens(rq *request.Context) (*wire.Response, error) {
	order := cmp.Or(rq.Fields.Text("sort"), "created")
	q, err := decodeTokenQuery(rq, order)
	if err != nil {
		return nil, err
	}
	s, err := startSearch(rq, &q)
	if err != nil {
		return nil, err
	}
	page, err := s.List(q)
	if err != nil {
		return nil, err
	}
	previous, next := oppositeCursor(q), page.Next
	if rq.Fields.Text("before") != "" {
		previous, next = next, previous
		slices.Reverse(page.Tokens)
	}
	keys := make([]token.Accessor, len(page.Tokens))
	for i := range keys {
		keys[i] = page.Tokens[i].Record.Accessor
	}
	data := map[string]any{
		"tokens": listRows(rq, page.Tokens), "keys": keys, "count": page.Count, "index": rq.Names().ShownIndex(s.Index()),
	}
	if data["previous"], err = encodeCursor(rq, order, previous); err == nil {
		data["next"], err = encodeCursor(rq, order, next)
	}
	return wire.System(data), err
}

// oppositeCursor returns the cursor for paging in the opposite direction. That page must include
// the token at q.After. Cursors are exclusive, so the result is one step beyond q.After.
func oppositeCursor(q forest.Query) *forest.Position {
	if q.After == nil {
		return nil
	}
	at := *q.After
	if q.Descending {
		at.Seq--
	} else {
		at.Seq++
	}
	return &at
}

var sortFields = map[string]filter.Field{
	"created": filter.Created, "creation_time": filter.Created, "issue_time": filter.Created,
	"expires": filter.Expires, "expire_time": filter.Expires, "ttl": filter.Expires,
	"last_used": filter.LastUsed, "display_name": filter.DisplayName, "path": filter.Path, "accessor": filter.Accessor,
}

func decodeOrder(order string) (field filter.Field, descending bool, err error) {
	name, descending := strings.CutPrefix(order, "-")
	if field, ok := sortFields[name]; ok {
		return field, descending, nil
	}
	var names []string
	for _, info := range countFields {
		if info.Name == name {
			return info.Field(), descending, nil
		}
		names = append(names, info.Name)
	}
	return 0, false, apierror.BadRequest("sort %.64q: want created, expires, last_used, display_name, path, accessor "+
		"or a count (%s); a leading - reverses the order", order, strings.Join(names, ", "))
}

func decodeTokenQuery(rq *request.Context, order string) (q forest.Query, err error) {
	if q.Sort, q.Descending, err = decodeOrder(order); err != nil {
		return q, err
	}
	q.Single = rq.Fields.Boolean("single")
	if q.Filter, err = rq.Selection().ListFilter(); err != nil {
		return q, err
	}
	if q.Limit, err = paging.Standard.Read(rq.Fields); err != nil {
		return q, err
	}
	after, before := rq.Fields.Text("after"), rq.Fields.Text("before")
	if before == "" {
		q.After, err = decodeCursor(rq, order, after)
		return q, err
	}
	q.Descending = !q.Descending
	if q.After, err = decodeCursor(rq, order, before); err != nil || after != "" {
		return q, apierror.BadRequest("before: want the value of previous from a page with sort=%s, and no after",
			order)
	}
	return q, nil
}

func readTree(rq *request.Context) (*wire.Response, error) {
	rs, err := readForest(rq)
	if err == apierror.ErrInvalidAccessor {
		return nil, errUnknownAccessor
	}
	return rs, err
}

// leaseRow has the fields of a lease lookup.
type leaseRow struct {
	ID          string     `json:"id"`
	IssueTime   time.Time  `json:"issue_time"`
	ExpireTime  time.Time  `json:"expire_time"`
	LastRenewal *time.Time `json:"last_renewal"`
	Renewable   bool       `json:"renewable"`
	TTL         int64      `json:"ttl"`
}

func readTokenLeases(rq *request.Context) (*wire.Response, error) {
	bounds := paging.Standard
	bounds.Min = 1 // the list has no count
	limit, err := bounds.Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	after, err := decodeLeaseCursor(rq, rq.Fields.Text("after"))
	if err != nil {
		return nil, err
	}
	owner, found := rq.Tokens().FindListed()
	if !found {
		return nil, errUnknownAccessor
	}
	now, next := rq.State.Now, ""
	var leases []lease.Lease
	rq.Scope().View(func(v fsm.ScopeView) { leases = v.Leases().OwnedBy(owner.Hash, after, limit+1, now) })
	if len(leases) > limit {
		leases = leases[:limit]
		if next, err = encodeLeaseCursor(rq, leases[limit-1].Seq); err != nil {
			return nil, err
		}
	}
	rows := make([]leaseRow, len(leases))
	for i, l := range leases {
		rows[i] = leaseRow{
			ID: rq.Names().Show(l.ID), IssueTime: rq.Clock().Time(l.Issued), ExpireTime: rq.Clock().Time(l.Expires),
			Renewable: l.Renewable,
			TTL:       wire.RemainingSeconds(l.Expires, now),
		}
		rows[i].LastRenewal = wire.TimeOrNull(rq.Clock().Calendar(), l.Renewed)
	}
	return wire.System(map[string]any{"leases": rows, "next": next}), nil
}
