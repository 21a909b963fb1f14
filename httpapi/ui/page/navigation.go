package page

import (
	"slices"
	"strings"
)

// The groups of the menu, one for each job. Links without a group stand above them.
const (
	TokensGroup     = "Tokens"
	CustomersGroup  = "Customers"
	SecretsGroup    = "Secrets"
	PeopleGroup     = "People"
	PoliciesGroup   = "Policies"
	OperationsGroup = "Operations"
)

var groupOrder = []string{"", TokensGroup, CustomersGroup, SecretsGroup, PeopleGroup, PoliciesGroup, OperationsGroup}

// maxUnfoldedLinks is the length of the longest menu that shows all its links at once. A longer one
// shows those of one group.
const maxUnfoldedLinks = 8

// Link is an entry of the navigation. It is hidden from users without its permission, and on a
// standby that refuses its page.
type Link struct {
	Group, Label, URL, Icon string
	Needs                   Permission
	// Or lists other permissions, each of which shows the link.
	Or []Permission
	// OrIf, if it is set, decides for users without these permissions. Needs may then be zero.
	OrIf func(c *Context) bool
	// Find, if it is set, adds the objects of the page to the search of users who see the link.
	Find Finder
}

func (l Link) isShown(c *Context, granted grants) bool {
	if c.Node.Standby() && !c.site.onStandby[l.URL] {
		return false
	}
	hasNeeds := granted.allow(l.Needs) && (l.Needs.Path != "" || l.OrIf == nil)
	return hasNeeds || slices.ContainsFunc(l.Or, granted.allow) || l.OrIf != nil && l.OrIf(c)
}

// Crumb links to a page above the current one.
type Crumb struct{ Label, URL string }

// navigation holds the links that a user sees.
type navigation struct {
	Links   []Link // sorted by group
	Current Link   // the link that the page belongs to
}

type linkGroup struct {
	Name  string
	Links []Link
}

// navigation fails only if the session has ended.
func (c *Context) navigation() (*navigation, error) {
	var needs []Permission
	for _, link := range c.site.links {
		needs = append(append(needs, link.Needs), link.Or...)
	}
	granted, err := c.readGrants(needs)
	if ended := c.Session.endedBy(err); ended != nil {
		return nil, ended
	}
	nav := new(navigation)
	for _, link := range c.site.links {
		if link.isShown(c, granted) {
			nav.add(link, c.Request.URL.Path)
		}
	}
	slices.SortStableFunc(nav.Links, func(a, b Link) int { return groupRank(a.Group) - groupRank(b.Group) })
	return nav, nil
}

// groupRank puts unknown groups last.
func groupRank(name string) int {
	if i := slices.Index(groupOrder, name); i >= 0 {
		return i
	}
	return len(groupOrder)
}

func (n *navigation) add(link Link, pagePath string) {
	n.Links = append(n.Links, link)
	if (pagePath == link.URL || strings.HasPrefix(pagePath, link.URL+"/")) && len(link.URL) > len(n.Current.URL) {
		n.Current = link
	}
}

// Groups returns the links by group. A short menu has only one, without a name.
func (n *navigation) Groups() (groups []linkGroup) {
	if len(n.Links) <= maxUnfoldedLinks {
		return []linkGroup{{Links: n.Links}}
	}
	for _, link := range n.Links {
		i := slices.IndexFunc(groups, func(g linkGroup) bool { return g.Name == link.Group })
		if i < 0 {
			i, groups = len(groups), append(groups, linkGroup{Name: link.Group})
		}
		groups[i].Links = append(groups[i].Links, link)
	}
	return groups
}
