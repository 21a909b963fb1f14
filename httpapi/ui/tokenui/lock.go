package tokenui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// placeholderLock stands for the name of a lock until the user has chosen one.
const placeholderLock = "new"

var needCreateLock = page.Need(locksPath+placeholderLock, "update", "sudo")

// lock is a lock as the API describes it.
type lock struct {
	Name, Filter, Reason string
	Descendants          bool
	Created              time.Time
	Expires              *time.Time `json:"expire_time"`
	Tokens               int        // 0 in a list
}

func lockPath(name string) page.APIPath { return page.Path(locksPath, name).Sudo() }

// listLocks returns the locks by name. Unlike reading one, it needs no scan.
func listLocks(c *page.Context) (map[string]lock, error) {
	return catalog.KeyInfo[lock](c, page.Path(locksPath).Sudo(), nil)
}

// describeLocks returns the named locks. They have only names if the user may not list locks.
func describeLocks(c *page.Context, names []string) (locks []lock) {
	if len(names) == 0 {
		return nil
	}
	known, _ := listLocks(c)
	for _, name := range names {
		locks = append(locks, cmp.Or(known[name], lock{Name: name}))
	}
	return locks
}

func showLocks(c *page.Context) error {
	locks, err := listLocks(c)
	if err != nil {
		return err
	}
	data := map[string]any{"Locks": locks, "CanCreate": c.Can(needCreateLock)}
	return c.Render(page.View{Template: "locks", Title: "Locks", Data: data, Assets: []string{"tokens.css"}})
}

func showLock(c *page.Context) error {
	var l lock
	path := lockPath(c.Request.PathValue("name"))
	if err := c.Read(path, nil, &l); err != nil {
		return err
	}
	data := map[string]any{"Lock": l, "CanRemove": c.Can(page.Need(path.String(), "delete", "sudo"))}
	return c.Render(page.View{
		Template: "unlock", Title: l.Name, Data: data, Crumbs: []page.Crumb{{Label: "Locks", URL: locksURL}},
	})
}

func removeLock(c *page.Context) error {
	name := c.Request.PathValue("name")
	if err := c.Delete(lockPath(name)); err != nil {
		return err
	}
	return c.RedirectWithFlash(locksURL, fmt.Sprintf("Removed the lock %s.", name))
}

// lockCreation is the action that suspends tokens.
type lockCreation struct{}

func (lockCreation) verb() string { return "Lock" }

// locksDescendants reads the choice from the address, because the dry run depends on it.
func locksDescendants(c *page.Context) bool { return c.Query("descendants") != "false" }

// ToggleDescendantsURL returns the address of the dry run with the other choice.
func (p *actionPage) ToggleDescendantsURL() string {
	if p.Descendants {
		return p.Target.ActionURL("lock") + "&descendants=false"
	}
	return p.Target.ActionURL("lock")
}

func (lockCreation) dryRun(c *page.Context, t target) (*effect, error) {
	name := cmp.Or(strings.TrimSpace(c.Form("name")), placeholderLock)
	return postForEffect(c, lockPath(name), map[string]any{
		"filter": t.Filter.Text, "descendants": locksDescendants(c), "dry_run": true, "summary": true,
	})
}

func (lockCreation) apply(c *page.Context, t target, expect *int) error {
	name := strings.TrimSpace(c.Form("name"))
	if err := checkLockName(c, name); err != nil {
		return err
	}
	body := map[string]any{
		"filter": t.Filter.Text, "descendants": locksDescendants(c), "reason": c.Form("reason"),
		"ttl": strings.TrimSpace(c.Form("ttl")),
	}
	if expect != nil {
		body["expect"] = *expect
	}
	e, err := postForEffect(c, lockPath(name), body)
	if err != nil {
		return err
	}
	message := fmt.Sprintf("Locked %s.", page.Count(e.Tokens, "token", "tokens"))
	return c.RedirectWithFlash(t.BackURL(), message, e.Warnings...)
}

var errLockUnverified = page.Errorf(http.StatusBadRequest,
	"Your token can neither read nor list locks, so the name may be taken. Replacing a lock releases its tokens.")

// checkLockName returns an error if a write could replace a lock. It avoids status 409, which in an
// action means that the number of tokens has changed.
func checkLockName(c *page.Context, name string) error {
	err := catalog.CheckFree(c, page.Path(locksPath).Sudo(), name)
	switch {
	case errors.Is(err, catalog.ErrTaken):
		return page.Errorf(http.StatusBadRequest, "A lock named %s exists already. Choose another name.", name)
	case errors.Is(err, catalog.ErrUnverified):
		return errLockUnverified
	}
	return err
}

// AsksToOverwrite reports whether the user must accept that the name of a lock may be taken.
func (p *actionPage) AsksToOverwrite() bool {
	return errors.Is(p.Err, errLockUnverified) || p.Form.Has("overwrite")
}
