package searchapi

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/internal/tokenrow"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxCursorText is the length of the prefix by which a holder's list sorts texts.
const maxCursorText = 256

// readOwnMatches returns the caller's tokens that match the field "filter", within the tree that
// another field names.
func readOwnMatches(rq *request.Context, treeField string) (*ownSet, []*ownToken, error) {
	f, err := parseOwnFilter(rq, filter.Current.ParseForList)
	if err != nil {
		return nil, nil, err
	}
	below := token.Accessor(rq.Fields.Text(treeField))
	s := loadOwnSet(rq, below)
	if below != "" && len(s.tokens) == 0 {
		return nil, nil, errUnknownAccessor
	}
	s.warnIfIncomplete()
	matches, err := s.matching(f)
	return s, matches, err
}

func listOwnTokens(rq *request.Context) (*wire.Response, error) {
	order := cmp.Or(rq.Fields.Text("sort"), "created")
	q, err := decodeOwnQuery(rq, order)
	if err != nil {
		return nil, err
	}
	s, matches, err := readOwnMatches(rq, "below")
	if err != nil {
		return nil, err
	}
	if matches, err = withText(rq, matches); err != nil {
		return nil, err
	}
	page, last := ownPage(rq, matches, q)
	next, err := encodeCursor(rq, order, last)
	return wire.System(map[string]any{
		"tokens": s.rows(page), "keys": accessorsOf(page), "count": len(matches),
		"complete": s.complete, "next": next,
	}), err
}

func decodeOwnQuery(rq *request.Context, order string) (q forest.Query, err error) {
	if q.Sort, q.Descending, err = decodeOrder(order); err != nil {
		return q, err
	}
	if q.Limit, err = paging.Standard.Read(rq.Fields); err != nil {
		return q, err
	}
	q.After, err = decodeCursor(rq, order, rq.Fields.Text("after"))
	return q, err
}

// ownPage sorts the matches, and returns one page and the cursor of the next one.
func ownPage(rq *request.Context, matches []*ownToken, q forest.Query) ([]*ownToken, *forest.Position) {
	page := paging.Collector[forest.Position, *ownToken]{Limit: q.Limit, After: q.After, Compare: q.Compare}
	for _, t := range matches {
		page.Add(t.position(rq, q.Sort), t)
	}
	return page.Values()
}

func (t *ownToken) position(rq *request.Context, sort filter.Field) forest.Position {
	at := forest.Position{Seq: t.Seq}
	switch sort {
	case filter.Expires:
		at.Number = filter.Expiry(t.End)
	case filter.LastUsed:
		at.Number = int64(t.LastUsed)
	case filter.Accessor:
		at.Text = string(t.record.Accessor)
	case filter.DisplayName:
		at.Text = t.record.DisplayName
	case filter.Path:
		at.Text = t.record.Path
	case filter.Created:
		at.Number = int64(t.record.Created)
	default:
		at.Number = filter.CountOrder(sort, countOf(rq, &t.record, sort))
	}
	at.Text = at.Text[:min(len(at.Text), maxCursorText)]
	return at
}

func accessorsOf(tokens []*ownToken) []token.Accessor {
	accessors := make([]token.Accessor, len(tokens))
	for i, t := range tokens {
		accessors[i] = t.record.Accessor
	}
	return accessors
}

func readOwnToken(rq *request.Context) (*wire.Response, error) {
	s := loadOwnSet(rq, token.Accessor(rq.Fields.Text("accessor")))
	if len(s.tokens) == 0 {
		return nil, errUnknownAccessor
	}
	top, row := s.tokens[0], s.rows(s.tokens[:1])[0]
	if parent, own := rq.Tokens().FindOwn(top.Token.Parent()); own {
		row.Parent = parent.Accessor
	}
	status := s.statusOf(top)
	if status.Entity != identity.Active {
		rq.Warn("%s", status.Explain())
	}
	for _, l := range status.Locks {
		rq.Warn("%s", l.Explain())
	}
	row.Limits = rq.Node.ShownLimits(&top.record)
	rq.KeyResolver().ShowRotation(row.TokenData, rq.State.Rotations.Of(top.Hash))
	return wire.System(row), nil
}

func readOwnForest(rq *request.Context) (*wire.Response, error) {
	limit, err := branchLimit.Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	s, matches, err := readOwnMatches(rq, "accessor")
	if err != nil {
		return nil, err
	}
	tops, all := s.treesOf(matches)
	slices.SortStableFunc(all, func(a, b *ownToken) int { return b.size - a.size })
	branches, listed := []wire.Subtree{}, map[*ownToken]token.Accessor{}
	for _, t := range all[:min(len(all), limit)] {
		rec := t.record
		rec.Deadline, listed[t] = t.End, rec.Accessor
		d := wire.NewTokenData(rq.Clock().Calendar(), &rec, "", rq.State.Now)
		branches = append(branches, wire.Subtree{
			Accessor: d.Accessor, Children: t.children, CreationTime: d.CreationTime, DisplayName: d.DisplayName,
			ExpireTime: d.ExpireTime, Parent: listed[t.parent], Path: d.Path, Policies: d.Policies,
			Tokens: uint64(t.size), FullName: d.FullName, Label: d.Label(tokenrow.OwnerLabel(rq, &rec)),
		})
	}
	return wire.System(map[string]any{
		"tokens": len(all), "trees": len(tops), "branches": branches, "complete": s.complete,
		"filter": rq.Fields.Text("filter"),
	}), nil
}
