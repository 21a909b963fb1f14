package signin

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

const anyResource = "https://notes.example/mcp"

type tokenKind string

const (
	signInToken    tokenKind = "sign-in token"
	consentToken   tokenKind = "consent"
	exchangedToken tokenKind = "exchanged child of a consent"
)

type accessToken struct {
	kind  tokenKind
	value string
}

// tokenIn returns the access token of a successful redemption.
func (k code) tokenIn(r grovetest.Response) accessToken {
	if k.resource == "" {
		return accessToken{signInToken, r.Text("access_token")}
	}
	return accessToken{consentToken, r.Text("access_token")}
}

// send sends a request with the header Authorization. Its status must be one of two.
func (c cluster) send(nd *grovetest.Node, method, path, authorization string, body any, refusal int) grovetest.Response {
	c.T.Helper()
	r, err := nd.CallWithHeader(c.T.Context(), method, path, "", http.Header{"Authorization": {authorization}}, body)
	if err != nil || (r.Status != http.StatusOK && r.Status != refusal) {
		c.T.Fatalf("%s at %s: got %d %s (%v), want 200 or %d", path, nd.Name, r.Status, r.Raw, err, refusal)
	}
	return r
}

var resourceCredentials = "Basic " + base64.StdEncoding.EncodeToString([]byte(roleID+":"+secretID))

// exchange returns the child of a consent for the resource's AppRole. Its value is "" after a refusal.
func (c cluster) exchange(nd *grovetest.Node, consent accessToken) accessToken {
	c.T.Helper()
	r := c.send(nd, "POST", oauthPath+"token", resourceCredentials, fields{
		"grant_type":    "urn:ietf:params:oauth:grant-type:token-exchange",
		"subject_token": consent.value, "subject_token_type": "urn:ietf:params:oauth:token-type:access_token",
	}, http.StatusBadRequest)
	return accessToken{exchangedToken, r.Text("access_token")}
}

// present shows a token at each entrance that is meant for it, and returns which of them accept it.
func (c cluster) present(nd *grovetest.Node, token accessToken) map[string]bool {
	c.T.Helper()
	accepts := func(path string, refusal int) bool {
		return c.send(nd, "GET", path, "Bearer "+token.value, nil, refusal).Status == http.StatusOK
	}
	switch token.kind {
	case signInToken:
		return map[string]bool{"userinfo": accepts(providerPath+"userinfo", http.StatusUnauthorized)}
	case exchangedToken:
		return map[string]bool{"the API": accepts("secret/data/notes/today", http.StatusForbidden)}
	}
	introspection := c.send(nd, "POST", oauthPath+"introspect", resourceCredentials, fields{"token": token.value}, http.StatusOK)
	check, err := nd.Call(c.T.Context(), "GET",
		"sys/grove/authorize?path=secret/data/notes/today&capability=read&audience="+c.resource, token.value, nil)
	if err != nil || check.Status >= http.StatusInternalServerError {
		c.T.Fatalf("a check at %s: %d %s (%v)", nd.Name, check.Status, check.Raw, err)
	}
	return map[string]bool{
		"introspection": introspection.Body["active"] == true,
		"a check":       check.Status == http.StatusOK,
		"an exchange":   c.exchange(nd, token).value != "",
	}
}

// wantAccepted presents tokens once on every node, without waiting.
func (c cluster) wantAccepted(want bool, when string, tokens ...accessToken) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		for _, token := range tokens {
			for entrance, got := range c.present(nd, token) {
				if got != want {
					c.T.Errorf("%s, %s at %s accepts the %s: %t, want %t", when, entrance, nd.Name, token.kind, got, want)
				}
			}
		}
	}
}

// obtainEachKind returns a token of each kind below a login.
func (c cluster) obtainEachKind(by login) []accessToken {
	c.T.Helper()
	signIn := c.mustRedeem(c.Nodes[1], c.authorize(c.Nodes[0], by, ""))
	consent := c.mustRedeem(c.Nodes[2], c.authorize(c.Nodes[1], by, c.resource))
	return []accessToken{signIn, consent, c.exchange(c.Nodes[0], consent)}
}

func TestAccessTokensEndAtOnceWithTheirLogin(t *testing.T) {
	t.Parallel()
	shared := start(t, anyResource)
	bystanders := shared.obtainEachKind(shared.logIn("bystander"))
	for i, tc := range []struct {
		name   string
		end    func(c cluster, l login, account string)
		revert func(c cluster) // nil if the end is final
	}{
		{
			name: "signing out",
			end: func(c cluster, l login, _ string) {
				c.Expect(204, c.Nodes[0], "POST", "auth/token/revoke-self", l.token, nil)
			},
		},
		{
			name: "a lock of the person",
			end: func(c cluster, l login, _ string) {
				c.Write("sys/grove/locks/person", fields{"filter": fmt.Sprintf("entity_id == %q", l.entity), "descendants": false})
			},
			revert: func(c cluster) { c.Expect(204, c.Nodes[0], "DELETE", "sys/grove/locks/person", c.Root, nil) },
		},
		{
			name: "a lock of the login with its descendants",
			end: func(c cluster, l login, _ string) {
				c.Write("sys/grove/locks/tree", fields{"filter": fmt.Sprintf("accessor == %q", l.accessor), "descendants": true})
			},
			revert: func(c cluster) { c.Expect(204, c.Nodes[0], "DELETE", "sys/grove/locks/tree", c.Root, nil) },
		},
		{
			name: "her own lock from another login",
			end: func(c cluster, l login, account string) {
				c.Expect(200, c.Nodes[0], "POST", "sys/grove/own/locks/laptop", c.logIn(account).token, fields{"accessor": l.accessor})
			},
		},
		{
			name: "an offboarding",
			end:  func(c cluster, l login, _ string) { c.Write("sys/grove/entities/"+l.entity+"/offboard", nil) },
		},
		{
			name: "a contained incident",
			end: func(c cluster, _ login, account string) {
				c.Write("sys/grove/incidents/doubt", fields{"path": "auth/userpass/login/" + account})
			},
			revert: func(c cluster) { c.Write("sys/grove/incidents/doubt/release", nil) },
		},
		{
			name: "an ended incident",
			end: func(c cluster, l login, _ string) {
				c.Write("sys/grove/incidents/theft/end", fields{"accessor": l.accessor})
				c.Write("sys/grove/incidents/theft/release", nil)
			},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, account := shared.on(t), fmt.Sprint("person-", i)
			person := c.logIn(account)
			tokens := c.obtainEachKind(person)
			c.wantAccepted(true, "before", tokens...)
			signIn, consent := c.authorize(c.Nodes[2], person, ""), c.authorize(c.Nodes[2], person, c.resource)

			tc.end(c, person, account)
			c.wantAccepted(false, "afterwards", tokens...)
			c.wantRefusedCode("a pending code", signIn)
			c.wantRefusedCode("a pending code", consent)
			c.wantAccepted(true, "for another person", bystanders...)
			if tc.revert != nil {
				tc.revert(c)
				c.wantAccepted(true, "after its end", tokens...)
			}
		})
	}
}
