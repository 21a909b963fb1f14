package searchapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/tokenrow"
	"github.com/tokengrove/grove/httpapi/request"
)

var countFields = filter.CountFields()

// countsOf returns the present counts of a token by the names of their fields, nil if it has none.
func countsOf(rq *request.Context, rec *token.Record) (counts map[string]int64) {
	if rec.Budget == 0 && !rec.TrackUsage {
		return nil
	}
	counts = map[string]int64{}
	rq.Scope().View(func(v fsm.ScopeView) {
		counter := v.TokenCounter(rq.State.Now)
		for _, info := range countFields {
			if n := counter.Of(rec, info.Field()); n != filter.NoCount {
				counts[info.Name] = n
			}
		}
	})
	return counts
}

// countOf returns one present count of a token, or filter.NoCount.
func countOf(rq *request.Context, rec *token.Record, field filter.Field) (n int64) {
	rq.Scope().View(func(v fsm.ScopeView) { n = v.TokenCounter(rq.State.Now).Of(rec, field) })
	return n
}

// inBudget reports whether a token is in a budget, or in one inside it.
func inBudget(rq *request.Context, rec *token.Record, id token.BudgetID) (inside bool) {
	rq.Scope().View(func(v fsm.ScopeView) { inside = v.TokenCounter(rq.State.Now).InBudget(rec.Budget, id) })
	return inside
}

// listRows returns the rows of a search, with the present counts, rotations and names of owners.
func listRows(rq *request.Context, tokens []fsm.ListedToken) []tokenrow.Row {
	rows := tokenrow.ListWithOwners(rq, tokens)
	for i := range rows {
		rows[i].Owner, rows[i].Counts = ownerName(rq, rows[i].EntityID), countsOf(rq, &tokens[i].Record)
		rq.KeyResolver().ShowRotation(rows[i].TokenData, rq.State.Rotations.Of(tokens[i].Record.Hash))
	}
	return rows
}
