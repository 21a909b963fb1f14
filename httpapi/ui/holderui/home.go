package holderui

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// tokensPerPage is small, because each row takes calls for its usage.
const tokensPerPage = "25"

// withoutExchanged keeps the children of a consent from pushing it off the first page. Its row links to them.
const withoutExchanged = `path not matches "^sys/grove/oauth2/exchange/"`

// home is the dot of home.html.
type home struct {
	Self          wire.TokenData
	Name          string // of the session
	EndsAtSignOut bool
	AtHome        bool // the user works in the namespace of their token; no other has the pages of their tokens
	Search, Below string
	Tokens        *tokenTable // nil if the user may not list tokens
	Secrets       []readableSecret
	Credentials   []credential
	CanCreate     bool
	Diagnosis     *diagnosis.Report // nil if the user may not read it, or browses tokens
	Team          *team             // likewise
}

// tokenTable is one page of the user's tokens.
type tokenTable struct {
	Rows     []*tokenRow
	Count    int
	Complete bool
	Next     string // the address of the next page, if any
}

func showHome(c *page.Context) (err error) {
	h := &home{Search: strings.TrimSpace(c.Query("search")), Below: c.Query("below"), EndsAtSignOut: c.Session.Issued}
	if err := c.Read(page.Path("auth/token/lookup-self"), nil, &h.Self); err != nil {
		return err
	}
	h.Self.ID = "" // must never reach a page
	h.Name = c.Session.Name
	h.AtHome = c.Namespace == c.Session.Home
	can := c.CanEach(page.Need(ownTokensPath, "read"), needCreate, needDiagnosis)
	browsesTokens := h.Search != "" || h.Below != "" || c.Query("after") != ""
	if can[2] && !browsesTokens {
		h.Diagnosis = readDiagnosis(c)
	}
	if !browsesTokens {
		h.Team = readTeam(c)
	}
	if can[0] && h.AtHome && h.Self.Accessor != "" {
		if h.Tokens, err = readTokenTable(c, h.Search, h.Below); err != nil {
			return err
		}
	}
	h.CanCreate, h.Secrets, h.Credentials = can[1] || mayUseRole(c), readableSecrets(c), offeredCredentials(c)
	return c.Render(page.View{
		Template: "home", Title: "Home", Data: h, Assets: styles, Found: h.Tokens != nil && h.Tokens.Count > 0,
	})
}

// searchQuery selects the tokens whose name or accessor contains a text, newest first.
func searchQuery(text string, pairs ...string) url.Values {
	query := page.Parameters(append(pairs, "sort", "-created")...)
	switch {
	case strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }):
		query.Set("search", `"`+text+`"`) // no filter reads the full name
	case text != "":
		query.Set("filter", fmt.Sprintf("display_name matches %q or accessor contains %q",
			"(?i)"+regexp.QuoteMeta(strings.ReplaceAll(text, " ", "-")), text))
	}
	return query
}

// findOwnTokens implements page.Finder for users who may not search all tokens.
func findOwnTokens(c *page.Context, text string) (matches []page.Match, err error) {
	can := c.CanEach(page.Need(ownTokensPath, "read"), page.Need("sys/grove/tokens", "read", "sudo"))
	if !can[0] || can[1] || c.Namespace != c.Session.Home || filter.LooksSecret(text) {
		return nil, nil
	}
	var list struct{ Tokens []*tokenRow }
	query := searchQuery(text, "limit", strconv.Itoa(page.MaxMatches))
	err = c.Read(page.Path(ownTokensPath), query, &list)
	for _, t := range list.Tokens {
		matches = append(matches, page.Match{
			Name: t.Name(), Kind: "Token " + t.ShortAccessor(), URL: "/ui/tokens/" + url.PathEscape(t.Accessor),
		})
	}
	return matches, err
}

func readTokenTable(c *page.Context, search, below string) (*tokenTable, error) {
	var list struct {
		Tokens   []*tokenRow
		Count    int
		Complete bool
		Next     string
	}
	query := searchQuery(search, "below", below, "limit", tokensPerPage, "after", c.Query("after"))
	if search == "" && below == "" {
		query.Set("filter", withoutExchanged)
	}
	if err := c.Read(page.Path(ownTokensPath), query, &list); page.Status(err) == http.StatusNotFound {
		return nil, page.Errorf(http.StatusNotFound, "None of your live tokens has this accessor.")
	} else if err != nil {
		return nil, err
	}
	t := &tokenTable{Rows: nestRows(list.Tokens), Count: list.Count, Complete: list.Complete}
	if list.Next != "" {
		t.Next = page.URL(page.HolderHome, "search", search, "below", below, "after", list.Next)
	}
	completeRows(c, t.Rows)
	return t, nil
}
