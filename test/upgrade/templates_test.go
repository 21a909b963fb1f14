package upgrade

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/grovetest"
)

// TestStoredTemplatesKeepTheirMeaning lets a release without templates store a templated policy and a role
// of identity tokens. It checks them after the upgrade, and after a restore of that release's backup.
func TestStoredTemplatesKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	c := startOneNode(t)
	n, root := c.Nodes[0], c.Root
	const policy = `
		path "app/{{identity.entity.id}}/*" { capabilities = ["read"] }
		path "identity/oidc/token/shop"     { capabilities = ["read"] }`
	role := fields{"key": "main", "template": `{"id": {{identity.entity.id}}, "name": {{identity.entity.name}}}`}
	c.call(post("sys/policies/acl/own", root, fields{"policy": policy}))
	c.call(post("sys/auth/userpass", root, fields{"type": "userpass"}))
	c.call(post("auth/userpass/users/amy", root, fields{"password": "the password of amy", "token_policies": "own"}))
	c.call(post("identity/oidc/key/main", root, fields{"algorithm": "ES256", "allowed_client_ids": "*"}))
	c.call(post("identity/oidc/role/shop", root, role))
	logIn := post("auth/userpass/login/amy", "", fields{"password": "the password of amy"})
	login := c.call(logIn)
	amy, accessor, entity := login.Text("auth", "client_token"), login.Text("auth", "accessor"), login.Text("auth", "entity_id")
	backup := c.saveBackup(n)

	want := func(what string, got, want any) {
		t.Helper()
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, want %v", what, got, want)
		}
	}
	capabilities := func(path string) any {
		return c.call(post("sys/capabilities-self", amy, fields{"path": path})).Body["capabilities"]
	}
	introspect := func(token string) grovetest.Response {
		return c.call(post("sys/grove/oauth2/introspect", root, fields{"token": token}))
	}
	claims := func() []string {
		r := introspect(c.call(get("identity/oidc/token/shop", amy)).Text("data", "token"))
		return []string{r.Text("sub"), r.Text("id"), r.Text("name")}
	}
	c.upgradeOneNode()
	for _, stage := range []string{"upgraded", "restored"} {
		c.call(logIn) // stores the entity
		c.call(post("identity/entity/id/"+entity, root, fields{"name": "amy"}))
		want(stage+": the stored template", capabilities("app/"+entity+"/x"), "[deny]")
		want(stage+": the default policy", capabilities("identity/entity/name/amy"), "[read]")
		want(stage+": inactive templates", c.output("policy", "list", "-inactive-templates"), "own")
		want(stage+": policy list warns", strings.Contains(c.output("policy", "list"), `"own"`), true)
		want(stage+": sub of an introspection", introspect(amy).Text("sub"), accessor)
		want(stage+": claims", claims(), []string{accessor, accessor, "userpass-amy"})

		c.call(post("identity/oidc/config", root, fields{"subject": "entity"}))
		want(stage+": sub with subject=entity", introspect(amy).Text("sub"), entity)
		want(stage+": claims with subject=entity", claims(), []string{entity, accessor, "userpass-amy"})
		c.call(post("identity/oidc/role/shop", root, role))
		want(stage+": claims of the rewritten role", claims(), []string{entity, entity, "amy"})
		c.call(post("sys/policies/acl/own", root, fields{"policy": policy}))
		want(stage+": the rewritten template", capabilities("app/"+entity+"/x"), "[read]")
		want(stage+": inactive templates at the end", c.output("policy", "list", "-inactive-templates"), "")
		c.run(c.current, n, "operator", "raft", "snapshot", "restore", backup)
	}
}

// startOneNode starts a single node of that release, at that release's cluster version.
func startOneNode(t *testing.T) *cluster {
	c := &cluster{t: t, previous: releaseBinary(t, release020)}
	var err error
	if c.current, err = build(); err != nil {
		t.Fatal(err)
	}
	if c.Cluster, err = grovetest.New(c.previous, t.TempDir(), 1, grovetest.Options{NoSealBlock: true}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.stop)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.await("the cluster version rises", func() bool { return c.clusterVersion(c.saveBackup(c.Nodes[0])) > 0 })
	return c
}

// upgradeOneNode restarts the only node with this release.
func (c *cluster) upgradeOneNode() {
	n := c.Nodes[0]
	if err := n.Terminate(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	n.Binary = c.current
	if err := n.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.await("the cluster version rises", func() bool {
		return c.Serves(c.t.Context(), n) && c.clusterVersion(c.saveBackup(n)) == fsm.ClusterVersion
	})
}

// call sends a request to the first node, which must succeed.
func (c *cluster) call(q request) grovetest.Response {
	c.t.Helper()
	r, err := q.sendTo(c.Nodes[0])
	if err != nil || r.Status >= http.StatusMultipleChoices {
		c.t.Fatalf("%s: got %d %s, %v, want a success", q.path, r.Status, r.Raw, err)
	}
	return r
}

// output returns all that a command of this release prints.
func (c *cluster) output(args ...string) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), c.current, args...)
	cmd.Env = []string{"VAULT_ADDR=" + c.Nodes[0].URL, "VAULT_TOKEN=" + c.Root, "HOME=" + c.t.TempDir()}
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
