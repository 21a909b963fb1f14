// Package reviewui has the pages that list the readers of a secret and the holders of a policy.
//
// Contract: a review walks all tokens, so it runs only on request and no page repeats it. A page says that
// nobody has access only if it has seen the whole answer.
package reviewui

import (
	"cmp"
	"embed"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/diagnosis"
)

//go:embed templates
var files embed.FS

// A page ends after this many rows or calls, and links to the next one. A call may return no row.
const (
	pageRows  = 200
	pageCalls = 20
)

var kindLabels = map[string]string{
	wire.HolderGroup: "Group", wire.HolderEntity: "Entity", wire.HolderLoginRole: "Role or user",
	wire.HolderTokenRole: "Token role", wire.HolderOffer: "Offer", wire.HolderToken: "Token",
}

var whenLabels = map[string]string{
	wire.AccessAfterLogin: "after a login", wire.AccessAfterApproval: "after approval",
	wire.AccessByOwnGrant: "can grant itself",
}

// holderPages has the folders of the pages that show a holder by its ID.
var holderPages = map[string]string{
	wire.HolderGroup: "/ui/groups/", wire.HolderEntity: "/ui/entities/", wire.HolderToken: "/ui/tokens/",
}

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "review", Files: files,
		Funcs: map[string]any{
			"kind":      func(kind string) string { return cmp.Or(kindLabels[kind], kind) },
			"when":      func(when string) string { return cmp.Or(whenLabels[when], when) },
			"holderURL": holderURL, "namesOwner": namesOwner, "shellWord": diagnosis.ShellWord,
		},
		Routes: []page.Route{
			{Path: "/ui/secrets/readers", Get: showReaders},
			{Path: "/ui/policies/holders", Get: showHolders},
		},
	}
}

// holderURL returns "" for a holder without a page in the namespace of the session.
func holderURL(h wire.AccessHolder) string {
	if holderPages[h.Kind] == "" || h.Namespace != "" {
		return ""
	}
	return holderPages[h.Kind] + url.PathEscape(h.ID)
}

// namesOwner reports whether the label of a token ends with the name of its entity.
func namesOwner(h wire.AccessHolder) bool {
	return h.EntityName != "" && strings.HasSuffix(h.Label, h.EntityName)
}

// review is the data of holders.html.
type review struct {
	wire.AccessHolders
	Namespace         string
	FirstURL, NextURL string // "" on the first page, and on the last
}

// read follows the cursor of the address until the page is full.
func (r *review) read(c *page.Context, question url.Values) error {
	r.Namespace, r.Next = c.Namespace, c.Query("after")
	if r.Next != "" {
		r.FirstURL = urlAfter(c, "")
	}
	for range pageCalls {
		query := page.Parameters("after", r.Next, "limit", strconv.Itoa(pageRows-len(r.Holders)))
		maps.Copy(query, question)
		var answer wire.AccessHolders
		if err := c.Read(page.Path(wire.AccessHoldersPath).Sudo(), query, &answer); err != nil {
			return err
		}
		answer.Holders, answer.Changed = append(r.Holders, answer.Holders...), r.Changed || answer.Changed
		r.AccessHolders = answer
		if r.Next == "" {
			return nil
		}
		if len(r.Holders) >= pageRows {
			break
		}
	}
	r.NextURL = urlAfter(c, r.Next)
	return nil
}

// urlAfter returns the address of the present page with another cursor.
func urlAfter(c *page.Context, cursor string) string {
	return page.URL(c.Request.URL.Path, "path", c.Query("path"), "name", c.Query("name"), "after", cursor)
}

// showReaders takes the API path of a secret as "path", and its name, for the way back, as "name".
func showReaders(c *page.Context) error {
	r, name := new(review), c.Query("name")
	if err := r.read(c, page.Parameters("path", c.Query("path"), "capability", "read")); err != nil {
		return err
	}
	crumbs := []page.Crumb{{Label: "Secrets", URL: "/ui/secrets"}}
	if name != "" {
		crumbs = append(crumbs, page.Crumb{Label: name, URL: page.URL("/ui/secrets", "path", name)})
	}
	return c.Render(page.View{Template: "holders", Title: "Readers", Crumbs: crumbs, Data: r})
}

func showHolders(c *page.Context) error {
	r, name := new(review), c.Query("name")
	if err := r.read(c, page.Parameters("policy", name)); err != nil {
		return err
	}
	return c.Render(page.View{
		Template: "holders", Title: "Holders of " + name, Data: r,
		Crumbs: []page.Crumb{
			{Label: "Policies", URL: "/ui/policies"}, {Label: name, URL: page.URL("/ui/policies/edit", "name", name)},
		},
	})
}
