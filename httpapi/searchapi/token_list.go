package searchapi

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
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
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The number of rows in a page.
const (
	defaultPageLimit = 100
	maxPageLimit     = 1000
)

var listFields = engine.Fields{
	"filter": engine.Text, "sort": engine.Text, "limit": engine.Integer, "after": engine.Text, "before": engine.Text,
}

func tokenRoutes() []request.Route {
	const one = "sys/grove/tokens/{accessor:[^/]+}"
	list := strict(request.Query(listFields.With(textFields, treeFields), listTokensOrTrees))
	read := func(fields engine.Fields, h request.Handler) request.Ops {
		return request.Ops{acl.Read: strict(request.Query(fields, h))}
	}
	return []request.Route{
		{Path: "sys/grove/tokens", Sudo: true, LargeList: true, ReadsByPost: true, Ops: request.Ops{acl.Read: list}},
		{Path: "sys/grove/tokens/", Sudo: true, LargeList: true, Ops: request.Ops{acl.List: list}},
		{Path: "sys/grove/tokens/revoke", Sudo: true, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(revokeFields, revokeByFilter, ShowRevocation).WithDryRun(filterScope),
		}},
		{Path: one, Sudo: true, LargeList: true, Ops: read(nil, readToken)},
		{Path: one + "/tree", Sudo: true, LargeList: true, Ops: read(engine.Fields{"limit": engine.Integer, "depth": engine.Integer}, readTree)},
		{Path: one + "/ancestors", Sudo: true, LargeList: true, Ops: read(nil, readAncestors)},
		{Path: one + "/lineage", Sudo: true, Ops: read(nil, readLineage)},
		{Path: one + "/leases", Sudo: true, Ops: read(engine.Fields{"limit": engine.Integer, "after": engine.Integer}, readTokenLeases)},
	}
}

// strict makes an operation refuse unknown parameters. If a misspelled "filter" were ignored, the
// request would select all tokens.
func strict(op request.Operation) request.Operation {
	run := op.Run
	op.Run = func(rq *request.Context) (*wire.Response, error) {
		if err := CheckParameters(rq, op.Fields); err != nil {
			return nil, err
		}
		return run(rq)
	}
	return op
}

// CheckParameters refuses unknown parameters, and those in the query of a request with a body.
func CheckParameters(rq *request.Context, allowed engine.Fields) error {
	query, err := url.ParseQuery(rq.Input.HTTP.URL.RawQuery)
	delete(query, "dry_run")
	switch method, unknown := rq.Input.HTTP.Method, rq.Outcome.IgnoredFields; {
	case err != nil:
		return apierror.BadRequest("the query is not URL-encoded: %v", err)
	case (method == http.MethodPost || method == http.MethodPut) && len(query) > 0:
		return apierror.BadRequest("only dry_run is allowed in the query: send the other parameters in the body")
	case len(unknown) > 0:
		return apierror.BadRequest("unknown parameter %.64q; allowed: %s", unknown[0], cmp.Or(strings.Join(slices.Sorted(maps.Keys(allowed)), ", "), "none"))
	}
	return nil
}

// tokenRow is the data of a lookup with the token's place in the forest.
type tokenRow struct {
	*wire.TokenData
	ID       struct{}       `json:"id,omitzero"` // hides the field of the lookup
	Parent   token.Accessor `json:"parent"`
	Children uint64         `json:"children"`
	// OwnExpireTime is the token's own deadline if an ancestor ends first. ExpireTime and TTL always
	// show the real end.
	OwnExpireTime    *time.Time `json:"own_expire_time,omitempty"`
	EndsWithAncestor bool       `json:"ends_with_ancestor,omitempty"`
	BudgetID         string     `json:"budget_id,omitempty"` // a lookup has its figures
	Owner            string     `json:"owner,omitempty"`     // only in lists
	TreeSize         uint64     `json:"tree_size,omitempty"` // only in lists of trees
}

func tokenRows(tokens []fsm.ListedToken, now token.Instant) []tokenRow {
	rows := make([]tokenRow, len(tokens))
	for i, t := range tokens {
		own := t.Record.Deadline
		t.Record.Deadline = cmp.Or(t.EarlierEnd, own)
		rows[i] = tokenRow{TokenData: wire.NewTokenData(&t.Record, "", now), Parent: t.Parent, Children: t.Children}
		if rows[i].EndsWithAncestor = t.EarlierEnd != 0; t.EarlierEnd != 0 && own != 0 {
			rows[i].OwnExpireTime = new(own.Time())
		}
		rows[i].Locks = t.Locks
		rows[i].BudgetID = t.Record.Budget.String()
		rows[i].Limits = wire.NewLimits(t.Record.Limits, false)
		if t.LastUsed != 0 {
			rows[i].LastUsed = t.LastUsed.Time()
		}
	}
	return rows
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
	return &wire.Response{MountType: "system", Data: map[string]any{
		"tokens": withOwners(rq, tokenRows(page.Tokens, rq.State.Now)), "keys": keys, "count": page.Count, "index": s.Index(),
		"previous": encodeCursor(order, previous), "next": encodeCursor(order, next),
	}}, nil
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

func decodeTokenQuery(rq *request.Context, order string) (q forest.Query, err error) {
	name, descending := strings.CutPrefix(order, "-")
	field, ok := sortFields[name]
	if !ok {
		return q, apierror.BadRequest("sort %.64q: want created, expires, last_used, display_name, path or accessor; a leading - reverses the order", order)
	}
	q.Sort, q.Descending, q.Single = field, descending, rq.Fields.Boolean("single")
	if q.Filter, err = rq.Filter(); err != nil {
		return q, err
	}
	if q.Limit, err = PageLimit(rq, 0); err != nil {
		return q, err
	}
	after, before := rq.Fields.Text("after"), rq.Fields.Text("before")
	if before == "" {
		q.After, err = decodeCursor(order, after)
		return q, err
	}
	q.Descending = !descending
	if q.After, err = decodeCursor(order, before); err != nil || after != "" {
		return q, apierror.BadRequest("before: want the value of previous from a page with sort=%s, and no after", order)
	}
	return q, nil
}

// PageLimit returns the field "limit", or its default.
func PageLimit(rq *request.Context, least int64) (int, error) {
	switch limit := rq.Fields.Integer("limit"); {
	case !rq.Fields.Has("limit"):
		return defaultPageLimit, nil
	case limit < least || limit > maxPageLimit:
		return 0, apierror.BadRequest("limit %d: want %d to %d; pass next as after for more", limit, least, maxPageLimit)
	default:
		return int(limit), nil
	}
}

// cursorFormat holds the sort order and a forest.Position.
const cursorFormat = "%s %d %q %d"

func encodeCursor(order string, at *forest.Position) string {
	if at == nil {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, cursorFormat, order, at.Number, at.Text, at.Seq))
}

func decodeCursor(order, cursor string) (*forest.Position, error) {
	if cursor == "" {
		return nil, nil
	}
	var at forest.Position
	var sorted string
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	if err == nil {
		_, err = fmt.Sscanf(string(text), cursorFormat, &sorted, &at.Number, &at.Text, &at.Seq)
	}
	if err != nil || sorted != order {
		return nil, apierror.BadRequest("after: want the value of next from a page with sort=%s", order)
	}
	return &at, nil
}

func readTree(rq *request.Context) (*wire.Response, error) {
	rs, err := sysapi.ReadTokenTrees(rq)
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
	limit, err := PageLimit(rq, 1)
	if err != nil {
		return nil, err
	}
	owner, err := rq.FindAccessor()
	if err != nil {
		return nil, errUnknownAccessor
	}
	after, now, next := uint64(max(0, rq.Fields.Integer("after"))), rq.State.Now, ""
	var leases []lease.Lease
	rq.Node.Store.View(func(m *fsm.Machine) { leases = m.Leases().OwnedBy(owner.Hash, after, limit+1, now) })
	if len(leases) > limit {
		leases, next = leases[:limit], strconv.FormatUint(leases[limit-1].Seq, 10)
	}
	rows := make([]leaseRow, len(leases))
	for i, l := range leases {
		rows[i] = leaseRow{ID: l.ID, IssueTime: l.Issued.Time(), ExpireTime: l.Expires.Time(), Renewable: l.Renewable, TTL: wire.RemainingSeconds(l.Expires, now)}
		if l.Renewed != 0 {
			rows[i].LastRenewal = new(l.Renewed.Time())
		}
	}
	return &wire.Response{Data: map[string]any{"leases": rows, "next": next}, MountType: "system"}, nil
}
