package searchapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/internal/tokenrow"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxLineage is the number of tokens in a lineage. Their lookups hold the replica's read lock.
const maxLineage = 10

// lineageRow is a tokenrow.Row without the number of children, which needs a scan.
type lineageRow struct {
	tokenrow.Row
	Children struct{} `json:"children,omitzero"`
}

// readLineage returns a token and its nearest ancestors. It uses the indexes, so its cost does not
// grow with the number of tokens.
func readLineage(rq *request.Context) (*wire.Response, error) {
	var tokens []fsm.ListedToken
	rq.Scope().View(func(v fsm.ScopeView) {
		tokens = lookupLineage(v, token.Accessor(rq.Fields.Text("accessor")), rq.State.Now)
	})
	if len(tokens) == 0 {
		return nil, errUnknownAccessor
	}
	var rows []lineageRow
	for _, row := range tokenrow.ListWithOwners(rq, tokens) {
		rows = append(rows, lineageRow{Row: row})
	}
	rows[0].Limits = rq.Node.ShownLimits(&tokens[0].Record)
	rq.KeyResolver().ShowRotation(rows[0].TokenData, rq.State.Rotations.Of(tokens[0].Record.Hash))
	return wire.System(map[string]any{"tokens": rows}), nil
}

func lookupLineage(v fsm.ScopeView, a token.Accessor, now token.Instant) (tokens []fsm.ListedToken) {
	rec, alive := v.LookupBelow(fsm.Target{Accessor: a}, now)
	for alive && len(tokens) < maxLineage {
		status := v.Tokens().Status(rec.Hash, now)
		t := fsm.ListedToken{Record: rec, LastUsed: status.LastUsed, Locks: fsm.LockNames(status.Locks)}
		if end := v.Tokens().EarliestDeadline(rec.Hash); end != rec.Deadline {
			t.EarlierEnd = end
		}
		if rec, alive = v.LookupBelow(fsm.Target{Token: rec.Parent}, now); alive {
			t.Parent = rec.Accessor
		}
		tokens = append(tokens, t)
	}
	return tokens
}

var errUnknownAccessor = fsm.Errorf(fsm.NotFound, "no live token has this accessor")

// scanLineage returns the token that the path names, and at most limit of its ancestors.
func scanLineage(rq *request.Context, limit int) ([]tokenrow.Row, error) {
	s, err := rq.Selection().Search()
	if err != nil {
		return nil, err
	}
	tokens := s.Lineage(token.Accessor(rq.Fields.Text("accessor")), limit)
	if len(tokens) == 0 {
		return nil, errUnknownAccessor
	}
	return tokenrow.ListWithOwners(rq, tokens), nil
}

func readToken(rq *request.Context) (*wire.Response, error) {
	rows, err := scanLineage(rq, 0)
	if err != nil {
		return nil, err
	}
	return wire.System(rows[0]), nil
}

func readAncestors(rq *request.Context) (*wire.Response, error) {
	rows, err := scanLineage(rq, paging.Standard.Max)
	if err != nil {
		return nil, err
	}
	if last := rows[len(rows)-1]; last.Parent != "" {
		rq.Warn("the list is incomplete: it continues with the ancestors of %s", last.Accessor)
	}
	return wire.System(map[string]any{"tokens": rows[1:]}), nil
}
