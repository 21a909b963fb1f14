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
	// TabOf is the URL of the entry whose page has this one as a tab. A user who cannot see that entry
	// gets this link in the menu instead.
	TabOf string
	// Tab names the first tab of an entry that has further ones.
	Tab string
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

// entryOf returns the entry of the menu that leads to a link. That is the link itself unless it is a tab.
func (n *navigation) entryOf(link Link) Link {
	if i := slices.IndexFunc(n.Links, func(entry Link) bool { return entry.URL == link.TabOf }); i >= 0 {
		return n.Links[i]
	}
	return link
}

func (n *navigation) isTab(link Link) bool { return n.entryOf(link).URL != link.URL }

// Entry returns the entry of the menu that the page belongs to.
func (n *navigation) Entry() Link { return n.entryOf(n.Current) }

// AllTabs returns the links that the menu omits, and that the search finds nevertheless.
func (n *navigation) AllTabs() []Link {
	return slices.DeleteFunc(slices.Clone(n.Links), func(link Link) bool { return !n.isTab(link) })
}

// tab leads to one part of a page.
type tab struct {
	Label, URL string
	Current    bool
}

// tabs returns the tabs of the current entry with a query in their addresses, or nil if it has only one.
func (n *navigation) tabs(query string) (tabs []tab) {
	entry := n.Entry()
	for _, link := range n.AllTabs() {
		if link.TabOf == entry.URL {
			tabs = append(tabs, tab{link.Label, link.URL + query, link.URL == n.Current.URL})
		}
	}
	if tabs == nil {
		return nil
	}
	return append([]tab{{entry.Tab, entry.URL + query, entry.URL == n.Current.URL}}, tabs...)
}

// Groups returns the entries of the menu by group. A short menu has only one, without a name.
func (n *navigation) Groups() (groups []linkGroup) {
	entries := slices.DeleteFunc(slices.Clone(n.Links), n.isTab)
	if len(entries) <= maxUnfoldedLinks {
		return []linkGroup{{Links: entries}}
	}
	for _, link := range entries {
		i := slices.IndexFunc(groups, func(g linkGroup) bool { return g.Name == link.Group })
		if i < 0 {
			i, groups = len(groups), append(groups, linkGroup{Name: link.Group})
		}
		groups[i].Links = append(groups[i].Links, link)
	}
	return groups
}
