package upgrade

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// earlierUser is a JWT user with the tokens that the previous release has issued.
type earlierUser struct {
	name, entity string
	tree         []string // the token of the login, a child, a grandchild and a batch child
	batch        string   // from a login
}

// issuer signs the JWTs that the mount auth/jwt accepts.
type issuer struct {
	*load
	key      ed25519.PrivateKey
	accessor string
}

func newIssuer(l *load) *issuer {
	public, key, _ := ed25519.GenerateKey(nil)
	der, _ := x509.MarshalPKIXPublicKey(public)
	l.write("sys/auth/jwt", fields{"type": "jwt"})
	l.write("auth/jwt/config", fields{
		"jwt_validation_pubkeys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))}, "jwt_supported_algs": "EdDSA",
	})
	for _, kind := range []string{"service", "batch"} {
		l.write("auth/jwt/role/"+kind, fields{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove", "token_policies": "team", "token_type": kind})
	}
	return &issuer{l, key, l.send(get("sys/auth/jwt", l.root), 200).Text("data", "accessor")}
}

func (i *issuer) login(user, role string) (token, entity string) {
	i.t.Helper()
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":%q,"aud":"grove","iat":%d,"exp":%d}`, user, time.Now().Unix(), time.Now().Add(time.Hour).Unix())
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(claims)
	r := i.send(post("auth/jwt/login", "", fields{"role": role, "jwt": signed + "." + encode(ed25519.Sign(i.key, []byte(signed)))}), 200)
	return r.Text("auth", "client_token"), r.Text("auth", "entity_id")
}

func (i *issuer) newUser(name string) *earlierUser {
	login, entity := i.login(name, "service")
	child := i.create(login, fields{})
	batch, _ := i.login(name, "batch")
	return &earlierUser{name, entity, []string{login, child, i.create(child, fields{}), i.create(child, fields{"type": "batch"})}, batch}
}

// verifyTokens requires that every node answers the lookups of a user's tokens with the status, and
// shows the user's entity.
func (c *cluster) verifyTokens(what string, u *earlierUser, status int) {
	c.t.Helper()
	var expected []expectation
	for i, token := range append([]string{u.batch}, u.tree...) {
		e := expectation{what: fmt.Sprintf("%s: token %d of %s", what, i, u.name), read: get("auth/token/lookup-self", token), status: status}
		if status == http.StatusOK {
			e.data = map[string]string{"entity_id": u.entity}
		}
		expected = append(expected, e)
	}
	c.verifyExpectations(expected)
}

// upgradeAtOnce restarts all nodes with the working tree, and waits for its cluster version.
func (c *cluster) upgradeAtOnce() {
	c.t.Helper()
	c.Kill()
	for _, n := range c.Nodes {
		n.Binary = c.current
		if err := n.Start(); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		c.await(describe(n)+" serves", func() bool { return c.Serves(c.t.Context(), n) })
	}
	c.await("the cluster version rises", func() bool { return c.clusterVersion(c.saveBackup(c.Nodes[0])) == fsm.ClusterVersion })
}

// TestUsersKeepTheirEntities upgrades a cluster whose users have derived IDs and no entities.
func TestUsersKeepTheirEntities(t *testing.T) {
	t.Parallel()
	c := startRelease(t, release020)
	c.load.prepare()
	jwt := newIssuer(c.load)
	upper, lower, deleted, moved, prepared := jwt.newUser("Bob"), jwt.newUser("bob"), jwt.newUser("cy"), jwt.newUser("di"), jwt.newUser("ed")
	users := []*earlierUser{upper, lower, deleted, moved, prepared}
	c.stopIfFailed()
	backup := c.saveBackup(c.Nodes[0])

	c.upgradeAtOnce()

	// Tokens work without an entity, children have that of their tree, and logins keep the ID.
	wantKept := func(stage string) {
		c.load.send(get("identity/entity/id?list=true", c.Root), 404)
		for _, u := range users {
			c.verifyTokens(stage, u, 200)
		}
		for _, u := range []*earlierUser{upper, lower, deleted, moved} {
			if _, entity := jwt.login(u.name, "service"); entity != u.entity || upper.entity == lower.entity {
				t.Fatalf("%s: %s has the entity %s, want %s, which is not shared", stage, u.name, entity, u.entity)
			}
		}
		c.load.write("identity/entity/id/"+upper.entity, fields{"disabled": true})
		c.verifyTokens(stage+", disabled", upper, 403)
		c.verifyTokens(stage+", another spelling is disabled", lower, 200)
		c.load.write("identity/entity/id/"+upper.entity, fields{"disabled": false})
		c.verifyReplicas()
	}
	wantKept("after the upgrade")
	c.run(c.current, c.Nodes[0], "operator", "raft", "snapshot", "restore", backup)
	wantKept("after the restore of an earlier backup")

	// The derived ID does not return.
	wantNewEntity := func(u *earlierUser) {
		if _, entity := jwt.login(u.name, "service"); entity == u.entity {
			t.Errorf("the derived ID of %s has returned", u.name)
		}
	}
	remove := func(path string) { c.load.send(request{method: http.MethodDelete, path: path, token: c.Root}, 204) }
	remove("identity/entity/id/" + deleted.entity)
	wantNewEntity(deleted)
	c.verifyTokens("deleted", deleted, 403)
	for _, u := range []*earlierUser{moved, prepared} {
		other := c.load.write("identity/entity", fields{}).Text("data", "id")
		c.load.write("identity/entity-alias", fields{"name": u.name, "mount_accessor": jwt.accessor, "canonical_id": other})
		wantNewEntity(u)
		remove("identity/entity/id/" + other)
		wantNewEntity(u)
	}
	c.verifyTokens("its alias has moved away", moved, 200)
	c.verifyTokens("the entity of its first alias was deleted", prepared, 403)
	c.verifyReplicas()
}
