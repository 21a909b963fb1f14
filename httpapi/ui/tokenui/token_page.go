package tokenui

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const leasesPerPage = "20"

var tokenAssets = slices.Concat([]string{"tokens.css", "usage.css"}, treeAssets)

// tokenPage is the content of the pages about one token.
type tokenPage struct {
	Lineage lineage
	Subtree subtree
	Leases  leaseList

	CanSearchCertificates bool
	Locks                 []lock
	Budgets               []budgetView
	Offers                offers
	Usage                 *tokenUsage // nil if the token does not track it
	Holder                holderOffers
	Own                   bool // the user has signed in with the token
	// These errors hide the parts that the user may not read.
	SubtreeDenied, LeasesDenied error
}

type leaseList struct {
	Leases []struct {
		ID      string
		Issued  time.Time `json:"issue_time"`
		Expires time.Time `json:"expire_time"`
	}
	Next string
}

func showToken(c *page.Context) (err error) {
	accessor := c.Request.PathValue("accessor")
	if accessor == "self" {
		accessor = c.Session.Accessor
	}
	p := &tokenPage{Own: accessor == c.Session.Accessor}
	if p.Lineage, err = readLineage(c, accessor); err == nil && accessor != "" {
		err = p.readRelations(c)
	}
	if err == nil {
		err = p.readStatus(c)
	}
	if err != nil {
		return explainEnded(c, err)
	}
	title := p.Lineage.Token.Name()
	if p.Own && p.Lineage.Denied != nil { // a lookup does not name the owner
		title = c.Session.Name
	}
	return c.Render(page.View{
		Template: "token", Title: title, Data: p, Crumbs: p.Offers.crumbs(), Assets: tokenAssets,
	})
}

// readRelations loads the descendants, leases and locks of a service token.
func (p *tokenPage) readRelations(c *page.Context) error {
	t := p.Lineage.Token
	p.Offers, p.Locks = offersFor(c, target{Token: &t}), describeLocks(c, t.Locks)
	if t.TrackUsage {
		p.Usage = readUsage(c, t.Accessor)
	}
	p.Holder = holderOffersFor(c, t, p.Offers)
	p.Subtree, p.SubtreeDenied = readOutline(c, t)
	query := page.Parameters("limit", leasesPerPage, "after", c.Query("leases"))
	p.LeasesDenied = c.Read(page.Path(tokensPath, t.Accessor, "leases").Sudo(), query, &p.Leases)
	p.CanSearchCertificates = p.LeasesDenied == nil && c.Can(page.Need("sys/grove/certificates", "read", "sudo"))
	return cmp.Or(page.Ignore(p.SubtreeDenied, http.StatusForbidden), page.Ignore(p.LeasesDenied, http.StatusForbidden))
}

// searchLink is a value that links to the tokens that share it.
type searchLink struct{ Value, URL string }

// Similar returns a link to a search for a value. It has no URL if the user may not search.
func (p *tokenPage) Similar(field, operator, value string) searchLink {
	if !p.Offers.Search {
		return searchLink{Value: value}
	}
	return searchLink{value, page.URL(tokensURL, "filter", condition(field, operator, value))}
}

// Complete reports whether the lineage reaches the top of its tree.
func (l lineage) Complete() bool {
	return l.Token.Orphan || len(l.Ancestors) > 0 && l.Ancestors[0].Orphan
}

// End returns the earliest expiry of the token and its ancestors, nil if there is none. Without the
// permission to read the lineage, it is the token's own.
func (l lineage) End() *time.Time { return l.Token.ExpireTime }

// moment is an entry of a time line.
type moment struct {
	Label  string
	Time   time.Time
	Future bool
}

// Timeline returns the known moments of the token's life in order.
func (l lineage) Timeline() (moments []moment) {
	add := func(label string, at *time.Time, future bool) {
		if at != nil && !at.IsZero() {
			moments = append(moments, moment{label, *at, future})
		}
	}
	t := l.Token
	add("Created", new(t.Created()), false)
	add("Last renewed", t.LastRenewal, false)
	add("Rotated", &t.RotationTime, false)
	add("Previous key ends", &t.PreviousKeyEnd, true)
	add("Last used", &t.LastUsed, false)
	add("Expires", t.ownExpiry(), true)
	if t.EndsWithAncestor {
		add("Ends with an ancestor", l.End(), true)
	}
	if t.ExplicitMaxTTL > 0 {
		add("Limit of renewals", new(t.Created().Add(time.Duration(t.ExplicitMaxTTL)*time.Second)), true)
	}
	slices.SortStableFunc(moments[1:], func(a, b moment) int { return cmp.Compare(a.Time.Unix(), b.Time.Unix()) })
	return moments
}

// PercentElapsed returns the part of the lifetime that is over. The token must have an End.
func (l lineage) PercentElapsed() int {
	created := l.Token.Created()
	return int(100 * time.Since(created).Seconds() / l.End().Sub(created).Seconds())
}
