package page

import (
	"slices"
	"strings"
)

// Link is an entry of the navigation. It is hidden from users without its permission.
type Link struct {
	Group, Label, URL, Icon string
	Needs                   Permission
	// Or lists other permissions, each of which shows the link.
	Or []Permission
	// OrIf, if it is set, decides for users without these permissions. Needs may then be zero.
	OrIf func(c *Context) bool
}

func (l Link) isShown(c *Context, granted grants) bool {
	hasNeeds := granted.allow(l.Needs) && (l.Needs.Path != "" || l.OrIf == nil)
	return hasNeeds || slices.ContainsFunc(l.Or, granted.allow) || l.OrIf != nil && l.OrIf(c)
}

// Crumb links to a page above the current one.
type Crumb struct{ Label, URL string }

// navigation holds the links that a user sees.
type navigation struct {
	Groups  []linkGroup
	Current string // the URL of the link that the page belongs to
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
	return nav, nil
}

func (n *navigation) add(link Link, pagePath string) {
	i := slices.IndexFunc(n.Groups, func(g linkGroup) bool { return g.Name == link.Group })
	if i < 0 {
		i, n.Groups = len(n.Groups), append(n.Groups, linkGroup{Name: link.Group})
	}
	n.Groups[i].Links = append(n.Groups[i].Links, link)
	if (pagePath == link.URL || strings.HasPrefix(pagePath, link.URL+"/")) && len(link.URL) > len(n.Current) {
		n.Current = link.URL
	}
}
