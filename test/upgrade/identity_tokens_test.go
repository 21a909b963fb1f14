package upgrade

import (
	"net/http"
	"strings"
	"testing"
)

// TestEarlierJWTsEndWithTheirBatchChildren upgrades a cluster whose JWTs name only the parent of a batch token.
func TestEarlierJWTsEndWithTheirBatchChildren(t *testing.T) {
	t.Parallel()
	c := startRelease(t, release050)
	l := c.load
	l.write("identity/oidc/config", fields{"issuer": "https://grove.example", "subject": "entity"})
	l.write("identity/oidc/key/shop", fields{"algorithm": "ES256", "allowed_client_ids": "*"})
	l.write("identity/oidc/role/shop", fields{"key": "shop", "ttl": "1h"})
	l.write("sys/policies/acl/team", fields{"policy": `path "identity/oidc/token/shop" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update"] }`})
	parent, _ := newIssuer(l).login("bob", "service")
	sign := func(token string) string {
		return l.send(get("identity/oidc/token/shop", token), 200).Text("data", "token")
	}
	ofChild := sign(l.create(parent, fields{"type": "batch", "meta": fields{"job": "leaked"}}))
	c.stopIfFailed()
	c.upgradeAtOnce()

	ofParent := sign(parent)
	wantActive := func(stage string, child bool) {
		t.Helper()
		for owner, jwt := range map[string]string{"the child": ofChild, "the parent": ofParent} {
			want := child || jwt == ofParent
			if got := l.write("identity/oidc/introspect", fields{"token": jwt}).Body["active"]; got != want {
				t.Errorf("%s: the JWT of %s: got active %v, want %v", stage, owner, got, want)
			}
		}
	}
	wantActive("after the upgrade", true)
	l.write("sys/grove/locks/leak", fields{"filter": `meta.job == "leaked"`})
	wantActive("under a lock", false)
	l.send(request{method: http.MethodDelete, path: "sys/grove/locks/leak", token: c.Root}, 204)
	l.write("sys/auth/other", fields{"type": "userpass"})
	l.write("sys/leases/revoke-prefix/auth/other", fields{})
	wantActive("after the revocation of another path", true)
	l.write("sys/leases/revoke-prefix/auth/token/create", fields{})
	wantActive("after the revocation of its path", false)
}

// TestTheSwitchEndsEarlierJWTs covers those of a clone too, which no claim tells from the cluster's own.
func TestTheSwitchEndsEarlierJWTs(t *testing.T) {
	t.Parallel()
	c := startRelease(t, release050)
	l := c.load
	l.write("identity/oidc/config", fields{"issuer": "https://grove.example"})
	l.write("identity/oidc/key/shop", fields{"algorithm": "ES256", "allowed_client_ids": "*"})
	l.write("identity/oidc/role/shop", fields{"key": "shop", "ttl": "1h"})
	sign := func() string { return l.send(get("identity/oidc/token/shop", c.Root), 200).Text("data", "token") }
	earlier := sign()
	c.stopIfFailed()
	c.upgradeAtOnce()

	later := sign()
	if r := l.send(get("sys/grove/switches/login-proof/affected", c.Root), 200); !strings.Contains(r.Raw, "identity/oidc/key/shop") {
		t.Errorf("got %s, want the key of the earlier JWT", r.Raw)
	}
	for _, enforce := range []bool{false, true} {
		l.write("sys/grove/switches/login-proof", fields{"enforce": enforce})
		for jwt, want := range map[string]bool{earlier: !enforce, later: true} {
			if got := l.write("identity/oidc/introspect", fields{"token": jwt}).Body["active"]; got != want {
				t.Errorf("switch on: %v, earlier JWT: %v: got active %v, want %v", enforce, jwt == earlier, got, want)
			}
		}
	}
}
