package lease

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// restoreFrom gives w the present state of another cluster.
func (w *testCluster) restoreFrom(other *testCluster, o fsm.RestoreOptions) {
	w.Helper()
	image, err := other.Leader().SaveSnapshot(w.Context())
	if err != nil {
		w.Fatal(err)
	}
	var file bytes.Buffer
	if err := image.Write(&file); err != nil {
		w.Fatal(err)
	}
	o.Force = true
	if _, err := w.Leader().RestoreSnapshotWith(w.Context(), &file, o); err != nil {
		w.Fatal(err)
	}
}

func TestCopyActsOnRequest(t *testing.T) {
	t.Parallel()
	production, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	p.Exec("CREATE ROLE another LOGIN")
	logsIn := func(user *response) bool {
		name, password := credentials(user)
		return canLogIn(t, p, name, password)
	}
	production.do(rootID, "POST", "db/static-roles/app", map[string]any{"db_name": "main", "username": "app", "rotation_period": "1h"})
	holder := production.createToken(rootID)
	ofToken, named := production.do(holder, "GET", "db/creds/reader", nil), production.do(rootID, "GET", "db/creds/reader", nil)
	w := newTestCluster(t, 1)
	w.restoreFrom(production, fsm.RestoreOptions{})

	production.do(rootID, "POST", "sys/leases/renew", map[string]any{"lease_id": named.LeaseID, "increment": "10h"})
	w.do(rootID, "POST", "sys/leases/renew", map[string]any{"lease_id": named.LeaseID, "increment": "1s"})
	const validLonger = "SELECT count(*) FROM pg_roles WHERE rolname = $1 AND rolvaliduntil > now() + interval '9 hours'"
	if p.Count(validLonger, named.Data["username"]) != 1 {
		t.Error("the renewal in the copy has shortened the life of the user")
	}
	w.do(rootID, "POST", "sys/leases/revoke", map[string]any{"lease_id": named.LeaseID, "sync": true})
	w.do(holder, "POST", "auth/token/revoke-self", nil)
	harness.Await(t, "the end of the revoked users", func() bool { return !logsIn(named) && !logsIn(ofToken) })

	before := w.do(rootID, "GET", "db/static-creds/app", nil)
	w.do(rootID, "POST", "db/rotate-role/app", nil)
	if logsIn(before) || !logsIn(w.do(rootID, "GET", "db/static-creds/app", nil)) {
		t.Error("the requested rotation has not replaced the password")
	}
	w.do(rootID, "POST", "db/static-roles/own", map[string]any{"db_name": "main", "username": "another", "rotation_period": "5s"})
	w.restoreFrom(w, fsm.RestoreOptions{})
	first := w.do(rootID, "GET", "db/static-creds/own", nil)
	harness.Await(t, "the rotation of the copy's own role", func() bool { return !logsIn(first) })
}

func TestCopyCallsWebhooksInAForcedRevocation(t *testing.T) {
	t.Parallel()
	production := newTestCluster(t, 1)
	holder := production.createToken(rootID)
	id := production.register(holder, "", "inherited")
	for name, force := range map[string]func(*testCluster){
		"a live lease": func(w *testCluster) { w.do(rootID, "POST", "sys/leases/revoke-force/hook", nil) },
		"a held revocation": func(w *testCluster) {
			w.do(rootID, "DELETE", "sys/mounts/hook", nil)
			if q := w.do(rootID, "GET", "sys/grove/revocations", nil).Data; q["held"] != 1.0 || q["parked"] != 0.0 {
				t.Errorf("got the queue %v, want one held revocation and no parked one", q)
			}
			w.wantError(400, "is held", rootID, "POST", "sys/grove/revocations/"+id+"/retry", nil)
			w.do(rootID, "POST", "sys/grove/revocations/"+id+"/force", nil)
		},
	} {
		w := newTestCluster(t, 1)
		w.restoreFrom(production, fsm.RestoreOptions{})
		production.receiver.got = nil
		force(w)
		harness.Await(t, "the end of "+name, func() (gone bool) {
			w.Leader().View(func(m *fsm.Machine) { gone = m.Leases().Empty() })
			return gone
		})
		if got := production.delivered(); !slices.Equal(got, []string{"inherited"}) {
			t.Errorf("%s: got the calls %q, want one", name, got)
		}
	}
}

func TestCopyCallsWebhooksAfterItsTakeover(t *testing.T) {
	t.Parallel()
	production := newTestCluster(t, 1)
	id := production.register(rootID, "", "inherited")
	for _, rehearsal := range []bool{false, true} {
		w := newTestCluster(t, 1)
		w.restoreFrom(production, fsm.RestoreOptions{Rehearsal: rehearsal})
		production.receiver.got = nil
		w.do(rootID, "DELETE", "sys/mounts/hook", nil)
		if r := w.do(rootID, "GET", "sys/grove/revocations/"+id, nil); r.Data["state"] != "held" {
			t.Errorf("rehearsal=%v: got the revocation %v, want a held one", rehearsal, r.Data)
		}
		w.do(rootID, "POST", "sys/grove/take-over", nil)
		w.awaitEmptyQueue()
		if got := production.delivered(); !slices.Equal(got, []string{"inherited"}) {
			t.Errorf("rehearsal=%v: got the calls %q, want one", rehearsal, got)
		}
	}
}
