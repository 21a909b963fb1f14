package identityui

import (
	"net/url"

	"github.com/tokengrove/grove/httpapi/person"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// groupPage is the content of the page of a group.
type groupPage struct {
	*object
	Entities, Children, Parents listing
	Methods                     []alias
	Can                         struct{ Edit, Delete, Alias, Search bool }
	Form                        url.Values // of a refused change
	Err                         error
}

// EditsMembers reports whether the page offers to add and remove members.
func (p *groupPage) EditsMembers() bool { return p.Can.Edit && !p.External() }

func showGroup(c *page.Context, g *object) error {
	return renderGroup(c, g, nil)
}

func renderGroup(c *page.Context, g *object, refusal error) (err error) {
	p := &groupPage{object: g, Form: c.Request.PostForm, Err: refusal}
	path := groups.path(g.ID).String()
	can := c.CanEach(page.Need(path, "update"), page.Need(path, "delete"), page.Need(groups.aliasPath(), "update"),
		needTokens)
	p.Can.Edit, p.Can.Delete, p.Can.Alias, p.Can.Search = can[0], can[1], can[2], can[3]
	if p.Can.Alias && g.External() && g.Alias.ID == "" {
		p.Methods = loginMethods(c)
	}
	if p.Entities, err = entities.searchRelated(c, url.Values{"group": {g.ID}, "search": searchText(c)},
		"after"); err != nil {
		return err
	}
	if p.Children, err = groups.searchRelated(c, url.Values{"parent": {g.ID}}, "subgroups"); err != nil {
		return err
	}
	if p.Parents, err = groups.searchRelated(c, url.Values{"subgroup": {g.ID}}, "parents"); err != nil {
		return err
	}
	return c.Render(page.View{
		Template: "group", Title: g.Name, Crumbs: groups.crumbs(nil), Data: p, Status: page.Status(refusal),
		Assets: assets, Found: p.Entities.Count > 0,
	})
}

// changeGroup receives the small forms on the page of a group.
func changeGroup(c *page.Context, g *object) (err error) {
	var done string
	switch action := c.Form("action"); action {
	case "add-entity":
		done, err = "Added the member.", entities.addMember(c, g)
	case "add-group":
		done, err = "Added the subgroup.", groups.addMember(c, g)
	case "remove-entity":
		done, err = "Removed the member.", entities.changeMember(c, g, c.Form("id"), true)
	case "remove-group":
		done, err = "Removed the subgroup.", groups.changeMember(c, g, c.Form("id"), true)
	case "add-alias":
		done, err = "Linked the group. Users become members at their next login.", groups.addAlias(c, g)
	case "remove-alias":
		done, err = "Unlinked the group.", groups.removeAlias(c, g.Alias.ID)
	default:
		err = errUnknownAction
	}
	if err != nil {
		return renderGroup(c, g, err)
	}
	return c.RedirectWithFlash(groups.URL+"/"+g.ID, done)
}

func (k kind) addMember(c *page.Context, g *object) error {
	member, err := k.find(c, c.Form(k.Noun))
	if err != nil {
		return err
	}
	return k.changeMember(c, g, member.ID, false)
}

// changeMember adds or removes a member of this kind.
func (k kind) changeMember(c *page.Context, g *object, id string, remove bool) error {
	change := person.MemberChange{Group: g.ID, IDs: []string{id}, Subgroups: k.Noun == groups.Noun, Remove: remove}
	_, _, err := change.Apply(func(_, _ string, body map[string]any, _ any) error {
		err := c.Write(groups.path(g.ID), body, nil)
		return person.WithStatus(page.Status(err), err)
	}, func() (m person.Members, err error) {
		err = c.Read(groups.path(g.ID), nil, &m)
		return m, err
	})
	return err
}
