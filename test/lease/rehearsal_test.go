package lease

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// A rehearsal leaves the users, passwords and webhooks of its snapshot alone, until a restore takes over.
func TestRehearsal(t *testing.T) {
	t.Parallel()
	production, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	production.do(rootID, "POST", "db/roles/short", map[string]any{
		"db_name": "main", "creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`, "default_ttl": "3s",
	})
	production.register(rootID, "", "of production")
	long := production.do(rootID, "GET", "db/creds/reader", nil)
	static := map[string]any{"db_name": "main", "username": "app", "rotation_period": "5s"}
	w := newTestCluster(t, 3)
	production.do(rootID, "POST", "db/static-roles/app", static)
	users := []*response{
		long, production.do(rootID, "GET", "db/creds/short", nil), production.do(rootID, "GET", "db/static-creds/app", nil),
	}
	image, err := production.Leader().SaveSnapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := image.Write(&file); err != nil {
		t.Fatal(err)
	}
	production.Leader().Kill()
	restore := func(rehearsal bool) {
		t.Helper()
		options := fsm.RestoreOptions{Force: true, Rehearsal: rehearsal, TakeOver: !rehearsal}
		if _, err := w.Followers()[0].RestoreSnapshotWith(t.Context(), bytes.NewReader(file.Bytes()), options); err != nil {
			t.Fatal(err)
		}
	}
	logsIn := func(user *response) bool {
		name, password := credentials(user)
		return canLogIn(t, p, name, password)
	}

	restore(true)
	formerLeader, _ := w.HandOver()
	formerLeader.Kill()
	formerLeader.Start()
	w.AwaitVoters(3)
	static["username"] = "another"
	w.wantError(400, "rehearsal", rootID, "POST", "db/static-roles/new", static)
	w.wantError(400, "rehearsal", rootID, "POST", "db/rotate-role/app", nil)
	w.wantError(400, "rehearsal", rootID, "POST", "db/rotate-root/main", nil)
	w.wantError(400, "rehearsal", rootID, "POST", "sys/leases/renew", map[string]any{"lease_id": long.LeaseID, "increment": 1})
	for _, prefix := range []string{"db/creds/reader", "hook"} {
		w.do(rootID, "POST", "sys/leases/revoke-prefix/"+prefix, map[string]any{"sync": false})
	}
	harness.Await(t, "the rotation is due", func() bool {
		return w.do(rootID, "GET", "db/static-creds/app", nil).Data["ttl"] == 0.0
	})
	own := w.do(rootID, "GET", "db/creds/short", nil)
	harness.Await(t, "the rehearsal drops its own user", func() bool { return !logsIn(own) })
	for _, user := range users {
		if !logsIn(user) {
			t.Errorf("the rehearsal has locked out %s", user.Data["username"])
		}
	}
	if got := production.delivered(); len(got) > 0 {
		t.Fatalf("the rehearsal has called the webhooks %q, want none", got)
	}
	harness.Await(t, "three parked revocations", func() (parked bool) {
		w.Leader().View(func(m *fsm.Machine) { parked = m.Leases().CountRevocations(m.Now(0)).Parked == 3 })
		return parked
	})
	w.wantError(500, "rehearsal", rootID, "POST", "sys/leases/revoke", map[string]any{"lease_id": long.LeaseID, "sync": true})
	w.do(rootID, "POST", "sys/leases/revoke-force/db/creds/reader", nil)
	if !logsIn(long) {
		t.Error("a forced revocation has dropped the user of a restored lease")
	}

	restore(false)
	harness.Await(t, "the expired user and the static password end", func() bool { return !slices.ContainsFunc(users[1:], logsIn) })
}
