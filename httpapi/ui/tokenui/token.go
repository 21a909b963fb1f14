package tokenui

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// token is a token as the API describes it. Only lists set Children. Lists and lineages set Parent;
// lookups do not.
type token struct {
	wire.TokenData
	Accessor   string `json:"accessor"`
	Parent     string `json:"parent"`
	Children   int    `json:"children"`
	BudgetID   string `json:"budget_id"`
	Owner      string `json:"owner"`
	OwnerLabel string `json:"owner_label"`
	TreeSize   int    `json:"tree_size"` // only in a list of trees
	// Counts has the figures of budgets and usage, by their names in filters. Only lists set it.
	Counts map[string]int64 `json:"counts"`
	// If an ancestor ends first, lists and lineages show that end as ExpireTime.
	EndsWithAncestor bool       `json:"ends_with_ancestor"`
	OwnExpireTime    *time.Time `json:"own_expire_time"`

	standing identity.Standing // of its entity; only lookUp sets it
}

// Name returns a text for links and titles.
func (t token) Name() string { return t.Label(t.OwnerLabel) }

// Origin returns the owner or else the role, unless Name tells it.
func (t token) Origin() string {
	// The text of a chosen name proves nothing, so ask whether the name depends on the owner.
	tellsOwner := t.Name() == t.OwnerLabel || t.Name() != t.Label("")
	if t.OwnerLabel != "" && !tellsOwner {
		return t.OwnerLabel
	}
	if t.Role != "" && !strings.HasPrefix(t.Name(), t.Role+" ") {
		return "role " + t.Role
	}
	return ""
}

// ShortAccessor returns enough of the accessor to tell tokens of one name apart.
func (t token) ShortAccessor() string { return t.Accessor[:min(len(t.Accessor), 8)] }

// KeyEnding returns the hint of a key without its prefix, for which a row has no room.
func (t token) KeyEnding() string { return string(t.KeyHint[len(t.KeyHint.Prefix()):]) }

// Created returns the time of the creation.
func (t token) Created() time.Time { return time.Unix(t.CreationTime, 0) }

// ownExpiry returns the deadline that a renewal moves, nil if there is none.
func (t token) ownExpiry() *time.Time {
	if t.EndsWithAncestor {
		return t.OwnExpireTime
	}
	return t.ExpireTime
}

// CanRenew reports whether a renewal can move the expiry.
func (t token) CanRenew() bool { return t.Renewable != nil && *t.Renewable && t.ownExpiry() != nil }

// ownPolicies omits the policy "default" if the token has others.
func (t token) ownPolicies() []string {
	return slices.DeleteFunc(t.Limits.PolicyLabels(t.Policies), func(name string) bool {
		return name == "default" && len(t.Policies) > 1
	})
}

// excerpt is the part of a list that fits into a cell of a table.
type excerpt struct {
	Items []string
	More  int
}

// SomePolicies returns the first policies.
func (t token) SomePolicies() excerpt {
	labels := t.Limits.PolicyLabels(t.Policies)
	n := min(len(labels), 2)
	return excerpt{labels[:n], len(labels) - n}
}

// Descendants returns the number of tokens below the token. Without the size of its tree, that is
// the number of its children.
func (t token) Descendants() int { return max(t.Children, t.TreeSize-1) }

// Count returns a figure of Counts, nil if the token lacks it.
func (t token) Count(field string) *int64 {
	if n, ok := t.Counts[field]; ok {
		return &n
	}
	return nil
}

// listQuery selects a page of tokens. The default order is oldest first.
type listQuery struct {
	criteria
	sort, after, before string
	limit               int

	// With trees, the list has the largest trees and ignores the order and the cursors.
	trees         bool
	offset, depth int
	groupBy       string
}

// tokenList is a page of tokens.
type tokenList struct {
	Tokens         []token
	Count          int    // on all pages
	Previous, Next string // cursors
	Trees          treeSummary
}

// listTokens scans the forest.
func listTokens(c *page.Context, q listQuery) (list tokenList, err error) {
	pairs := []string{"sort", q.sort, "after", q.after, "before", q.before}
	if q.trees {
		pairs = []string{
			"trees", "true", "offset", strconv.Itoa(q.offset), "depth", strconv.Itoa(q.depth), "group_by", q.groupBy,
		}
	}
	query := page.Parameters(q.pairs(append(pairs, "limit", strconv.Itoa(q.limit))...)...)
	err = c.Read(page.Path(tokensPath).Sudo(), query, &list)
	return list, err
}

// lineage is a token with its nearest ancestors.
type lineage struct {
	Token     token
	Ancestors []token // the parent is last
	Denied    error   // the reason why the ancestors are unknown
}

// readLineage needs no scan. Without the permission to read ancestors, it only looks up the token.
func readLineage(c *page.Context, accessor string) (l lineage, err error) {
	if accessor == "" { // the user has a batch token
		l.Token, err = lookUp(c, accessor)
		return l, err
	}
	var list tokenList
	switch err := c.Read(page.Path(tokensPath, accessor, "lineage").Sudo(), nil, &list); {
	case page.Status(err) == http.StatusForbidden:
		l.Denied = err
		l.Token, err = lookUp(c, accessor)
		return l, err
	case err != nil:
		return l, err
	}
	l.Token, l.Ancestors = list.Tokens[0], list.Tokens[1:]
	slices.Reverse(l.Ancestors)
	return l, nil
}

func lookUp(c *page.Context, accessor string) (t token, err error) {
	call := page.Call{Method: http.MethodGet, Path: page.Path("auth/token/lookup-self")}
	switch {
	case accessor == c.Session.Accessor:
	case usesOwnRoute(c, page.Need("auth/token/lookup-accessor", "update"),
		page.Need(ownTokensPath+"/"+accessor, "read")):
		call.Path = page.Path(ownTokensPath, accessor)
	default:
		call.Method, call.Path = http.MethodPost, page.Path("auth/token/lookup-accessor")
		call.Body = map[string]any{"accessor": accessor}
	}
	warnings, err := c.Fetch(call, &t)
	t.standing = standingIn(warnings)
	if err != nil && err.Error() == "invalid accessor" {
		err = page.Errorf(http.StatusNotFound, "No live token has this accessor.")
	}
	t.ID = "" // must never reach a page
	return t, err
}

// explainEnded answers with a page of its own if readLineage has found no token.
func explainEnded(c *page.Context, err error) error {
	if page.Status(err) != http.StatusNotFound {
		return err
	}
	return c.Render(page.View{Template: "ended", Title: "No such token", Status: http.StatusNotFound})
}
