package certificateui

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const pageSize = 50

// criteria are the fields of the search form that are also parameters of the API.
var criteria = []string{"name", "expires_within", "mount", "role", "issuer", "owner", "accessor", "serial_number"}

// status is a choice of the field "status", with the parameters that it stands for.
type status struct {
	Value, Label string
	query        url.Values
}

var statuses = []status{
	{"", "Any", nil},
	{"valid", "Valid", url.Values{"revoked": {"false"}, "is_issuer": {"false"}}},
	{"tied", "Valid and tied to a token", url.Values{"revoked": {"false"}, "tied": {"true"}}},
	{"revoked", "Revoked", url.Values{"revoked": {"true"}}},
	{"issuer", "Issuers", url.Values{"is_issuer": {"true"}}},
}

// listing is one page of a search.
type listing struct {
	Certificates []*certificate
	Count        int
	Next         string
}

// foldIssuers shows a CA once. A search finds it as an issuer, and as a certificate of the mount that
// has signed it. Both expire together, so they are neighbors. The count of a search with several pages
// stays that of the API, so that all pages agree.
func (l *listing) foldIssuers() {
	all := slices.Clone(l.Certificates)
	l.Certificates = slices.DeleteFunc(l.Certificates, func(c *certificate) bool {
		i := slices.IndexFunc(all, func(issuer *certificate) bool {
			return issuer.IsIssuer && issuer.Serial == c.Serial && issuer.CommonName == c.CommonName &&
				issuer.Expires.Equal(c.Expires)
		})
		if c.IsIssuer || i < 0 {
			return false
		}
		issuer := all[i]
		issuer.Owner, issuer.EntityID, issuer.Revoked = c.Owner, c.EntityID, cmp.Or(issuer.Revoked, c.Revoked)
		if c.Mount != issuer.Mount || c.Issuer != issuer.Issuer {
			issuer.Signed = c
		}
		return true
	})
	if l.Count == len(all) {
		l.Count = len(l.Certificates)
	}
}

// listPage is the content of the list.
type listPage struct {
	listing
	Criteria map[string]string // those that are set, with "status"
	Statuses []status
	// FirstURL and NextURL lead to other pages. They are empty if there is none.
	FirstURL, NextURL string
	Err               error // of the criteria
}

// HasMoreCriteria reports whether a field below the fold of the form is set.
func (p *listPage) HasMoreCriteria() bool {
	return len(p.Criteria) > 1 || len(p.Criteria) == 1 && p.Criteria["name"] == ""
}

func showList(c *page.Context) error {
	p := &listPage{Criteria: map[string]string{}, Statuses: statuses}
	query := url.Values{"limit": {strconv.Itoa(pageSize)}, "after": {c.Query("after")}}
	for _, name := range criteria {
		if value := strings.TrimSpace(c.Query(name)); value != "" {
			p.Criteria[name], query[name] = value, []string{value}
		}
	}
	for _, s := range statuses[1:] {
		if s.Value == c.Query("status") {
			p.Criteria["status"] = s.Value
			maps.Copy(query, s.query)
		}
	}
	p.Err = c.Read(page.Path(searchPath).Sudo(), query, &p.listing)
	if p.Err != nil && page.Status(p.Err) != http.StatusBadRequest {
		return p.Err
	}
	p.foldIssuers()
	p.FirstURL, p.NextURL = catalog.PageLinks(c, listURL, "after", p.Next)
	return c.Render(page.View{
		Template: "list", Title: "Certificates", Data: p, Found: p.Count > 0, Status: page.Status(p.Err),
	})
}

// Shown returns the number of certificates on the page, for the template "cursor-pager".
func (p *listPage) Shown() int { return len(p.Certificates) }
