package tokenui

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	// outlineTokens is the number of tokens, oldest first, that are loaded to draw the top levels.
	// A parent is older than its children, so the oldest tokens of a tree are connected.
	outlineTokens = 200
	// siblingsPerPage is the number of trees, or of children of one token, that are drawn at once.
	siblingsPerPage = 20
)

// outlineWidths holds the number of children that a token shows at first, for each level.
var outlineWidths = []int{6, 3, 3}

var treeAssets = []string{"tree.css", "tree.js"}

// branch is a token in the drawing with those of its children that are loaded.
type branch struct {
	Token    token
	Children []*branch
	// EarlierURL and MoreURL lead to the other children, if there are any.
	EarlierURL, MoreURL string
	Omitted             int // children behind MoreURL, 0 if unknown
}

// connect arranges tokens, oldest first, into trees. A token whose parent is missing becomes a top.
func connect(tokens []token) (tops []*branch) {
	branches := map[string]*branch{}
	for _, t := range tokens {
		b := &branch{Token: t}
		branches[t.Accessor] = b
		if parent := branches[t.Parent]; parent != nil {
			parent.Children = append(parent.Children, b)
		} else {
			tops = append(tops, b)
		}
	}
	return tops
}

// prune limits the numbers of children by level, and links to the omitted ones.
func prune(branches []*branch, widths []int) []*branch {
	for _, b := range branches {
		if len(widths) == 0 || len(b.Children) == 0 {
			b.Children = nil
			continue
		}
		b.Children = prune(b.Children[:min(len(b.Children), widths[0])], widths[1:])
		if b.Omitted = b.Token.Children - len(b.Children); b.Omitted > 0 {
			b.MoreURL = b.childrenURL("after", "")
		}
	}
	return branches
}

func (b *branch) childrenURL(direction, cursor string) string {
	return link(treesURL+"/"+b.Token.Accessor, "show", "children", direction, cursor)
}

// showTrees draws the oldest trees, or each match of a filter as the top of its tree.
func showTrees(c *page.Context) error {
	limit, widths := outlineTokens, outlineWidths
	if strings.TrimSpace(c.Query("filter")) != "" {
		// Each level is as wide as the page of matches, so prune removes nothing.
		limit, widths = siblingsPerPage, slices.Repeat([]int{siblingsPerPage}, siblingsPerPage)
	}
	s, err := newSearch(c, "", limit)
	if err != nil {
		return err
	}
	tops := connect(s.List.Tokens)
	s.Trees = prune(tops[:min(len(tops), siblingsPerPage)], widths)
	s.MoreTrees = len(tops) > siblingsPerPage || s.List.Next != ""
	return c.Render(page.View{Template: "trees", Title: "Trees", Data: s, Status: s.Filter.status(), Assets: slices.Concat(searchAssets, treeAssets)})
}

// subtree is the drawing of the descendants of one token.
type subtree struct {
	Tops        []*branch // the token itself, unless it has just ended
	Descendants int       // 0 on a page of children
}

// readOutline loads the first levels below a token.
func readOutline(c *page.Context, t token) (subtree, error) {
	list, err := listTokens(c, listQuery{filter: subtreeFilter(t.Accessor), limit: outlineTokens})
	return subtree{prune(connect(list.Tokens), outlineWidths), max(0, list.Count-1)}, err
}

// readChildren loads the page of a token's children that the address selects.
func readChildren(c *page.Context, t token) (subtree, error) {
	list, err := listTokens(c, listQuery{
		filter: condition("parent", "==", t.Accessor), limit: siblingsPerPage, after: c.Query("after"), before: c.Query("before"),
	})
	t.Children = list.Count
	b := &branch{Token: t, Children: connect(list.Tokens)}
	if list.Previous != "" {
		b.EarlierURL = b.childrenURL("before", list.Previous)
	} else {
		b.Omitted = list.Count - len(list.Tokens)
	}
	if list.Next != "" {
		b.MoreURL = b.childrenURL("after", list.Next)
	}
	return subtree{Tops: []*branch{b}}, err
}

// showTree draws the tree of one token. tree.js also fetches this page to open a branch.
func showTree(c *page.Context) (err error) {
	var p tokenPage
	if p.Lineage, err = readLineage(c, c.Request.PathValue("accessor")); err != nil {
		return explainEnded(c, err)
	}
	t, read := p.Lineage.Token, readOutline
	if c.Query("show") == "children" {
		read = readChildren
	}
	if p.Subtree, err = read(c, t); err != nil {
		return err
	}
	p.Offers = offersFor(c, target{Token: &t})
	return c.Render(page.View{
		Template: "tree", Title: "Tree of " + t.Name(), Data: p, Crumbs: []page.Crumb{{Label: "Trees", URL: treesURL}}, Assets: tokenAssets,
	})
}
