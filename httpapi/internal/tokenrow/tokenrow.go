// Package tokenrow describes the tokens of a list, and those in the report of a revocation.
//
// Contract: a row never contains a token ID.
package tokenrow

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Row is the data of a lookup with the token's place in the forest.
type Row struct {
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
	OwnerLabel       string     `json:"owner_label,omitempty"`
	TreeSize         uint64     `json:"tree_size,omitempty"` // only in lists of trees
	// Counts has the figures of budgets and usage under their names in filters. Only lists set it.
	Counts map[string]int64 `json:"counts,omitempty"`
}

// List returns the rows of tokens.
func List(rq *request.Context, tokens []fsm.ListedToken) []Row {
	calendar, now := rq.Clock().Calendar(), rq.State.Now
	rows := make([]Row, len(tokens))
	for i, t := range tokens {
		own := t.Record.Deadline
		t.Record.Deadline = cmp.Or(t.EarlierEnd, own)
		rows[i] = Row{TokenData: wire.NewTokenData(calendar, &t.Record, "", now), Parent: t.Parent, Children: t.Children}
		if rows[i].EndsWithAncestor = t.EarlierEnd != 0; t.EarlierEnd != 0 && own != 0 {
			rows[i].OwnExpireTime = new(calendar.Time(own))
		}
		rows[i].Locks, rows[i].NamespacePath = t.Locks, rq.Names().PathOf(t.Record.Namespace())
		rows[i].BudgetID = t.Record.Budget.String()
		rows[i].Limits = wire.NewLimits(t.Record.Limits, false)
		if t.LastUsed != 0 {
			rows[i].LastUsed = calendar.Time(t.LastUsed)
		}
	}
	return rows
}

// ListWithOwners adds the labels of the owners. They change with the state, so an answer that a replay must
// repeat uses List.
func ListWithOwners(rq *request.Context, tokens []fsm.ListedToken) []Row {
	rows := List(rq, tokens)
	for i := range rows {
		rows[i].OwnerLabel = OwnerLabel(rq, &tokens[i].Record)
	}
	return rows
}

// OwnerLabel returns the label of a token's entity. On a route without sudo, it names only the caller's own.
func OwnerLabel(rq *request.Context, rec *token.Record) string {
	if rec.Login.Entity != rq.Caller.Login.Entity && !rq.EnteredBySudo() {
		return ""
	}
	return cmp.Or(rq.Node.OwnerLabel(rec), rq.Scope().EntityLabel(rec.Login.Entity)) // the owner may be from above
}
