package database

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// A static role cannot share its user with another role or a connection on the same server.
func TestUserHasOneRole(t *testing.T) {
	w := newTestMount(t)
	w.Write("config/same", engine.Values{"plugin_name": "fake", "username": "root", "password": "first", "allowed_roles": []string{"*"}})
	w.d.plugins["other"] = &server{passwords: map[string]string{"admin": "x", "app": "y", "root": "z"}, ends: map[string]time.Time{}}
	w.Write("config/other", engine.Values{"plugin_name": "other", "username": "admin", "password": "x", "allowed_roles": []string{"*"}})
	role := func(db, username string) engine.Values {
		return engine.Values{"db_name": db, "username": username, "rotation_period": time.Hour}
	}
	w.Write("static-roles/app", role("main", "app"))
	w.Write("static-roles/app", role("main", "app"))
	w.Refused(fsm.Invalid, `"app" already has username`, engine.Write, "static-roles/web", role("main", "app"))
	w.Refused(fsm.Invalid, `"app" already has username`, engine.Write, "static-roles/web", role("same", "app"))
	w.Refused(fsm.Invalid, "is the account of connection", engine.Write, "static-roles/web", role("main", "root"))
	w.Write("static-roles/there", role("other", "app"))
	w.Write("static-roles/root", role("other", "root"))
}
