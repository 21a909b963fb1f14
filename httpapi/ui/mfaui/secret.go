package mfaui

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/ui/authenticator"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// pageSize is the number of entities in a table.
const pageSize = 100

// secret describes the secret of an entity.
type secret struct {
	Entity      string `json:"entity_id"`
	Name        string
	Created     time.Time `json:"creation_time"`
	LockedUntil time.Time `json:"locked_until"`
}

// secretsPage is the dot of secrets.html.
type secretsPage struct {
	Method     method
	Secrets    []secret
	After      string // the entity after which the next page begins; "" on the last page
	LockedOnly bool
	Entity     string // as typed into the form
	Err        error
}

func secretsURL(c *page.Context) string {
	return home + "/secrets?id=" + url.QueryEscape(c.Query("id"))
}

func showSecrets(c *page.Context) error { return renderSecrets(c, nil) }

func renderSecrets(c *page.Context, refused error) (err error) {
	p := &secretsPage{LockedOnly: c.Query("locked") != "", Entity: c.Form("entity"), Err: refused}
	if p.Method, err = readMethod(c); err != nil {
		return err
	}
	query := url.Values{
		"after": {c.Query("after")}, "limit": {strconv.Itoa(pageSize + 1)},
		"locked": {strconv.FormatBool(p.LockedOnly)},
	}
	if p.Secrets, err = list[secret](c, page.Path(totpPath, p.Method.ID, "entities"), query); err != nil {
		return err
	}
	if len(p.Secrets) > pageSize {
		p.Secrets, p.After = p.Secrets[:pageSize], p.Secrets[pageSize-1].Entity
	}
	return c.Render(page.View{
		Template: "secrets", Title: "Authenticators of " + p.Method.Label(),
		Crumbs: []page.Crumb{homeCrumb}, Status: page.Status(refused), Data: p,
	})
}

func enrollSelf(c *page.Context) error {
	return generateKey(c, "generate", map[string]string{"method_id": c.Form("method_id")}, home)
}

func enrollEntity(c *page.Context) error {
	id, err := entityID(c, c.Form("entity"))
	if err == nil {
		err = generateKey(c, "admin-generate", map[string]string{"method_id": c.Query("id"), "entity_id": id},
			secretsURL(c))
	}
	if page.IsRefusal(err) {
		return renderSecrets(c, err)
	}
	return err
}

// entityID returns the ID of the entity with the given ID or name. Surrounding spaces count only if
// an entity has them in its name.
func entityID(c *page.Context, text string) (string, error) {
	if _, isID := identity.ParseID(text); isID {
		return text, nil
	}
	var entity struct{ ID string }
	err := c.Write(page.Path("identity/lookup/entity"), map[string]string{"name": text}, &entity)
	if trimmed := strings.TrimSpace(text); entity.ID == "" && trimmed != text {
		return entityID(c, trimmed)
	}
	if err == nil && entity.ID == "" {
		if alias := c.AliasLookup(text); alias != nil {
			err = c.Write(page.Path("identity/lookup/entity"), alias, &entity)
		}
	}
	if err == nil && entity.ID == "" {
		err = page.Errorf(http.StatusNotFound, "No entity has this name.")
	}
	return entity.ID, err
}

// keyPage is the dot of key.html.
type keyPage struct {
	Key  authenticator.Key
	Next string
}

func generateKey(c *page.Context, verb string, body map[string]string, next string) error {
	p := keyPage{Next: next}
	if err := c.Write(page.Path(totpPath, verb), body, &p.Key); err != nil {
		return err
	}
	if p.Key.URL == "" {
		return page.Errorf(http.StatusConflict,
			"The entity already has an authenticator for this method. An administrator must remove it first.")
	}
	return c.Render(page.View{
		Template: "key", Title: "Set up the authenticator", Crumbs: []page.Crumb{homeCrumb}, Data: p,
	})
}

func confirmDestruction(c *page.Context, m method) error {
	consequences := "Its passcodes stop working at once. " +
		"The entity cannot pass enforcements of this method until it has a new authenticator."
	if m.SelfEnrollment {
		consequences += " The method allows self-enrollment, " +
			"so the next login with the entity's credentials can set one up."
	}
	return confirm(c, "Remove the authenticator of "+c.Query("entity")+"?",
		confirmation{consequences, "Remove authenticator", secretsURL(c)})
}

func destroySecret(c *page.Context) error {
	return changeSecret(c, "admin-destroy", "The authenticator is removed.")
}

func unlockSecret(c *page.Context) error {
	return changeSecret(c, "admin-unlock", "The lockout has ended.")
}

func changeSecret(c *page.Context, verb, done string) error {
	if err := c.Write(page.Path(totpPath, verb),
		map[string]string{"method_id": c.Query("id"), "entity_id": c.Query("entity")}, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(secretsURL(c), done)
}
