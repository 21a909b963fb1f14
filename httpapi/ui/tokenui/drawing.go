package tokenui

import (
	"strconv"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	// outlineDepth is the number of levels that are drawn below a token at first.
	outlineDepth = 3
	// siblingsPerPage is the number of trees, or of children of one token, that are shown at once.
	siblingsPerPage = 20
)

var treeAssets = []string{"tree.css", "tree.js"}

// branch is a token in the drawing with those of its children that are loaded.
type branch struct {
	Token    token
	Children []*branch
	// EarlierURL and MoreURL lead to the other children, if there are any.
	EarlierURL, MoreURL string
	Omitted             int // children behind MoreURL
}

// connect arranges tokens into trees. A token whose parent does not precede it becomes a top.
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

// linkOmitted links each open branch to the children that it lacks.
func linkOmitted(branches []*branch) []*branch {
	for _, b := range branches {
		if len(b.Children) == 0 {
			continue
		}
		if b.Omitted = b.Token.Children - len(linkOmitted(b.Children)); b.Omitted > 0 {
			b.MoreURL = b.childrenURL(0)
		}
	}
	return branches
}

func (b *branch) childrenURL(offset int) string {
	return page.URL(treesURL+"/"+b.Token.Accessor, "show", "children", "offset", strconv.Itoa(offset))
}

// subtree is the drawing of the descendants of one token.
type subtree struct {
	Tops        []*branch // the token itself, unless it has just ended
	Descendants int
}

// readOutline loads the largest branches of the first levels below a token.
func readOutline(c *page.Context, t token) (subtree, error) {
	top := criteria{Filter: condition("accessor", "==", t.Accessor)}
	list, err := listTokens(c, listQuery{criteria: top, trees: true, limit: 1, depth: outlineDepth})
	return subtree{linkOmitted(connect(list.Tokens)), max(0, list.Trees.Tokens-1)}, err
}

// readChildren loads the page of a token's children that the address selects, largest first.
func readChildren(c *page.Context, t token) (subtree, error) {
	offset, children := readOffset(c), criteria{Filter: condition("parent", "==", t.Accessor)}
	list, err := listTokens(c, listQuery{criteria: children, trees: true, limit: siblingsPerPage, offset: offset})
	t.Children, t.TreeSize = list.Count, list.Trees.Tokens+1
	b := &branch{Token: t, Children: connect(list.Tokens), Omitted: list.Count - offset - len(list.Tokens)}
	if offset > 0 {
		b.EarlierURL = b.childrenURL(max(0, offset-siblingsPerPage))
	}
	if b.Omitted > 0 {
		b.MoreURL = b.childrenURL(offset + len(list.Tokens))
	}
	return subtree{[]*branch{b}, list.Trees.Tokens}, err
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
		Template: "tree", Title: "Tree of " + t.Name(), Data: p, Crumbs: []page.Crumb{{Label: "Trees", URL: treesURL}},
		Assets: tokenAssets,
	})
}
