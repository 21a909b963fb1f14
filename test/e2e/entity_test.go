package e2e

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/testservices"
)

// expectOnAllNodes reads a path with a token at every node.
func (c *cluster) expectOnAllNodes(status int, path, token string) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		c.Expect(status, nd, http.MethodGet, path, token, nil)
	}
}

func TestEntities(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	t.Run("simultaneous first logins make one entity", func(t *testing.T) { firstLoginsMakeOneEntity(t, c) })
	t.Run("an LDAP group grants and loses a policy", func(t *testing.T) { directoryGrantsAPolicy(c, testservices.NewSlapd(t)) })
}

func firstLoginsMakeOneEntity(t *testing.T, c *cluster) {
	const users, loginsPerUser = 10, 9
	c.Write("sys/auth/approle", map[string]any{"type": "approle"})
	for u := range users {
		role := fmt.Sprint("role-", u)
		c.Write("auth/approle/role/"+role, map[string]any{"role_id": role, "token_type": []string{"service", "batch"}[u%2]})
		body := map[string]any{"role_id": role, "secret_id": c.Write("auth/approle/role/"+role+"/secret-id", nil).Text("data", "secret_id")}
		var entities, tokens [loginsPerUser]string
		var running sync.WaitGroup
		for i := range loginsPerUser {
			running.Go(func() {
				r, err := e2etest.Call(c.Nodes[i%len(c.Nodes)], http.MethodPost, "auth/approle/login", "", body)
				if err != nil || r.Status != http.StatusOK {
					t.Errorf("login: %d %s, %v", r.Status, r.Raw, err)
				}
				entities[i], tokens[i] = r.Text("auth", "entity_id"), r.Text("auth", "client_token")
			})
		}
		running.Wait()
		c.Write("identity/entity/id/"+entities[0], map[string]any{"disabled": true})
		for i, entity := range entities {
			if entity != entities[0] {
				t.Fatalf("got the entities %s and %s, want one", entities[0], entity)
			}
			c.expectOnAllNodes(http.StatusForbidden, "auth/token/lookup-self", tokens[i])
		}
	}
	data, _ := c.Expect(http.StatusOK, c.Nodes[0], "LIST", "identity/entity/id", c.Root, nil).Body["data"].(map[string]any)
	if keys, _ := data["keys"].([]any); len(keys) != users {
		t.Errorf("got %d entities, want %d", len(keys), users)
	}
}

func directoryGrantsAPolicy(c *cluster, slapd *testservices.Slapd) {
	const door = "sys/policies/acl/door"
	c.Write(door, map[string]any{"policy": `path "` + door + `" { capabilities = ["read"] }`})
	c.Write("sys/auth/ldap", map[string]any{"type": "ldap"})
	c.Write("auth/ldap/config", map[string]any{
		"url": slapd.SecureURL, "certificate": slapd.Certificate, "binddn": slapd.Reader, "bindpass": slapd.Password,
		"userdn": "ou=people,dc=example,dc=org", "userattr": "uid", "groupdn": "ou=groups,dc=example,dc=org",
	})
	alias := c.Write("identity/group-alias", map[string]any{
		"name": "devs", "mount_accessor": c.Expect(http.StatusOK, c.Nodes[0], http.MethodGet, "sys/auth/ldap", c.Root, nil).Text("data", "accessor"),
		"canonical_id": c.Write("identity/group", map[string]any{"type": "external", "policies": "door"}).Text("data", "id"),
	}).Text("data", "id")
	login := func(user string) string {
		return c.Expect(http.StatusOK, c.Nodes[1], http.MethodPost, "auth/ldap/login/"+user, "", map[string]any{"password": user + "-pw"}).Text("auth", "client_token")
	}
	renew := func(token string) {
		c.Expect(http.StatusOK, c.Nodes[2], http.MethodPost, "auth/token/renew-self", token, nil)
	}
	changeAmy := func(change func(r *ldap.ModifyRequest, attribute string, values []string)) {
		r := ldap.NewModifyRequest("cn=devs,ou=groups,dc=example,dc=org", nil)
		change(r, "member", []string{"uid=amy,ou=people,dc=example,dc=org"})
		slapd.Change(c.T, func(conn *ldap.Conn) error { return conn.Modify(r) })
	}

	amy := login("amy")
	c.expectOnAllNodes(http.StatusForbidden, door, login("bob"))
	renew(amy)
	c.expectOnAllNodes(http.StatusOK, door, amy)

	changeAmy((*ldap.ModifyRequest).Delete)
	login("amy")
	renew(amy) // does not restore the groups of its own login
	c.expectOnAllNodes(http.StatusForbidden, door, amy)

	changeAmy((*ldap.ModifyRequest).Add)
	login("amy")
	c.expectOnAllNodes(http.StatusOK, door, amy)
	changeAmy((*ldap.ModifyRequest).Delete)
	renew(amy)
	c.expectOnAllNodes(http.StatusForbidden, door, amy)

	changeAmy((*ldap.ModifyRequest).Add)
	renew(amy)
	c.expectOnAllNodes(http.StatusOK, door, amy)
	c.Expect(http.StatusNoContent, c.Nodes[0], http.MethodDelete, "identity/group-alias/id/"+alias, c.Root, nil)
	c.expectOnAllNodes(http.StatusForbidden, door, amy)
}
