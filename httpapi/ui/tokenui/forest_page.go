package tokenui

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// maxDrawnTrees is the number of trees beyond which a table takes the place of the drawing.
const maxDrawnTrees = 8

// treeSummary describes the trees on all pages of a list.
type treeSummary struct {
	Count, Tokens int
	Singles       int // tokens that are grouped instead of listed
	Groups        []tokenGroup
}

// tokenGroup counts the single tokens of a path or an owner.
type tokenGroup struct {
	Name     string
	Label    string // of an owner
	EntityID string `json:"entity_id"`
	Tokens   int
}

// forestPage is the content of the page of all trees.
type forestPage struct {
	*search
	Tops    []*branch
	Offset  int
	ByOwner bool
}

// showTrees shows the largest trees, with each match as the top of its tree.
func showTrees(c *page.Context) (err error) {
	p := &forestPage{Offset: readOffset(c), ByOwner: c.Query("group_by") == "owner"}
	q := listQuery{
		trees: true, offset: p.Offset, limit: siblingsPerPage, depth: outlineDepth, groupBy: c.Query("group_by"),
	}
	if p.search, err = newSearch(c, q); err != nil {
		return err
	}
	p.Tops = linkOmitted(connect(p.List.Tokens))
	return c.Render(page.View{
		Template: "trees", Title: "Trees", Data: p, Status: p.Filter.status(), TabQuery: p.Criteria.URL(""),
		Assets: slices.Concat(searchAssets, treeAssets),
	})
}

// readOffset returns 0 for an offset that no page links to.
func readOffset(c *page.Context) int {
	offset, _ := strconv.ParseUint(c.Query("offset"), 10, 28)
	return int(offset)
}

// Drawn reports whether the trees are few enough for a drawing.
func (p *forestPage) Drawn() bool { return p.List.Trees.Count <= maxDrawnTrees }

// Listed returns the number of trees on all pages.
func (p *forestPage) Listed() int { return p.List.Trees.Count - p.List.Trees.Singles }

// First returns the rank of the first tree on the page.
func (p *forestPage) First() int { return p.Offset + 1 }

// Last returns the rank of the last tree on the page.
func (p *forestPage) Last() int { return p.Offset + len(p.Tops) }

// LargerURL returns the address of the previous page, "" on the first.
func (p *forestPage) LargerURL() string {
	if p.Offset == 0 {
		return ""
	}
	return p.pageURL(max(0, p.Offset-siblingsPerPage), p.ByOwner)
}

// SmallerURL returns the address of the next page, "" on the last.
func (p *forestPage) SmallerURL() string {
	if p.Last() >= p.Listed() {
		return ""
	}
	return p.pageURL(p.Last(), p.ByOwner)
}

// GroupingURL returns the address of this page with the single tokens by owner or by path.
func (p *forestPage) GroupingURL(byOwner bool) string {
	return p.pageURL(p.Offset, byOwner) + "#singles"
}

func (p *forestPage) pageURL(offset int, byOwner bool) string {
	if byOwner {
		return p.Criteria.URL(treesURL, "offset", strconv.Itoa(offset), "group_by", "owner")
	}
	return p.Criteria.URL(treesURL, "offset", strconv.Itoa(offset))
}

// SinglesURL returns the address of the table of all single tokens.
func (p *forestPage) SinglesURL() string { return singlesURL(p.Criteria) }

// GroupURL returns the address of the table of a group's tokens.
func (p *forestPage) GroupURL(g tokenGroup) string {
	selects := condition("path", "==", g.Name)
	switch {
	case p.ByOwner && g.EntityID == "":
		selects = "owner is empty"
	case p.ByOwner:
		selects = condition("owner", "==", g.EntityID)
	case strings.HasSuffix(g.Name, "/login"): // the name of a user may follow
		selects = condition("path", "matches", "^"+regexp.QuoteMeta(g.Name)+"(/|$)")
	}
	return singlesURL(p.Criteria.and(selects))
}

func singlesURL(cr criteria) string {
	cr.Single = true
	return cr.URL(tokensURL)
}

// Ungrouped returns the number of single tokens outside the largest groups.
func (s treeSummary) Ungrouped() int {
	for _, g := range s.Groups {
		s.Singles -= g.Tokens
	}
	return s.Singles
}
