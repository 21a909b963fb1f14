package lease

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// The user of a dead token is dropped even if no audit device records the death.
func TestUsersEndWithoutAudit(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	id := w.createToken(rootID)
	w.do(id, "GET", "db/creds/reader", nil)
	n := w.Leader()
	caller := fsm.Caller{Token: token.Salt{}.Hash(rootID)}
	n.View(func(m *fsm.Machine) { caller.Epoch = m.Epoch() })
	// This cluster runs no DeathRecorder, so the device never receives a record.
	for _, c := range []fsm.Command{&fsm.PurgeDead{}, &fsm.EnableAudit{Caller: caller, Device: audit.Device{Path: "f/", Type: "file"}}} {
		if r, err := n.Propose(t.Context(), c); err != nil || r.Err() != nil || r.Stale {
			t.Fatalf("%T: %+v, %v", c, r, err)
		}
	}
	w.do(rootID, "POST", "auth/token/revoke", map[string]any{"token": id})
	harness.Await(t, "the user is dropped", func() bool { return p.Roles("v-") == 0 })
	w.awaitEmptyQueue()
}
