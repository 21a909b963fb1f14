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
			return page.Errorf(http.StatusBadRequest, "The filter has %d bytes, at most %d are allowed.",
				len(text), filter.MaxLength)
		}
		text, err := filter.ReplaceTokens(text, func(id tokentype.ID) (tokentype.Accessor, error) {
			return findPasted(c, id)
		})
		if err == nil {
			err = requireNoToken(c, text)
		}
		if err != nil {
			return err
		}
		return c.Redirect(page.URL(c.Request.URL.Path, "filter", strings.TrimSpace(text), "sort", c.Form("sort"),
			"descendants", query.Get("descendants")))
	}
}

// withSearchForm is withFilterForm for a page that only reads, and therefore also takes a plain text.
func withSearchForm(show func(*page.Context) error) func(*page.Context) error {
	return func(c *page.Context) error {
		text := c.Query("search")
		if c.Request.PostForm.Has("filter") && filter.IsPlainText(c.Form("filter")) {
			text = strings.TrimSpace(c.Form("filter"))
		} else if !filter.LooksSecret(text) {
			return withFilterForm(show)(c)
		}
		wanted, err := checkText(c, text)
		if err != nil {
			return err
		}
		return c.Redirect(wanted.URL(c.Request.URL.Path, "sort", c.Form("sort")))
	}
}

// checkText returns criteria that are safe in an address. The API recognizes every live token, also
// one with a short ID of its creator's choice.
func checkText(c *page.Context, text string) (criteria, error) {
	refusal := filter.ErrSecretText
	if !filter.LooksSecret(text) {
		refusal = countForURL(c, criteria{Text: text})
	}
	if !isSecretText(refusal) {
		return criteria{Text: text}, refusal
	}
	found, err := filter.FindPastedToken(text, func(id tokentype.ID) (tokentype.Accessor, error) {
		return findPasted(c, id)
	})
	switch {
	case err != nil || found != "":
		return criteria{Filter: found}, err
	case c.Can(needLookup):
		return criteria{}, errHasToken
	}
	return criteria{}, page.Errorf(http.StatusForbidden, "This text is a token. %s", needLookup.Explain())
}

var errHasToken = page.Errorf(http.StatusBadRequest,
	"The text contains a token, which must not appear in an address. Paste the token alone, or use its accessor.")

// requireNoToken returns an error unless a filter is known to have no live token. A filter that is
// only invalid passes, so that its page can mark the mistake.
func requireNoToken(c *page.Context, text string) error {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	switch err := countForURL(c, criteria{Filter: text}); {
	case isSecretText(err):
		return errHasToken
	case isInvalidFilter(err):
		return nil
	default:
		return err
	}
}

// countForURL runs a search that the API refuses if its criteria contain a live token.
func countForURL(c *page.Context, cr criteria) error {
	return c.Read(page.Path(tokensPath).Sudo(), page.Parameters(cr.pairs("for_url", "true", "limit", "0")...), nil)
}

func isSecretText(err error) bool {
	return err != nil && strings.HasSuffix(err.Error(), filter.ErrSecretText.Error())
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
		return "", page.Errorf(http.StatusBadRequest,
			"This is a live batch token. Batch tokens are not stored, so no search finds them.")
	case err == nil || page.Status(err) >= http.StatusInternalServerError:
		return tokentype.Accessor(found.Accessor), err
	case !c.Can(needLookup):
		return "", page.Errorf(http.StatusForbidden, "%s", needLookup.Explain())
	}
	return "", page.Errorf(http.StatusNotFound, `No live token has this ID or accessor. Actions take no plain text, `+
		`and searches none that looks like a secret. Write a filter, such as meta.team == "ci".`)
}
