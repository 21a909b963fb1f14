package approval

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

func TestMain(m *testing.M) { e2etest.Main(m) }

type fields = map[string]any

const (
	askPath     = "sys/grove/access/request/production"
	approvePath = "sys/grove/access/approve/production"
	secretPath  = "prod/db"
)

// cluster has the offer production. The policy staff allows asking for it and approving.
type cluster struct {
	*e2etest.Driver
	turn int
}

func start(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{Driver: e2etest.Start(t, 3)}
	c.Write("sys/auth/userpass", fields{"type": "userpass"})
	c.Write("sys/mounts/prod", fields{"type": "kv"})
	c.Write(secretPath, fields{"password": "example"})
	c.Write("sys/policies/acl/production", fields{"policy": `
		path "prod/*"           { capabilities = ["read"] }
		path "database/creds/*" { capabilities = ["read"] }`})
	c.Write("sys/policies/acl/staff", fields{"policy": fmt.Sprintf(`
		path %q { capabilities = ["update"] }
		path %q { capabilities = ["update"] }
		path "auth/token/create*" { capabilities = ["update"] }`, askPath, approvePath)})
	c.Write("sys/grove/access/offers/production", fields{"policies": "production", "max_ttl": "1h"})
	return c
}

// forTest returns the cluster for a subtest.
func (c *cluster) forTest(t *testing.T) *cluster {
	return &cluster{Driver: &e2etest.Driver{Cluster: c.Cluster, T: t}}
}

// post sends each request to another node than the one before. It must be answered with the status.
func (c *cluster) post(status int, path, token string, body fields) grovetest.Response {
	c.T.Helper()
	c.turn++
	return c.Expect(status, c.Nodes[c.turn%len(c.Nodes)], "POST", path, token, body)
}

// wantRead requires the status from every node.
func (c *cluster) wantRead(status int, path, token string) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		c.Expect(status, nd, "GET", path, token, nil)
	}
}

// person is a login with the policy staff.
type person struct{ token, entity string }

func (c *cluster) logIn(mount, name, password string) person {
	c.T.Helper()
	r := c.post(200, "auth/"+mount+"/login/"+name, "", fields{"password": password})
	return person{r.Text("auth", "client_token"), r.Text("auth", "entity_id")}
}

func (c *cluster) newPerson(name string) person {
	c.T.Helper()
	c.Write("auth/userpass/users/"+name, fields{"password_hash": enginetest.CheapHash(name), "token_policies": "staff"})
	return c.logIn("userpass", name, name)
}

// ask returns the ID of a new request.
func (c *cluster) ask(requester person, ttl string) string {
	c.T.Helper()
	return c.post(200, askPath, requester.token, fields{"reason": "orders fail", "ttl": ttl}).Text("data", "id")
}

func (c *cluster) approve(approver person, id string) {
	c.T.Helper()
	c.post(200, approvePath, approver.token, fields{"id": id})
}

func collectPath(id string) string { return "sys/grove/access/requests/" + id + "/collect" }

func (c *cluster) collect(requester person, id string) string {
	c.T.Helper()
	return c.post(200, collectPath(id), requester.token, nil).Text("auth", "client_token")
}

// obtain returns the token of a new request.
func (c *cluster) obtain(requester, approver person, ttl string) string {
	c.T.Helper()
	id := c.ask(requester, ttl)
	c.approve(approver, id)
	return c.collect(requester, id)
}

// wantCollected requires the number of a person's live tokens that come from the offer.
func (c *cluster) wantCollected(p person, want int) {
	c.T.Helper()
	filter := fmt.Sprintf("path == %q and owner == %q", askPath, p.entity)
	r := c.post(200, "sys/grove/tokens/revoke", c.Root, fields{"filter": filter, "dry_run": true})
	if got := r.Body["data"].(fields)["matched"]; got != float64(want) {
		c.T.Errorf("got %v collected tokens, want %d", got, want)
	}
}

// wantEqualReplicas also checks the invariants of each replica.
func (c *cluster) wantEqualReplicas() {
	c.T.Helper()
	if r := c.Write("sys/grove/check", nil); r.Body["data"].(fields)["ok"] != true {
		c.T.Errorf("sys/grove/check answers %s, want ok", r.Raw)
	}
}
