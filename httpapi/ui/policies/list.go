package policies

import (
	"time"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// list is the data of list.html.
type list struct {
	Listing  catalog.Listing
	Inactive map[string]bool
	// Counts is empty unless Counted is set. The page reads no single policies instead, because a read for
	// each row would exhaust the viewer's rate limit.
	Counts  wire.PolicyCounts
	Counted bool

	CanCreate, CanTest, CanReview bool
}

func showList(c *page.Context) error {
	names, err := c.List(listPath)
	if err != nil {
		return err
	}
	can := c.CanEach(needTester, needReview)
	l := &list{
		Listing: catalog.NewListing(c, names), Inactive: inactivePolicies(c),
		CanCreate: catalog.CanCreate(c, listPath), CanTest: can[0], CanReview: can[1],
	}
	if l.CanReview { // after an error, the page is usable without the numbers
		l.Counted = c.Read(page.Path(wire.AccessHoldersPath).Sudo(), page.Parameters("counts", "true"), &l.Counts) == nil
	}
	return c.Render(page.View{
		Template: "list", Title: "Policies", Found: l.Listing.Matches > 0, Data: l,
		Assets: []string{"list.css"},
	})
}

// End returns the expiration of a policy. It is zero for none, and nil if the user may not know it.
func (l *list) End(name string) *time.Time {
	switch count := l.Counts.Policies[name]; {
	case count != nil && count.Readable:
		return &count.Expiration
	case builtIn[name] != "":
		return new(time.Time)
	}
	return nil
}

// Holders returns a text such as "2 groups" for each kind of holder that a policy has.
func (l *list) Holders(name string) (texts []string) {
	count := l.Counts.Policies[name]
	if count == nil {
		return nil
	}
	add := func(n int, singular, plural string) {
		if n > 0 {
			texts = append(texts, page.Count(n, singular, plural))
		}
	}
	add(count.Holders[wire.HolderGroup], "group", "groups")
	add(count.Holders[wire.HolderEntity], "entity", "entities")
	add(count.Holders[wire.HolderLoginRole]+count.Holders[wire.HolderTokenRole], "role or user", "roles or users")
	add(count.Holders[wire.HolderOffer], "offer", "offers")
	add(count.Holders[wire.HolderToken], "token", "tokens")
	return texts
}
