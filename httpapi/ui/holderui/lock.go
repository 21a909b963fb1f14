package holderui

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const ownLocksPath = "sys/grove/own/locks/"

// lockForm is the dot of lock.html.
type lockForm struct {
	Tokens      int // that the lock would cover
	Reason, TTL string
	Err         error
}

// serveLock shows the dry run of a lock on one of the user's tokens, and then makes the lock.
func serveLock(c *page.Context) error {
	var t tokenRow
	if err := c.Read(page.Path(ownTokensPath, c.Query("accessor")), nil, &t); err != nil {
		return err
	}
	f := &lockForm{Reason: strings.TrimSpace(c.Form("reason")), TTL: strings.TrimSpace(c.Form("ttl"))}
	// The locked tokens see the name, so it must not be a whole accessor.
	path := page.Path(ownLocksPath, "lock-"+t.ShortAccessor())
	if c.Posted() {
		if f.Err = c.Write(path, map[string]any{"accessor": t.Accessor, "reason": f.Reason, "ttl": f.TTL},
			nil); f.Err == nil {
			return c.RedirectWithFlash(page.HolderHome, "Locked "+t.Name()+".")
		}
	}
	var effect struct{ Tokens int }
	if err := c.Write(path, map[string]any{"accessor": t.Accessor, "dry_run": true}, &effect); err != nil {
		return err
	}
	f.Tokens = effect.Tokens
	return c.Render(page.View{
		Template: "lock", Title: "Lock " + t.Name(), Data: f, Crumbs: homeCrumbs, Status: page.Status(f.Err),
	})
}

// unlock lifts the locks of holders on a token: all of them for an administrator, and otherwise
// those that the user may lift.
func unlock(c *page.Context) error {
	accessor := c.Form("accessor")
	path, next := page.Path(ownTokensPath, accessor, "locks"), page.HolderHome
	if all := page.Path("sys/grove/tokens", accessor, "locks").
		Sudo(); c.Can(page.Need(all.String(), "delete", "sudo")) {
		path, next = all, page.URL("/ui/tokens/"+accessor)
	}
	switch err := c.Delete(path); page.Status(err) {
	case 0:
		return c.RedirectWithFlash(next, "Lifted the lock.")
	case http.StatusNotFound:
		return c.RedirectWithFlash(next, "No lock was lifted.",
			"The lock is attached to an ancestor of this token, or somebody else has made it")
	default:
		return err
	}
}
