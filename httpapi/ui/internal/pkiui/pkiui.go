// Package pkiui has the pages of a PKI mount that need more than a generated form: its issuers, and
// the requests for certificates. Package settings has its roles and its configuration.
//
// Contract: no page shows the key of a CA. The key of a new certificate appears only in the answer to
// the form that has asked for it.
package pkiui

import (
	"cmp"
	"embed"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/internal/camount"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

// Family returns the pages of this package.
func Family() page.Family {
	route := camount.PKI.Route
	routes := []page.Route{route("", showIssuers, nil)}
	for _, t := range tasks {
		routes = append(routes, route(t.Verb, t.serve, t.serve))
	}
	return page.Family{Name: "pkiui", Files: files, Routes: routes}
}

// issuer is an entry of the list of issuers.
type issuer struct {
	ID              string    `json:"-"`
	Name            string    `json:"issuer_name"`
	KeyID           string    `json:"key_id"`
	IsDefault       bool      `json:"is_default"`
	NotAfter        time.Time `json:"not_after"`
	Subject, Issuer string
	Revoked         bool

	CanRead, Expired bool `json:"-"`
}

// issuersPage is the dot of issuers.html.
type issuersPage struct {
	Mount   camount.Mount
	Issuers []issuer
	Tasks   []*task // those that the user may do, apart from issueTask

	CanIssue, CanSetDefault, CanDisable, CanSearch bool
}

func showIssuers(c *page.Context, m camount.Mount) (err error) {
	p := issuersPage{Mount: m, CanIssue: len(usableRoles(c, m)) > 0}
	if p.Issuers, err = listIssuers(c, m); err != nil {
		return err
	}
	needs := []page.Permission{
		page.Need(m.Path("config/issuers").String(), "update"), page.Need("sys/mounts/"+m.Name, "delete"),
		page.Need("sys/grove/certificates", "read", "sudo"),
	}
	for _, t := range caTasks {
		needs = append(needs, page.Need(m.Path(t.path).String(), "update"))
	}
	for _, i := range p.Issuers {
		needs = append(needs, page.Need(m.Path("issuer/"+i.ID).String(), "read"))
	}
	can := c.CanEach(needs...)
	p.CanSetDefault, p.CanDisable, p.CanSearch, can = can[0], can[1], can[2], can[3:]
	for n, t := range caTasks {
		if can[n] && (len(p.Issuers) > 0 || !t.needsIssuer) {
			p.Tasks = append(p.Tasks, t)
		}
	}
	for n := range p.Issuers {
		p.Issuers[n].CanRead = can[len(caTasks)+n]
	}
	return m.Render(c, page.View{Template: "issuers", Data: p})
}

// listIssuers returns the default issuer first, and then the others by their end.
func listIssuers(c *page.Context, m camount.Mount) (issuers []issuer, err error) {
	byID, err := catalog.KeyInfo[issuer](c, m.Path("issuers"), nil)
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		i := byID[id]
		i.ID, i.Expired = id, i.NotAfter.Before(time.Now())
		issuers = append(issuers, i)
	}
	rank := map[bool]int{true: 0, false: 1}
	slices.SortStableFunc(issuers, func(a, b issuer) int {
		return cmp.Or(rank[a.IsDefault]-rank[b.IsDefault], b.NotAfter.Compare(a.NotAfter))
	})
	return issuers, err
}
