package gateway

import (
	"encoding/json"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/test/totptest"
)

func TestRecipesPage(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	// Earlier releases call a group a team.
	nd, p := c.Nodes[0], c.OpenPage("docs/recipes.md",
		"# Set up the team", "# Set up the group", "# Join a second team", "# Join a second group")
	p.Env = append(p.Env, "token="+c.openGatewaysPage().Variable("token"))
	// run runs an example, after which the tokens in the variables must get the status.
	run := func(example string, status int, variables ...string) {
		t.Helper()
		p.Run(example)
		for _, name := range variables {
			c.Expect(status, nd, "GET", "sys/grove/authorize?path=app/shop/orders/7&capability=read", p.Variable(name), nil)
		}
	}
	if got := p.Run("questions"); strings.Count(got, `"allowed":true`) != 1 || strings.Count(got, `"allowed":false`) != 2 {
		t.Errorf("got %s, want one of two questions allowed", got)
	}

	p.Run("# Prepare")
	run("# Issue", 200, "key")
	accessor := c.Write("auth/token/lookup", map[string]any{"token": p.Variable("key")}).Text("data", "accessor")
	if got := p.Run("# List"); !strings.Contains(got, accessor) {
		t.Errorf("got %s, want the accessor %s", got, accessor)
	}
	run("# Suspend", 401, "key")
	run("# Resume", 200, "key")
	run("# Rotate", 200, "key", "new_key")
	c.Expect(403, nd, "POST", "auth/token/renew-self", p.Variable("key"), nil)
	for name, want := range map[string]time.Duration{"key": 24 * time.Hour, "new_key": 8760 * time.Hour} {
		end, err := time.Parse(time.RFC3339, c.Write("auth/token/lookup", map[string]any{"token": p.Variable(name)}).Text("data", "expire_time"))
		if got := time.Until(end).Round(time.Hour); err != nil || got != want {
			t.Errorf("%s: got a TTL of %s (%v), want %s", name, got, err, want)
		}
	}

	run("# Close the account", 401, "key", "new_key")

	p.Run("# Set up the group")
	members := regexp.MustCompile(`Password: (\S+)[^:]*: \S+\nURL: (\S+)`).FindAllStringSubmatch(p.Run("# Add its members"), -1)
	if len(members) != 2 {
		t.Fatalf("got the credentials %q, want those of two members", members)
	}
	p.Run("# Join a second group")
	login := c.Expect(200, nd, "POST", "auth/userpass/login/amy", "", map[string]any{"password": members[0][1]})
	amy := c.Expect(200, nd, "POST", "sys/mfa/validate", "", map[string]any{
		"mfa_request_id": login.Text("auth", "mfa_requirement", "mfa_request_id"),
		"mfa_payload":    map[string]any{"all-teams": []string{totptest.Scan(t, members[0][2]).Code(time.Now())}},
	}).Text("auth", "client_token")
	for folder, status := range map[string]int{"shared": 200, "home/amy": 200, "home/bob": 403} {
		c.Expect(status, nd, "POST", "team/data/"+folder+"/mail", amy, map[string]any{"data": map[string]any{"a": "b"}})
	}
	c.Expect(200, nd, "POST", "ops/data/shared/mail", amy, map[string]any{"data": map[string]any{"a": "b"}})
	c.Expect(204, nd, "POST", "auth/userpass/users/amy/password", amy, map[string]any{"password": "chosen"})

	p.Run("# Factory")
	run("# First boot", 200, "device")
	c.Expect(400, nd, "POST", "auth/devices/login", "", map[string]any{"role_id": "sensor", "secret_id": p.Variable("code")})
	run("# Daily", 200, "device")
	run("# Device lost", 401, "device")

	p.Run("# Create a token for one agent")
	p.RunChecked(p.Example("# Work as the agent"))

	p.Run("# Set up tasks")
	run("# Start a task", 200, "task", "agent")
	c.Expect(403, nd, "POST", "auth/token/create", p.Variable("agent"), nil)
	c.Expect(403, nd, "GET", "sys/grove/authorize?path=app/shop/orders/8&capability=read", p.Variable("agent"), nil)
	run("# Supervise", 200, "task", "agent")
	run("# Find out why", 200, "task", "agent")
	run("# End all", 401, "task", "agent")
}

func TestGoClient(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.openGatewaysPage()
	c.Write("sys/policies/acl/events", map[string]any{"policy": `path "sys/grove/events" { capabilities = ["read", "sudo"] }`})
	grove := c.goClient(client.Config{Token: c.shopToken("policies", []string{"events"}), CacheSize: 100, Gateway: "shop"})
	allowed := func(token string) (ok bool) {
		c.Await("a decision", func() bool {
			var err error
			ok, err = grove.Allowed(t.Context(), token, "read", "app/shop/orders/7")
			return err == nil
		})
		return ok
	}
	limited, bound := c.shopToken("num_uses", 2), c.boundShopToken("192.0.2.0/24")
	for i, want := range []bool{true, true, false} {
		if got := allowed(limited); got != want {
			t.Errorf("check %d of a token with two uses: got %v, want %v", i+1, got, want)
		}
	}
	if ok, err := grove.AllowedFrom(t.Context(), netip.MustParseAddr("192.0.2.1"), bound, "read", "app/shop/orders/7"); !ok {
		t.Errorf("got false, %v for a bound token from its network, want true", err)
	}
	for _, token := range []string{bound, c.boundShopToken("127.0.0.1/32"), "", "unknown", "a\nb"} {
		if allowed(token) {
			t.Errorf("the token %q is allowed, want a refusal", token)
		}
	}

	team := func(name string) string { return c.shopToken("meta", map[string]string{"team": name}) }
	revoked := team("a")
	for _, tc := range []struct{ token, path, field, value string }{
		{revoked, "auth/token/revoke", "token", revoked},
		{team("b"), "sys/grove/locks/b", "filter", `meta.team == "b"`},
		{team("c"), "sys/grove/tokens/revoke", "filter", `meta.team == "c"`},
		{team("d"), "sys/policies/acl/shop", "policy", `path "app/*" { capabilities = ["deny"] }`},
	} {
		c.Await("the cache is in use", func() bool { return grove.CacheStatus() == nil })
		if !allowed(tc.token) {
			t.Fatalf("the token is refused before %s", tc.path)
		}
		c.Write(tc.path, map[string]any{tc.field: tc.value})
		// A slow machine cannot fail this check, because a late stream turns the cache off.
		for acknowledged, late := time.Now(), false; allowed(tc.token); late = time.Since(acknowledged) > time.Second {
			if late {
				t.Fatalf("the token is still allowed a second after %s", tc.path)
			}
		}
	}
	c.checkClientRepeatsAWrite()
	c.Await("the cache follows another node", func() bool { return grove.CacheStatus() == nil })
}

// goClient returns a client for all nodes.
func (c *cluster) goClient(config client.Config) *client.Client {
	for _, nd := range c.Nodes {
		config.Addresses = append(config.Addresses, nd.URL)
	}
	grove, err := client.New(config)
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(grove.Close)
	return grove
}

// checkClientRepeatsAWrite kills the first node between a write and its repetition.
func (c *cluster) checkClientRepeatsAWrite() {
	ctx, grove := c.T.Context(), c.goClient(client.Config{Token: c.Root})
	const path = "auth/token/roles/ci"
	body := json.RawMessage(`{"orphan":true}`)
	first, err := grove.Write(ctx, path, body, "key")
	if err != nil || first.Index == 0 {
		c.T.Fatalf("got %+v, %v, want an index", first, err)
	}
	c.Nodes[0].Kill()
	c.Await("the write is replayed", func() bool {
		again, err := grove.Write(ctx, path, body, "key")
		return err == nil && again.Replayed
	})
	if role, err := grove.ReadAt(ctx, path, first.Index); err != nil || !strings.Contains(string(role.Data), `"orphan":true`) {
		c.T.Errorf("got %+v, %v, want the role", role, err)
	}
	if _, err := grove.Delete(ctx, path, "another-key"); err != nil {
		c.T.Error(err)
	}
}
