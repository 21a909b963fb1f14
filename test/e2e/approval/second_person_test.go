package approval

import (
	"maps"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/test/testservices"
)

const ownRequest, noOwnLogin = "nobody approves their own", "own login"

// wantNoApproval requires that every node refuses the approval by a token for the cause, and then the collection.
func (c *cluster) wantNoApproval(requester person, id, token, cause string) {
	c.T.Helper()
	for range c.Nodes {
		if r := c.post(403, approvePath, token, fields{"id": id}); !strings.Contains(r.Raw, cause) {
			c.T.Errorf("got %s, want the cause %q", r.Raw, cause)
		}
	}
	c.wantUnapproved(requester, id)
}

func (c *cluster) wantUnapproved(requester person, id string) {
	c.T.Helper()
	for range c.Nodes {
		if r := c.post(400, collectPath(id), requester.token, nil); !strings.Contains(r.Raw, "0 of 1 approvals") {
			c.T.Errorf("got %s, want a request without approvals", r.Raw)
		}
	}
}

func TestNobodyApprovesTheirOwnRequest(t *testing.T) {
	t.Parallel()
	shared := start(t)
	colleague := shared.newPerson("colleague")
	// Each case ends with the approval of a colleague, so nothing but the approver explains its refusals.
	run := func(name string, try func(c *cluster) (requester person, id string)) {
		t.Run(name, func(t *testing.T) {
			c := shared.forTest(t)
			requester, id := try(c)
			c.approve(colleague, id)
			c.wantRead(200, secretPath, c.collect(requester, id))
		})
	}

	run("derived tokens", func(c *cluster) (person, string) {
		ivy := c.newPerson("ivy")
		id := c.ask(ivy, "1h")
		c.Write("auth/token/roles/other", fields{"allowed_entity_aliases": "other", "allowed_policies": "staff", "orphan": true})
		for route, body := range map[string]fields{"create": {}, "create-orphan": {}, "create/other": {"entity_alias": "other"}} {
			c.wantNoApproval(ivy, id, c.post(200, "auth/token/"+route, ivy.token, body).Text("auth", "client_token"), noOwnLogin)
		}
		c.wantNoApproval(ivy, id, c.logIn("userpass", "IVY", "ivy").token, ownRequest)
		return ivy, id
	})

	run("a merge after the approval", func(c *cluster) (person, string) {
		kim := c.newPerson("kim")
		c.Write("sys/auth/other", fields{"type": "userpass"})
		c.Write("auth/other/users/k2", fields{"password": "k2", "token_policies": "staff"})
		twin := c.logIn("other", "k2", "k2")
		id := c.ask(kim, "1h")
		c.approve(twin, id)
		c.Write("identity/entity/merge", fields{"from_entity_ids": kim.entity, "to_entity_id": twin.entity})
		c.wantUnapproved(kim, id)
		c.wantNoApproval(kim, id, twin.token, ownRequest)
		return kim, id
	})

	run("further names of a directory account", func(c *cluster) (person, string) {
		slapd := testservices.NewSlapd(c.T)
		names := ldap.NewModifyRequest("uid=amy,ou=people,dc=example,dc=org", nil)
		names.Add("uid", []string{"apond"})
		names.Add("mail", []string{"amy@example.org"})
		slapd.Change(c.T, func(conn *ldap.Conn) error { return conn.Modify(names) })
		for mount, config := range map[string]fields{
			"by-uid": {"userattr": "uid", "username_as_alias": true}, "by-mail": {"userattr": "mail"},
		} {
			maps.Copy(config, fields{
				"url": slapd.SecureURL, "certificate": slapd.Certificate, "binddn": slapd.Reader, "bindpass": slapd.Password,
				"userdn": "ou=people,dc=example,dc=org", "token_policies": "staff",
			})
			c.Write("sys/auth/"+mount, fields{"type": "ldap"})
			c.Write("auth/"+mount+"/config", config)
		}
		amy := c.logIn("by-uid", "amy", "amy-pw")
		id := c.ask(amy, "1h")
		for _, other := range []person{c.logIn("by-uid", "apond", "amy-pw"), c.logIn("by-mail", "amy@example.org", "amy-pw")} {
			if other.entity == amy.entity {
				c.T.Fatal("two names have one entity, so the test does not show that the account counts")
			}
			c.wantNoApproval(amy, id, other.token, ownRequest)
		}
		c.wantRead(200, secretPath, c.obtain(amy, c.logIn("by-uid", "bob", "bob-pw"), "1h"))
		return amy, id
	})
}
