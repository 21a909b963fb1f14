package searchapi

import (
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/internal/tokenrow"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var forestFields = engine.Fields{
	"accessor": engine.Text, "path": engine.Text, "filter": engine.Text, "limit": engine.Integer,
	"depth": engine.Integer,
}

var branchLimit = paging.Limit{Default: 50, Max: fsm.MaxBranches, Refuse: func(sent int64, l paging.Limit) error {
	return apierror.BadRequest("limit %d: 0 to %d branches can be shown", sent, l.Max)
}}

// readForest reports the sizes and largest branches of token trees: all trees, the tree of one
// token, or those that revoking a path or a filter would remove.
func readForest(rq *request.Context) (*wire.Response, error) {
	limit, err := branchLimit.Read(rq.Fields)
	path := strings.TrimRight(rq.Fields.Text("path"), "/")
	switch {
	case err != nil:
		return nil, err
	case path != "" && rq.Fields.Text("accessor") != "":
		return nil, apierror.BadRequest("accessor and path are mutually exclusive: " +
			"give the accessor of a tree's top token, or the path that issued the tokens")
	case rq.Fields.Text("filter") != "" && path+rq.Fields.Text("accessor") != "":
		return nil, apierror.BadRequest("filter cannot be combined with accessor or path: " +
			"make them conditions of the filter")
	}
	s, err := tokenTreeStats(rq, path, limit)
	if err != nil {
		return nil, err
	}
	accessors := map[token.Hash]token.Accessor{}
	branches := make([]wire.Subtree, len(s.Branches))
	for i := range s.Branches {
		b := &s.Branches[i]
		b.Record.Deadline = b.End
		rec := wire.NewTokenData(rq.Clock().Calendar(), &b.Record, "", rq.State.Now)
		accessors[b.Record.Hash] = rec.Accessor
		branches[i] = wire.Subtree{
			Accessor: rec.Accessor, Children: b.Children, CreationTime: rec.CreationTime, DisplayName: rec.DisplayName,
			ExpireTime: rec.ExpireTime, FullName: rec.FullName, Label: rec.Label(tokenrow.OwnerLabel(rq, &b.Record)),
			Parent: accessors[b.Record.Parent], Path: rec.Path, Policies: rec.Policies, Tokens: b.Tokens,
			NamespacePath: rq.Names().PathOf(b.Record.Namespace()),
		}
	}
	data := map[string]any{"tokens": s.Tokens, "trees": s.Trees, "branches": branches}
	if rq.Fields.Has("filter") {
		data["filter"] = rq.Fields.Text("filter") // earlier releases ignore the field and omit this
	}
	return wire.System(data), nil
}

// tokenTreeStats measures the trees that the request selects.
func tokenTreeStats(rq *request.Context, path string, limit int) (stats forest.TreeStats, err error) {
	depth := int64(limit)
	if rq.Fields.Has("depth") {
		depth = min(depth, rq.Fields.Integer("depth"))
	}
	if depth < 0 {
		return stats, apierror.BadRequest("depth %d: want the number of levels below the top, 0 or more", depth)
	}
	targets := fsm.RevocationTargets{Accessor: token.Accessor(rq.Fields.Text("accessor"))}
	if path != "" {
		targets.Prefixes = []string{path}
	} else if targets.Accessor == "" {
		if targets.Filter, err = rq.Selection().ListFilter(); err != nil {
			return stats, err
		}
	}
	search, err := rq.Selection().Search()
	if err != nil {
		return stats, err
	}
	stats, err = search.TreeStats(targets, limit, int(depth))
	if targets.Accessor != "" && stats.Trees == 0 {
		return stats, apierror.ErrInvalidAccessor
	}
	return stats, err
}
