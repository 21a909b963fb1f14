package tokenui

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	tokentype "github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

var needLookup = page.Need("auth/token/lookup", "update")

// withFilterForm serves the filter form of a page. Users paste tokens into it, and histories and
// proxies keep URLs, so the form is posted. Its answer leads to the page with the filter in the
// address, after accessors have replaced the tokens.
func withFilterForm(show func(*page.Context) error) func(*page.Context) error {
	return func(c *page.Context) error {
		query := c.Request.URL.Query()
		text := query.Get("filter")
		if c.Request.PostForm.Has("filter") {
			text = c.Form("filter")
		} else if !filter.HasMintedToken(text[:min(len(text), filter.MaxLength)]) {
			return show(c)
		}
		if len(text) > filter.MaxLength {
			return page.Errorf(http.StatusBadRequest, "The filter has %d bytes, at most %d are allowed.", len(text), filter.MaxLength)
		}
		text, err := filter.ReplaceTokens(text, func(id tokentype.ID) (tokentype.Accessor, error) { return findPasted(c, id) })
		if err != nil {
			return err
		}
		return c.Redirect(link(c.Request.URL.Path, "filter", strings.TrimSpace(text), "sort", c.Form("sort"), "descendants", query.Get("descendants")))
	}
}

// findPasted returns the accessor of a token, which may also be given by its accessor. Its errors
// do not repeat the text.
func findPasted(c *page.Context, id tokentype.ID) (tokentype.Accessor, error) {
	var found token
	err := c.Write(page.Path(needLookup.Path), map[string]any{"token": id}, &found)
	if err != nil && len(id) == tokentype.AccessorLength {
		if t, err := lookUp(c, string(id)); err == nil {
			return tokentype.Accessor(t.Accessor), nil
		}
	}
	switch {
	case err == nil && found.Accessor == "":
		return "", page.Errorf(http.StatusBadRequest, "This is a live batch token. Batch tokens are not stored, so no search finds them.")
	case err == nil || page.Status(err) >= http.StatusInternalServerError:
		return tokentype.Accessor(found.Accessor), err
	case !c.Can(needLookup):
		return "", page.Errorf(http.StatusForbidden, "%s", needLookup.Explain())
	}
	return "", page.Errorf(http.StatusNotFound, `No live token has this ID or accessor. To search by other properties, write a condition, such as display_name contains "ci".`)
}
