package tokenui

import (
	"net/url"

	"github.com/tokengrove/grove/fsm/filter"
	tokentype "github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// findTokens implements page.Finder. A pasted token or accessor finds its token.
func findTokens(c *page.Context, text string) (matches []page.Match, err error) {
	q := listQuery{criteria: criteria{Text: text}, sort: "-created", limit: page.MaxMatches}
	if filter.LooksSecret(text) {
		accessor, err := findPasted(c, tokentype.ID(text))
		if err != nil {
			return nil, err
		}
		q.criteria = criteria{Filter: condition("accessor", "==", string(accessor))}
	}
	list, err := listTokens(c, q)
	for _, t := range list.Tokens {
		matches = append(matches, page.Match{
			Name: t.Name(), Kind: "Token " + t.ShortAccessor(), URL: tokensURL + "/" + url.PathEscape(t.Accessor),
		})
	}
	return matches, err
}
