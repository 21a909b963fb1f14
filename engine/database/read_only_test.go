package database

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func (c *session) EndAtReplica(_ context.Context, name string) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.passwords[name] == "", nil
}

func (c *session) MissingRights(context.Context) []string { return c.missingRights }

func (c *session) MissingRotationRight(_ context.Context, name string) string {
	return c.missingRotationRights[name]
}

func TestLeaseEndsOnlyOnTheWordOfAWritableServer(t *testing.T) {
	for name, c := range map[string]struct {
		oldReadOnly, newReadOnly, oldHasUser, deleted bool
		refusal                                       string
	}{
		"earlier replica lacks the user":     {oldReadOnly: true},
		"earlier replica has the user":       {oldReadOnly: true, oldHasUser: true, refusal: "still has user"},
		"present address is a replica":       {newReadOnly: true, refusal: "must lead to the primary"},
		"last address is a replica":          {newReadOnly: true, deleted: true, refusal: "must lead to the primary"},
		"last address follows a replica one": {oldReadOnly: true, deleted: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t)
			next := &server{passwords: map[string]string{"root": "first"}, readOnly: c.newReadOnly}
			w.d.plugins["other"] = next
			user, lease := w.issue()
			w.Write("config/main", engine.Values{"plugin_name": "other"})
			if w.Now = w.Now.Add(time.Second); c.deleted {
				w.Must(engine.Delete, "config/main", nil)
			}
			if w.readOnly = c.oldReadOnly; !c.oldHasUser {
				delete(w.passwords, user)
			}
			synctest.Test(t, func(t *testing.T) {
				err := w.d.Revoke(t.Context(), w.Request(engine.Write, "", engine.Values{}), lease)
				if (err == nil) != (c.refusal == "") || (err != nil && !strings.Contains(err.Error(), c.refusal)) {
					t.Errorf("got %v, want the refusal %q", err, c.refusal)
				}
			})
		})
	}
}

func TestReadOnlyServerIssuesAndRotatesNothing(t *testing.T) {
	w := newTestMount(t)
	w.readOnly = true
	w.Refused(fsm.Unavailable, "read-only", engine.Read, "creds/r", nil)
	w.Refused(fsm.Unavailable, "read-only", engine.Write, "rotate-root/main", nil)
}

func TestMissingRightsRefuseOnlyANewConnection(t *testing.T) {
	w := newTestMount(t)
	w.Write("static-roles/app", engine.Values{"db_name": "main", "username": "app", "rotation_period": time.Hour})
	w.missingRights, w.missingRotationRights = []string{"it needs PROCESS"}, map[string]string{"app": "it needs ADMIN OPTION"}
	fields := engine.Values{"plugin_name": "fake", "username": "root", "password": "first"}
	w.Refused(fsm.Invalid, "it needs PROCESS", engine.Write, "config/new", fields)
	fields["verify_connection"] = false
	w.Write("config/new", fields)

	rs, err := w.Do(engine.Write, "config/main", engine.Values{"port": int64(7)})
	if err != nil || !strings.Contains(strings.Join(rs.Warnings, ";"), "it needs PROCESS;it needs ADMIN OPTION") {
		t.Errorf("moving a stored connection: got %+v and %v, want both warnings", rs, err)
	}
	w.issue()
}
