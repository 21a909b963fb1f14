package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestSearchPage runs every command of the guides to searches, locks and events, and checks its effect.
func TestSearchPage(t *testing.T) {
	t.Parallel()
	// The server's time is yesterday noon: its "tomorrow" is stable, and Monday is in its future.
	noon := time.Now().Truncate(24 * time.Hour).Add(-12 * time.Hour)
	c, setClock := startAt(t, noon.Add(-31*24*time.Hour))
	c.AwaitFilterVersion()
	node := c.Nodes[0]

	type issued struct{ id, accessor string }
	issue := func(path string, body map[string]any) issued {
		a := c.Write(path, body)
		return issued{a.Text("auth", "client_token"), a.Text("auth", "accessor")}
	}
	create := func(policy, ttl, key, value string) issued {
		return issue("auth/token/create", map[string]any{"policies": []string{policy}, "ttl": ttl, "meta": map[string]string{key: value}})
	}
	use := func(status int, token issued) string {
		t.Helper()
		return c.Expect(status, node, "GET", "auth/token/lookup-self", token.id, nil).Raw
	}
	contains := func(got string, want ...string) {
		t.Helper()
		for _, w := range want {
			if !strings.Contains(got, w) {
				t.Errorf("got\n%s\nwant %q in it", got, w)
			}
		}
	}

	job := map[string]any{"role_id": "job"}
	for _, mount := range []string{"ci", "ci2"} {
		c.Write("sys/auth/"+mount, map[string]any{"type": "approle"})
		c.Write("auth/"+mount+"/role/job", map[string]any{"role_id": "job", "bind_secret_id": false, "secret_id_bound_cidrs": "127.0.0.1/32"})
	}
	unused := issue("auth/ci/login", job)
	issue("auth/ci2/login", job)
	setClock(noon.Add(-29 * 24 * time.Hour))
	issue("auth/ci/login", job)
	setClock(noon)
	acme1, acme2 := create("app", "24h", "customer", "acme"), create("app", "24h", "customer", "acme")
	otherCustomer := create("prod", "6h", "customer", "acme2")
	teamA, teamB := create("prod", "24h", "team", "a"), create("prod", "100h", "team", "b")

	notices := &cmdtest.Buffer{}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { io.Copy(notices, r.Body) }))
	defer hook.Close()
	p, locksPage := c.OpenPage("docs/search.md"), c.OpenPage("docs/locks.md")
	eventsPage := c.OpenPage("docs/events.md", "https://hooks.example", hook.URL)
	eventsPage.Run("sys/grove/notices")

	for example, want := range map[string][]string{
		"Tokens with acme in":        {acme1.accessor, acme2.accessor, otherCustomer.accessor},
		"All tokens of one customer": {acme1.accessor, acme2.accessor},
		"unused for 30 days":         {unused.accessor},
		"expiring tomorrow":          {teamA.accessor},
	} {
		table := p.Run(example)
		contains(table, want...)
		if rows := strings.Count(table, "\n") - 1; rows != len(want) {
			t.Errorf("%s: got %d tokens, want %d:\n%s", example, rows, len(want), table)
		}
	}

	contains(p.Run("near the limit"), "0 tokens")
	contains(p.Run("busiest keys"), "Accessor")

	events := eventsPage.Start("grove events")
	c.Await("the stream is ready", func() bool { return strings.Contains(events.String(), "Waiting for events") })

	contains(locksPage.Run("Suspend a team"), "Locked 1 token until Monday", "00:00 UTC")
	contains(use(403, teamA), "team-a", "audit")
	use(200, teamB)
	contains(locksPage.Run("token unlock"), `meta.team == "a"`)
	use(200, teamA)

	hidden, acme3 := create("app", "1h", "customer", "b"), create("app", "1h", "customer", "acme")
	contains(p.Run("# Preview"), "Would revoke 3 tokens", acme1.accessor)
	use(200, acme1)
	contains(p.Run("# Revoke"), "Revoked 3 tokens")
	for _, revoked := range []issued{acme1, acme2, acme3} {
		use(403, revoked)
	}
	use(200, otherCustomer)

	c.Await("the event of the revocation", func() bool { return strings.Contains(events.String(), "token.revoked") })
	contains(events.String(), acme3.accessor, "token.locked", "token.unlocked")
	if strings.Contains(events.String(), hidden.accessor) {
		t.Error("got an event of another customer")
	}
	c.AwaitStatus(200, node, "GET", "sys/storage/raft/autopilot/state", c.Root, nil)
	contains(eventsPage.Run("grove top"), "Grove on "+node.Name, "Node requests", "token.revoked")

	c.Await("the notice", func() bool { return strings.Contains(notices.String(), teamA.accessor) })
	if strings.Contains(notices.String(), teamB.accessor) {
		t.Error("got a notice 100 hours before the expiry")
	}
}
