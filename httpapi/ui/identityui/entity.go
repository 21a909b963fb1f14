package identityui

import (
	"cmp"
	"net/http"
	"net/url"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

const ownersPath = "sys/grove/entities"

var errUnknownAction = page.Errorf(http.StatusBadRequest, "The form names no action. Reload the page.")

// holdings are the tokens and leases of an entity.
type holdings struct {
	Tokens, Trees, Leases int
	LargestTrees          []struct {
		Accessor, Label, Path string
		Expires               *time.Time `json:"expire_time"`
		Tokens                int
	} `json:"largest_trees"`
	FirstLeases []struct {
		ID, Accessor string
		Expires      time.Time `json:"expire_time"`
	} `json:"first_leases"`
	Denied error
}

// token is a row in the sample of a revocation.
type token struct {
	wire.TokenData
	OwnerLabel string `json:"owner_label"`
}

// Name returns a text for links.
func (t token) Name() string { return t.Label(t.OwnerLabel) }

// entityPage is the content of the page of an entity.
type entityPage struct {
	*object
	Holdings holdings
	Groups   listing
	Methods  []alias
	Can      struct{ Edit, Delete, Alias, Merge, Offboard, Search bool }
	Form     url.Values // of a refused change
	Err      error
}

// GroupPolicies returns the policies of the entity's groups, if the page has all of those groups.
func (p *entityPage) GroupPolicies() (names []string) {
	if p.Groups.Shown() < p.Groups.Count {
		return nil
	}
	for _, g := range p.Groups.Groups {
		names = wire.Union(names, g.Policies)
	}
	return names
}

func showEntity(c *page.Context) error {
	o, err := entities.read(c)
	if page.Status(err) == http.StatusNotFound {
		return showUnstored(c, err)
	} else if err != nil {
		return err
	}
	return renderEntity(c, o, nil)
}

// showUnstored serves the ID of a token whose entity is not stored under that ID.
func showUnstored(c *page.Context, notFound error) error {
	var h struct{ Entity object }
	id := c.Request.PathValue("id")
	switch err := c.Read(page.Path(ownersPath, id).Sudo(), nil, &h); {
	case err != nil:
		return notFound
	case h.Entity.ID != id:
		return c.Redirect(entities.URL + "/" + h.Entity.ID) // it was merged
	}
	return c.Render(page.View{Template: "unstored", Title: "No stored entity", Crumbs: entities.crumbs(nil), Data: id})
}

func renderEntity(c *page.Context, o *object, refusal error) (err error) {
	p := &entityPage{object: o, Form: c.Request.PostForm, Err: refusal}
	path := entities.path(o.ID).String()
	can := c.CanEach(page.Need(path, "update"), page.Need(path, "delete"), page.Need(entities.aliasPath(), "update"),
		page.Need(mergePath, "update", "sudo"), page.Need(offboardPath(o.ID).String(), "update", "sudo"), needTokens)
	p.Can.Edit, p.Can.Delete, p.Can.Alias, p.Can.Merge, p.Can.Offboard, p.Can.Search = can[0], can[1], can[2], can[3],
		can[4], can[5]
	if p.Can.Alias {
		p.Methods = loginMethods(c)
	}
	if p.Holdings.Denied, err = optional(c.Read(page.Path(ownersPath, o.ID).Sudo(), nil, &p.Holdings)); err != nil {
		return err
	}
	if p.Groups, err = groups.searchRelated(c, url.Values{"entity": {o.ID}}, "groups"); err != nil {
		return err
	}
	return c.Render(page.View{
		Template: "entity", Title: o.Label(), Crumbs: entities.crumbs(nil), Data: p,
		Status: page.Status(refusal), Assets: assets,
	})
}

// changeEntity receives the small forms on the page of an entity.
func changeEntity(c *page.Context, o *object) (err error) {
	var done string
	switch action := c.Form("action"); action {
	case "disable":
		done, err = "Disabled. Every node refuses its tokens and logins.", c.Write(entities.path(o.ID),
			map[string]bool{"disabled": true}, nil)
	case "enable":
		done, err = "Enabled.", c.Write(entities.path(o.ID), map[string]bool{"disabled": false}, nil)
	case "add-alias":
		done, err = "Added the alias.", entities.addAlias(c, o)
	case "remove-alias":
		done, err = "Removed the alias.", entities.removeAlias(c, c.Form("id"))
	default:
		err = errUnknownAction
	}
	if err != nil {
		return renderEntity(c, o, err)
	}
	return c.RedirectWithFlash(entities.URL+"/"+o.ID, done)
}

const mergePath = "identity/entity/merge"

// merge asks for another entity, shows it, and merges it into the entity of the address.
func merge(c *page.Context, into *object) (err error) {
	var from *object
	text := cmp.Or(c.Form("from"), c.Query("from"))
	if text != "" {
		from, err = entities.find(c, text)
	}
	if from != nil && err == nil && c.Posted() {
		if err = c.Write(page.Path(mergePath),
			map[string]any{"to_entity_id": into.ID, "from_entity_ids": []string{from.ID}}, nil); err == nil {
			return c.RedirectWithFlash(entities.URL+"/"+into.ID, "Merged "+from.Label()+" into this entity.")
		}
	}
	data := map[string]any{"Into": into, "From": from, "Text": text, "Err": err}
	return c.Render(page.View{
		Template: "merge", Title: "Merge into " + into.Label(), Crumbs: entities.crumbs(into), Data: data,
		Status: page.Status(err), Assets: assets,
		Found: from != nil && err == nil,
	})
}
