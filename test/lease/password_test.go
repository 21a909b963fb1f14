package lease

import (
	"bytes"
	"testing"

	"github.com/tokengrove/grove/test/harness"
)

// A rotated password is stored even if its connection and role are updated during the rotation.
func TestRotationDuringUpdates(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	p.Exec("CREATE TABLE changes (n int)")
	w.do(rootID, "POST", "db/static-roles/app", map[string]any{"db_name": "main", "username": "app", "rotation_period": "1h"})
	statements := []string{"SELECT pg_advisory_xact_lock(1)", `ALTER ROLE "{{name}}" PASSWORD '{{password}}'`, "INSERT INTO changes VALUES (1)"}
	w.do(rootID, "POST", "db/static-roles/app", map[string]any{"rotation_statements": statements})

	for i, by := range []string{"a client", "the leader"} {
		gate, answered := p.Gate(), make(chan int, 1)
		if by == "a client" {
			go func() {
				code, _, _ := w.call(rootID, "POST", "db/rotate-role/app", nil)
				answered <- code
			}()
		} else {
			w.do(rootID, "POST", "db/static-roles/app", map[string]any{"rotation_period": "5s"})
			answered <- 204
		}
		harness.Await(t, "the change is under way", func() bool { return gate.Waiting() > 0 })
		w.do(rootID, "POST", "db/config/main", map[string]any{"max_open_connections": 5 + i})
		w.do(rootID, "POST", "db/static-roles/app", map[string]any{"rotation_period": "2h"})
		gate.Open()
		if code := <-answered; code != 204 {
			t.Errorf("a change by %s is answered with %d", by, code)
		}
		harness.Await(t, "the current password is returned", func() bool {
			name, password := credentials(w.do(rootID, "GET", "db/static-creds/app", nil))
			return canLogIn(t, p, name, password) && p.Count("SELECT count(*) FROM changes") > i
		})
		if n := p.Count("SELECT count(*) FROM changes"); n != i+1 {
			t.Errorf("the password was set %d times by %s, want once", n-i, by)
		}
	}
}

// A static role that the database refuses is not stored and can be corrected. Roles for the user of
// another role or of the connection are refused.
func TestRefusedStaticRole(t *testing.T) {
	t.Parallel()
	w, _ := withPostgreSQL(t, 1, "postgresql-database-plugin")
	role := map[string]any{"db_name": "main", "username": "nobody", "rotation_period": "1h"}
	w.wantError(400, "nobody", rootID, "POST", "db/static-roles/r", role)
	if code, _, _ := w.call(rootID, "GET", "db/static-roles/r", nil); code != 404 {
		t.Errorf("a role that was refused is there: %d", code)
	}
	role["username"] = "app"
	w.do(rootID, "POST", "db/static-roles/r", role)
	w.wantError(400, "already", rootID, "POST", "db/static-roles/again", role)
	role["username"] = "manager"
	w.wantError(400, "is the account of connection", rootID, "POST", "db/static-roles/own", role)
}

// A restore keeps the passwords that the database has.
func TestPasswordsAfterRestore(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	w.do(rootID, "POST", "db/static-roles/app", map[string]any{"db_name": "main", "username": "app", "rotation_period": "720h"})
	n := w.Leader()
	image, err := n.SaveSnapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var saved bytes.Buffer
	if err := image.Write(&saved); err != nil {
		t.Fatal(err)
	}
	w.do(rootID, "POST", "db/rotate-role/app", nil)
	w.do(rootID, "POST", "db/rotate-root/main", nil)
	name, password := credentials(w.do(rootID, "GET", "db/static-creds/app", nil))
	if _, err := n.RestoreSnapshot(t.Context(), &saved, false); err != nil {
		t.Fatal(err)
	}
	if _, got := credentials(w.do(rootID, "GET", "db/static-creds/app", nil)); got != password || !canLogIn(t, p, name, got) {
		t.Error("the restore has changed the password of the static role")
	}
	w.do(rootID, "POST", "db/rotate-role/app", nil) // needs the root password
}
