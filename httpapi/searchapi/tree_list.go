package searchapi

import (
	"cmp"
	"math"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// treeFields are the parameters of a list of trees.
var treeFields = engine.Fields{
	"trees": engine.Boolean, "group_by": engine.Text, "offset": engine.Integer, "depth": engine.Integer,
}

// treeSummary describes the trees on all pages.
type treeSummary struct {
	Count   uint64       `json:"count"`
	Tokens  uint64       `json:"tokens"`
	Singles int          `json:"singles"`
	Groups  []tokenGroup `json:"groups"`
}

// tokenGroup counts the single tokens of one path or owner.
type tokenGroup struct {
	Name     string `json:"name"`
	EntityID string `json:"entity_id,omitempty"`
	Label    string `json:"label,omitempty"` // of an owner
	Tokens   uint64 `json:"tokens"`
}

// listTokensOrTrees refuses the parameters of the other kind of list, which would have no effect.
func listTokensOrTrees(rq *request.Context) (*wire.Response, error) {
	if err := checkForURL(rq); err != nil {
		return nil, err
	}
	switch trees := rq.Fields.Boolean("trees"); {
	case trees && slices.ContainsFunc([]string{"sort", "after", "before"}, rq.Fields.Has):
		return nil, apierror.BadRequest("trees are sorted by size: use offset instead of sort, after and before")
	case trees:
		return listTrees(rq)
	case slices.ContainsFunc([]string{"group_by", "offset", "depth"}, rq.Fields.Has):
		return nil, apierror.BadRequest("group_by, offset and depth need trees=true")
	}
	return listTokens(rq)
}

func listTrees(rq *request.Context) (*wire.Response, error) {
	q, groupBy, err := decodeOutlineQuery(rq)
	if err != nil {
		return nil, err
	}
	s, err := startSearch(rq, &q.Query)
	if err != nil {
		return nil, err
	}
	o, err := s.Outline(q, groupBy)
	if err != nil {
		return nil, err
	}
	rows, keys := listRows(rq, o.Branches), make([]token.Accessor, len(o.Branches))
	for i := range rows {
		rows[i].TreeSize, keys[i] = o.Sizes[i], rows[i].Accessor
	}
	return wire.System(map[string]any{
		"tokens": rows, "keys": keys, "count": o.Matches, "index": rq.Names().ShownIndex(s.Index()),
		"previous": "", "next": "", "trees": summarizeTrees(rq, &o, groupBy),
	}), nil
}

func decodeOutlineQuery(rq *request.Context) (q forest.OutlineQuery, groupBy filter.Field, err error) {
	if q.Query, err = decodeTokenQuery(rq, "created"); err != nil {
		return q, 0, err
	}
	offset := rq.Fields.Integer("offset")
	depth := rq.Fields.Integer("depth")
	group := cmp.Or(rq.Fields.Text("group_by"), "path")
	switch {
	case offset < 0 || offset > math.MaxInt32/4:
		err = apierror.BadRequest("offset %d: want the number of larger trees to skip", offset)
	case depth < 0 || depth > forest.MaxOutlineDepth:
		err = apierror.BadRequest("depth %d: want 0 to %d levels below the tops", depth, forest.MaxOutlineDepth)
	case group != "path" && group != "owner":
		err = apierror.BadRequest("group_by %.64q: want path or owner", group)
	}
	if q.Offset, q.Depth = int(offset), int(depth); group == "owner" {
		return q, filter.Owner, err
	}
	return q, filter.Path, err
}

func summarizeTrees(rq *request.Context, o *fsm.Outline, groupBy filter.Field) treeSummary {
	summary := treeSummary{Count: o.Trees, Tokens: o.Tokens, Singles: o.Singles, Groups: []tokenGroup{}}
	for _, g := range o.Groups {
		group := tokenGroup{Name: rq.Names().Show(g.Name), Tokens: g.Tokens}
		if groupBy == filter.Owner {
			group.Name, group.EntityID = ownerName(rq, g.Name), g.Name
			group.Label = rq.Scope().EntityLabel(g.Name)
		}
		summary.Groups = append(summary.Groups, group)
	}
	return summary
}
