package httpapi_test

import (
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// issue creates a token, and returns a tenant with it and its accessor.
func (n tenant) issue(body obj) (tenant, string) {
	n.s.Helper()
	rs := n.set("auth/token/create", apitest.Merged(obj{"ttl": "1h"}, body))
	return n.as(rs.Text("auth.client_token")), rs.Text("auth.accessor")
}

// withAmy creates the user amy with the entity amy in the group ops, and logs her in.
func (n tenant) withAmy() (amy tenant, entity string) {
	n.s.Helper()
	n.set("sys/auth/userpass", obj{"type": "userpass"})
	n.set("auth/userpass/users/amy", obj{"password": "secret", "token_policies": "app"})
	rs := n.as("").set("auth/userpass/login/amy", obj{"password": "secret"})
	entity = rs.Text("auth.entity_id")
	n.set("identity/entity/id/"+entity, obj{"name": "amy"})
	n.set("identity/group", obj{"name": "ops", "member_entity_ids": entity})
	return n.as(rs.Text("auth.client_token")), entity
}

func (n tenant) search(filter string) *apitest.Response {
	n.s.Helper()
	return n.get("sys/grove/tokens?filter=" + url.QueryEscape(filter))
}

func TestSearchInANamespaceReadsPlainNames(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red, blue := root.child("red"), root.child("blue")
	_, foreign := blue.withAmy()
	root.withAmy()
	red.child("dev").withAmy()
	red.withAmy()
	admin := red.admin()
	for filter, want := range map[string]int{
		``: 2, `"app" in policies`: 1, `"app" not in policies`: 1, `path == "auth/userpass/login/amy"`: 1,
		`path matches "^auth/"`: 2, `owner == "amy"`: 1, `group == "ops"`: 1, `meta.username == "amy"`: 1,
		`orphan == true or orphan == false`: 2, `owner == "` + foreign + `"`: 0,
	} {
		admin.search(filter).Want(200).Is("data.count", want).Is("data.index", 0)
	}
	if raw := admin.search(`owner == "` + foreign + `"`).Raw; !strings.Contains(raw, "no owner has the name or ID") {
		t.Errorf("got %s, want the warning for an unknown owner", raw)
	}
	admin.get("sys/grove/tokens?search=amy").Want(200).Is("data.count", 1)
	admin.get("sys/grove/tokens?trees=true").Want(200).Is("data.trees.tokens", 2)
	admin.get("sys/grove/forest?path=auth/userpass").Want(200).Is("data.tokens", 1)
	admin.search(`orphan == true) or (orphan == true`).Refused(400, "unmatched parenthesis")
	for _, path := range []string{"red/dev", "dev", "root", "blue", "unknown"} {
		admin.search(`namespace == "`+path+`"`).Refused(400, "send the request to a child")
	}
}

func TestSearchInANamespaceHidesTheAncestorsAboveIt(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red := root.child("red")
	admin, dev := red.admin(), red.child("dev")
	above := root.get("auth/token/lookup-self").Text("data.accessor")
	own := admin.get("auth/token/lookup-self").Text("data.accessor")
	_, below := admin.at(dev).issue(nil)
	for _, route := range []string{"", "/tree", "/ancestors", "/lineage", "/leases", "/locks", "/usage"} {
		admin.get("sys/grove/tokens/" + above + route).Want(404)
		for _, accessor := range []string{own, below} {
			if rs := admin.get("sys/grove/tokens/" + accessor + route).Want(200); strings.Contains(rs.Raw, above) {
				t.Errorf("%s: got %s, want no accessor of the root namespace", rs.What, rs.Raw)
			}
		}
	}
	admin.get("sys/grove/tokens/"+own+"/tree").Is("data.tokens", 2)
	rs := admin.set("sys/grove/tokens/revoke", obj{"filter": `"admin" in policies`}).
		Is("data.by_path", obj{"auth/token/create": 1.0, "dev/auth/token/create": 1.0})
	if strings.Contains(rs.Raw, above) {
		t.Errorf("got %s, want no accessor of the root namespace", rs.Raw)
	}
}

func TestCursorsOfANamespaceHideTheCreationNumber(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red, blue := root.child("red"), root.child("blue")
	var want, got []string
	for range 3 {
		_, accessor := red.issue(nil)
		want = append(want, accessor)
		blue.issue(nil)
	}
	for after := ""; len(got) == 0 || after != ""; {
		rs := red.get("sys/grove/tokens?limit=1&sort=path&after=" + after).Want(200)
		got, after = append(got, fmt.Sprint(rs.At("data.keys").([]any)[0])), rs.Text("data.next")
		if text, _ := base64.RawURLEncoding.DecodeString(after); strings.Contains(string(text), "auth/token") {
			t.Errorf("got the readable cursor %q", text)
		} else if after != "" {
			blue.get("sys/grove/tokens?sort=path&after="+after).Refused(400, "want the value of next")
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the pages %v, want %v", got, want)
	}

	holder, accessor := red.withLeases().admin().issue(nil)
	holder.set("ssh/creds/r", obj{"ip": "127.0.0.1"})
	last := holder.set("ssh/creds/r", obj{"ip": "127.0.0.1"}).Text("lease_id")
	leases := "sys/grove/tokens/" + accessor + "/leases?limit=1&after="
	second := red.get(leases+red.get(leases).Text("data.next")).Want(200).Is("data.next", "")
	if id := second.At("data.leases").([]any)[0].(obj)["id"]; id != last {
		t.Errorf("got the lease %v on the second page, want %s", id, last)
	}
	red.get(leases+"1").Refused(400, "want the value of next")
}

func TestRevocationsStayInTheirNamespace(t *testing.T) {
	t.Parallel()
	for name, revoke := range map[string]func(admin tenant, entity string){
		"filter": func(admin tenant, _ string) {
			admin.post("sys/grove/tokens/revoke", obj{"filter": `role == ""`}).Refused(400, "selects your own token")
			admin.post("sys/grove/tokens/revoke", obj{"filter": " "}).Refused(400, "a filter is needed")
			for _, dryRun := range []bool{true, false} {
				admin.set("sys/grove/tokens/revoke", obj{"filter": `orphan == true`, "expect": 1, "dry_run": dryRun})
			}
		},
		"offboarding": func(admin tenant, entity string) {
			admin.get("sys/grove/entities/"+entity).Want(200).Is("data.by_path", obj{"auth/userpass/login/amy": 1.0})
			admin.set("sys/grove/entities/"+entity+"/offboard", obj{"disable": true}).Is("data.tokens", 1)
			admin.get("identity/entity/name/amy").Is("data.disabled", true)
		},
		"all logins": func(admin tenant, _ string) { admin.set("sys/leases/revoke-prefix/auth/", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := newRootTenant(t)
			red := root.child("red")
			inRoot, _ := root.withAmy()
			inBlue, _ := root.child("blue").withAmy()
			inDev, _ := red.child("dev").withAmy()
			amy, entity := red.withAmy()
			revoke(red.admin(), entity)
			amy.get("auth/token/lookup-self").Want(403)
			for _, other := range []tenant{inRoot, inBlue, inDev} {
				other.get("auth/token/lookup-self").Want(200)
			}
			root.settle()
		})
	}
}

// TestApplyConfinesSelections sends the commands that a faulty handler could build.
func TestApplyConfinesSelections(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	root.child("red")
	amy, entity := root.child("blue").withAmy()
	table := root.s.Store.Leader.Namespaces()
	red, blue := table.Child("root", "red").ID, table.Child("root", "blue").ID
	for _, text := range []string{
		`orphan == true`, filter.Confine(blue, `orphan == true`), filter.Confine(red, `orphan == true) or (orphan == true`),
		`owner == "` + entity + `"`,
	} {
		c, err := fsm.NewInNamespace(red, &fsm.RevokeByFilter{Filter: text, Dialect: filter.Current})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := root.s.Store.Propose(t.Context(), c); err != nil || r.Code != fsm.Invalid {
			t.Errorf("%s: got the code %v and the error %v, want a refusal", text, r.Code, err)
		}
	}
	amy.get("auth/token/lookup-self").Want(200)
}

func TestHolderInANamespaceManagesItsTokens(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red := root.child("red")
	holder := red.holder("app", `path "auth/token/create" { capabilities = ["update"] }`)
	child, accessor := holder.issue(obj{"display_name": "job"})
	job := obj{"filter": `display_name == "token-job" and "app" in policies and path == "auth/token/create"`}
	holder.at(root).get("sys/grove/own/tokens").Want(200).Is("data.count", 2)

	holder.set("sys/grove/own/locks/pause", job).Is("data.tokens", 1)
	root.set("sys/grove/own/locks/above", obj{"accessor": accessor})
	admin, locks := red.admin(), "sys/grove/tokens/"+accessor+"/locks"
	if rs := admin.get(locks).Want(200); !strings.Contains(rs.Raw, "pause") || strings.Contains(rs.Raw, "above") {
		t.Errorf("got %s, want only the lock of the namespace's holder", rs.Raw)
	}
	admin.call("DELETE", locks, nil).Want(204)
	child.get("auth/token/lookup-self").Want(403)
	root.call("DELETE", "sys/grove/own/locks/above", nil).Want(204)
	child.get("auth/token/lookup-self").Want(200)

	holder.set("sys/grove/own/tokens/revoke", job).Is("data.by_path", obj{"auth/token/create": 1.0})
	child.get("auth/token/lookup-self").Want(403)
}

func TestBudgetBelongsToTheNamespaceOfItsToken(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red, blue := root.child("red"), root.child("blue")
	budgetOf := func(n tenant) string {
		metered, _ := n.issue(obj{"budget_requests": 5, "policies": "default"})
		return "sys/grove/budgets/" + metered.get("sys/grove/budgets/self").Text("data.id")
	}
	admin, own := red.admin(), budgetOf(red)
	admin.set(own, obj{"requests": 9})
	for _, reader := range []tenant{admin, root} {
		reader.get(own).Want(200).Is("data.requests", 9)
	}
	for _, foreign := range []string{budgetOf(blue), budgetOf(root)} {
		admin.get(foreign).Want(404)
		admin.post(foreign, obj{"requests": 9}).Want(404)
		root.get(foreign).Is("data.requests", 5)
	}
}

func TestExplanationsInANamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red := root.child("red")
	root.holder("app", everything)
	app, admin := red.holder("app", `path "kv/*" { capabilities = ["read"] }`), red.admin()
	question := func(path string, more ...obj) obj {
		return apitest.Merged(obj{"path": path, "capability": "read"}, more...)
	}
	admin.set("sys/grove/explain", question("kv/s", obj{"policies": "app"})).Is("data.allowed", true)
	admin.set("sys/grove/explain", question("other/s", obj{"policies": "app"})).Is("data.allowed", false)
	admin.set("sys/grove/explain", question("sys/mounts")).Is("data.allowed", true)
	admin.set("sys/grove/explain", question("sys/audit")).Is("data.allowed", false).Is("data.reason", "root_only")
	app.set("sys/grove/why", question("other/s")).Is("data.reason", "no_rule")
	red.post("sys/grove/explain", question("kv/s")).Refused(400, "put red/ before the path")
	admin.post("sys/grove/explain", question("kv/s", obj{"policies": "root"})).Refused(400, "only in the root namespace")
}

func TestPasswordPoliciesAndHelpInANamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t).withSecret()
	admin := root.child("red").admin()
	admin.set("sys/policies/password/pin", obj{"policy": "length = 6\nrule \"charset\" { charset = \"7\" }"})
	admin.get("sys/policies/password/pin/generate").Want(200).Is("data.password", "777777")
	root.get("sys/policies/password/pin").Want(404)

	admin.get("kv/s?help=1").Want(404)
	admin.withSecret().get("kv/s?help=1").Want(200)
	admin.at(root).get("red/auth/token/create?help=1").Want(200)
}

func TestPagesJudgeATokenInItsNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	admin, handler := root.child("red").admin(), root.s.Handler.(httpapi.Handler)
	r := httptest.NewRequest("GET", "/ui/home", nil)
	if err := handler.CheckToken(r, admin.token); err != nil {
		t.Errorf("got %v for a live token", err)
	}
	root.set("sys/namespaces/api-lock/lock/red", nil)
	if err := handler.CheckToken(r, admin.token); err == nil {
		t.Error("got no error for the token of a locked namespace")
	}
	for path, want := range map[string]bool{
		"sys/audit": true, "sys/grove/locks/a": true, "sys/grove/notices": true, "sys/grove/tokens": false,
		"sys/policies/acl/": false, "kv/s": false, "sys/grove/key-import/": true,
	} {
		if got := handler.NeedsRoot(path); got != want {
			t.Errorf("%s needs the root namespace: got %v, want %v", path, got, want)
		}
	}
}
