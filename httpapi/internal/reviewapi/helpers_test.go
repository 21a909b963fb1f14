package reviewapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

type obj = apitest.Obj

const root = apitest.RootID

var passwordHash = enginetest.CheapHash("pw")

// tenant sends requests to one namespace, whose path is "" or ends in a slash.
type tenant struct {
	*apitest.Server
	path string
}

func newRoot(t *testing.T) tenant {
	return tenant{Server: apitest.NewLockServer(t, func(c *httpapi.Config) {
		c.Engines.Methods = map[string]engine.Method{"userpass": apitest.SharedUserpass, "approle": approle.New()}
	})}.withMounts()
}

func (n tenant) child(name string) tenant {
	n.set("sys/namespaces/"+name, nil)
	return tenant{n.Server, n.path + name + "/"}.withMounts()
}

func (n tenant) withMounts() tenant {
	n.set("sys/mounts/kv", obj{"type": "kv"})
	n.set("sys/auth/userpass", obj{"type": "userpass"})
	return n
}

func (n tenant) call(method, id, path string, body any) *apitest.Response {
	n.Helper()
	return n.Call(method, id, path, body, "X-Vault-Namespace", n.path)
}

// set sends a write of the root token, which must succeed.
func (n tenant) set(path string, body any) *apitest.Response {
	n.Helper()
	a := n.call("POST", root, path, body)
	if a.Status >= 300 {
		n.Fatalf("POST %s%s: got %d %s, want a success", n.path, path, a.Status, a.Raw)
	}
	return a
}

func rule(pattern string, capabilities ...string) string {
	list, _ := json.Marshal(capabilities)
	return fmt.Sprintf("path %q { capabilities = %s }\n", pattern, list)
}

func (n tenant) policy(name string, rules ...string) {
	n.Helper()
	n.set("sys/policies/acl/"+name, obj{"policy": strings.Join(rules, "")})
}

// token returns a token with a display name.
func (n tenant) token(name string, fields obj) string {
	n.Helper()
	return n.set("auth/token/create", apitest.Merged(obj{"display_name": name}, fields)).Text("auth.client_token")
}

// person creates a user, logs it in, and gives its entity the same name and further fields.
func (n tenant) person(name string, policies []string, entity obj) (login *apitest.Response) {
	n.Helper()
	n.set("auth/userpass/users/"+name, obj{"password_hash": passwordHash, "token_policies": policies})
	login = n.call("POST", "", "auth/userpass/login/"+name, obj{"password": "pw"}).Want(200)
	n.set("identity/entity/id/"+login.Text("auth.entity_id"), apitest.Merged(obj{"name": name}, entity))
	return login
}

func (n tenant) page(id, query, after string) wire.AccessHolders {
	n.Helper()
	a := n.call("GET", id, wire.AccessHoldersPath+"?"+query+"&after="+url.QueryEscape(after), nil)
	var body struct{ Data wire.AccessHolders }
	if err := json.Unmarshal([]byte(a.Raw), &body); err != nil || a.Status != 200 {
		n.Fatalf("%s: got %d %s, want a page", query, a.Status, a.Raw)
	}
	return body.Data
}

// review returns the rows of all pages.
func (n tenant) review(id, query string) (rows []wire.AccessHolder) {
	n.Helper()
	for after := ""; ; {
		page := n.page(id, query, after)
		rows = append(rows, page.Holders...)
		if after = page.Next; after == "" {
			return rows
		}
	}
}

// wantRows compares the rows of a review, other than that of the root token, in any order. A row is written as
// "kind namespace+name when capabilities", followed by "policy:group:via:rule" for each grant, and its conditions.
func (n tenant) wantRows(id, query string, want ...string) {
	n.Helper()
	var got []string
	for _, h := range n.review(id, query) {
		parts := []string{h.Kind, h.Namespace + h.Name, h.When, strings.Join(h.Capabilities, ",")}
		for _, g := range h.Grants {
			parts = append(parts, strings.Join([]string{g.Policy, g.Group, g.Via, g.Rule}, ":"))
		}
		if h.Name != "root" {
			got = append(got, strings.Join(strings.Fields(strings.Join(append(parts, h.Conditions...), " ")), " "))
		}
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		n.Errorf("%s: got\n%s\nwant\n%s", query, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
