package httpapi_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

// secretMark is in each object of the victim.
const secretMark = "classified"

// populate gives a namespace one object of each kind, under the same names in every namespace. Each object
// contains the text mark. It returns their IDs.
func populate(n tenant, mark string) (ids map[string]string) {
	n.s.Helper()
	meta := obj{"mark": mark}
	n.set("sys/namespaces/app", obj{"custom_metadata": meta})
	n.set("sys/mounts/kv", obj{"type": "kv", "description": mark})
	n.set("kv/s", meta)
	n.set("sys/policies/acl/app", obj{"policy": fmt.Sprintf(`path "kv/%s" { capabilities = ["read"] }`, mark)})
	n.set("auth/token/roles/app", obj{"allowed_policies": mark})
	n.set("sys/auth/userpass", obj{"type": "userpass", "description": mark})
	n.set("auth/userpass/users/app", obj{"password": "secret", "token_policies": mark})
	n.as("").set("auth/userpass/login/app", obj{"password": "secret"})
	created := n.set("auth/token/create", obj{"policies": []string{"app"}, "meta": meta, "ttl": "1h"})
	ids = map[string]string{
		"token": created.Text("auth.client_token"), "accessor": created.Text("auth.accessor"),
		"mount":  n.get("sys/auth/userpass").Text("data.accessor"),
		"lease":  n.withLeases().set("ssh/creds/r", obj{"ip": "127.0.0.1"}).Text("lease_id"),
		"entity": n.set("identity/entity", obj{"name": "app", "metadata": meta}).Text("data.id"),
		"group":  n.set("identity/group", obj{"name": "app", "metadata": meta, "type": "external"}).Text("data.id"),
	}
	ids["method"] = n.set("identity/mfa/method/totp", obj{"method_name": "app", "issuer": mark}).Text("data.method_id")
	n.set("identity/mfa/method/totp/admin-generate", obj{"method_id": ids["method"], "entity_id": ids["entity"]})
	n.set("identity/mfa/login-enforcement/app", obj{"mfa_method_ids": ids["method"], "identity_entity_ids": ids["entity"]})
	for alias, owner := range map[string]string{"entity-alias": ids["entity"], "group-alias": ids["group"]} {
		ids[alias] = n.set("identity/"+alias, obj{"name": "linked", "mount_accessor": ids["mount"], "canonical_id": owner}).
			Text("data.id")
	}
	return ids
}

// content returns all that populate has made, as the API shows it.
func content(n tenant, ids map[string]string) (shown []string) {
	add := func(rs *apitest.Response) { shown = append(shown, fmt.Sprint(rs.What, rs.Want(200).At("data"))) }
	for _, route := range []string{
		"sys/namespaces/app", "sys/mounts", "sys/auth", "kv/s", "sys/policies/acl/app", "auth/token/roles/app",
		"auth/userpass/users/app", "identity/entity/name/app", "identity/group/name/app",
		"identity/mfa/login-enforcement/app",
	} {
		add(n.get(route))
	}
	for _, route := range []string{
		"auth/token/accessors", "auth/token/roles", "sys/policies/acl", "identity/entity/id", "identity/group/id",
		"sys/leases/lookup/ssh/creds/r", "identity/mfa/method", "identity/mfa/method/totp/" + ids["method"] + "/entities",
	} {
		add(n.call("LIST", route, nil))
	}
	add(n.post("auth/token/lookup-accessor", obj{"accessor": ids["accessor"]}))
	add(n.post("sys/leases/lookup", obj{"lease_id": ids["lease"]}))
	return shown
}

var (
	methodOfOperation = map[acl.Operation]string{
		acl.Read: "GET", acl.List: "LIST", acl.Update: "POST", acl.Patch: "PATCH", acl.Delete: "DELETE",
	}
	patternVariable = regexp.MustCompile(`\{[^}]*\}`)
)

// fillPattern gives all variables of a route's path one value.
func fillPattern(rt *request.Route, value string) string {
	return patternVariable.ReplaceAllLiteralString(strings.TrimSuffix(rt.Path, request.OptionalSlash), value)
}

// bodiesWith returns bodies that name the objects of ids in each field that takes an ID. own has valid values
// for the other fields.
func bodiesWith(ids, own map[string]string) []obj {
	entity, group := []string{ids["entity"]}, []string{ids["group"]}
	return []obj{
		{"token": ids["token"], "accessor": ids["accessor"], "lease_id": ids["lease"], "paths": "kv/s", "increment": 5},
		{"dry_run": true, "policy": everything, "token": ids["token"], "accessor": ids["accessor"]},
		{"issuer": "taken", "mfa_method_ids": ids["method"], "auth_method_types": "userpass"},
		{"mfa_method_ids": own["method"], "identity_group_ids": ids["group"], "auth_method_accessors": ids["mount"]},
		{"method_id": ids["method"], "entity_id": ids["entity"]}, {"method_id": ids["method"], "entity_id": own["entity"]},
		{"method_id": own["method"], "entity_id": ids["entity"]},
		{"id": ids["entity"], "name": "taken", "entity_ids": entity}, {"id": ids["group"], "name": "taken"},
		{"id": ids["entity"]}, {"id": ids["group"]}, {"alias_id": ids["entity-alias"]}, {"alias_id": ids["group-alias"]},
		{"alias_name": "linked", "alias_mount_accessor": ids["mount"]},
		{"id": ids["entity-alias"], "name": "taken", "mount_accessor": own["mount"]},
		{"id": ids["group-alias"], "name": "taken", "mount_accessor": own["mount"]},
		{"name": "linked", "mount_accessor": ids["mount"], "canonical_id": own["entity"]},
		{"name": "linked", "mount_accessor": ids["mount"], "canonical_id": own["group"]},
		{"name": "added", "mount_accessor": own["mount"], "canonical_id": ids["entity"]},
		{"name": "added", "mount_accessor": own["mount"], "canonical_id": ids["group"]},
		{"member_entity_ids": entity}, {"member_group_ids": group},
		{"to_entity_id": own["entity"], "from_entity_ids": entity},
		{"to_entity_id": ids["entity"], "from_entity_ids": []string{own["entity"]}},
	}
}

// TestNoRouteReachesAnotherNamespace sends each operation of each route as the administrator of a sibling and
// of a child, with the names and IDs of the victim. The victim's content must neither change nor show.
func TestNoRouteReachesAnotherNamespace(t *testing.T) {
	t.Parallel()
	routes := httpapi.RouteTable(&clusterapi.API{}, &searchapi.API{}, nil, nil)
	for name, places := range map[string]func(root tenant) (victim, attacker tenant){
		"sibling":       func(root tenant) (tenant, tenant) { return root.child("team"), root.child("team2") },
		"child":         func(root tenant) (tenant, tenant) { team := root.child("team"); return team, team.child("dev") },
		"child of root": func(root tenant) (tenant, tenant) { return root, root.child("team") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := newRootTenant(t)
			victim, home := places(root)
			team, _, _ := strings.Cut(home.path, "/")
			root.set("sys/grove/namespace-limits/"+team, obj{"rate": namespace.MaxLimit}) // the clock stands still
			ids, own, attacker := populate(victim, secretMark), populate(home, "own"), home.admin()
			before := content(victim, ids)
			values := append(slices.Sorted(maps.Values(ids)), "app", "kv", "userpass", "ssh", "auth/userpass")
			values = slices.DeleteFunc(values, func(v string) bool { return v == ids["token"] })
			for _, op := range []acl.Operation{acl.Read, acl.List, acl.Update, acl.Patch, acl.Delete} {
				for i := range routes {
					if _, served := routes[i].Ops[op]; served {
						attackRoute(attacker, victim, &routes[i], methodOfOperation[op], values, bodiesWith(ids, own))
					}
				}
			}
			attacker.get("auth/token/lookup-self").Want(200) // so no request has failed for that reason
			victim.settle()
			for i, after := range content(victim, ids) {
				if after != before[i] {
					t.Errorf("the victim's content has changed:\n got %s\nwant %s", after, before[i])
				}
			}
		})
	}
}

// attackRoute sends one operation to the namespace of the victim, and to that of the attacker.
func attackRoute(attacker, victim tenant, rt *request.Route, method string, values []string, bodies []obj) {
	t, route := attacker.s.T, fillPattern(rt, "app")
	if slices.Contains([]string{"sys/health", "sys/seal-status", "sys/leader", "sys/grove/cluster"}, route) {
		return // they tell the status of the node to anyone
	}
	if rt.Reach == request.RootOnly {
		if rs := attacker.call(method, route, nil); !slices.Contains([]int{400, 404, 405}, rs.Status) {
			t.Errorf("%s: got %d %s, want a refusal outside of the root namespace", rs.What, rs.Status, rs.Raw)
		}
		if !rt.Entrance.HasCaller() {
			return
		}
	}
	if rt.Entrance.HasCaller() && rt.Reach != request.OfCaller && rt.Reach != request.OfNamedToken {
		if rs := attacker.at(victim).call(method, route, nil); !slices.Contains([]int{400, 401, 403}, rs.Status) {
			t.Errorf("%s at the victim: got %d %s, want a refusal", rs.What, rs.Status, rs.Raw)
		}
	}
	if rt.Reach == request.RootOnly || rt.Path == "auth/token/revoke-self" || rt.Path == "sys/namespaces/api-lock/lock" {
		return // the last two would stop the attacker
	}
	if !strings.Contains(rt.Path, "{") || strings.HasSuffix(rt.Path, request.OptionalSlash) {
		values = values[:1]
	} else {
		bodies = bodies[:4]
	}
	for _, value := range values {
		for _, body := range bodies {
			rs := attacker.call(method, fillPattern(rt, value), apitest.Merged(body, obj{"sync": false}))
			if rs.Status == 429 {
				t.Fatalf("%s: got %s, so the request has tested nothing", rs.What, rs.Raw)
			}
			if rs.Status >= 500 || rs.Status < 300 && strings.Contains(rs.Raw, secretMark) {
				t.Errorf("%s with %v: got %d %s", rs.What, body, rs.Status, rs.Raw)
			}
		}
	}
}

// TestApplyConfinesCommands sends the commands that a faulty handler could build.
func TestApplyConfinesCommands(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	victim, other := root.child("team"), root.child("team2")
	ids := populate(victim, secretMark)
	before := content(victim, ids)
	table := root.s.Store.Leader.Namespaces()
	victimID, otherID := table.Child("root", "team").ID, table.Child("root", "team2").ID
	stranger := fsm.Caller{Token: root.s.Store.Leader.ClusterIdentity().Salt.Hash(token.ID(other.admin().token))}
	stranger.Epoch = root.s.Store.Leader.Epoch()
	propose := func(c fsm.Command, err error) {
		if err == nil {
			_, err = root.s.Store.Propose(t.Context(), c)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	propose(fsm.NewInNamespace(victimID, &fsm.DeleteRole{Caller: stranger, Name: "app"}))
	propose(&fsm.DeleteRole{Caller: stranger, Name: victimID.Key("app")}, nil)
	propose(fsm.NewInNamespace(otherID, &fsm.DeleteRole{Name: victimID.Key("app")}))
	propose(fsm.NewInNamespace(otherID, &fsm.LockNamespace{ID: victimID, Key: [32]byte{1}}))
	propose(fsm.NewInNamespace(otherID, &fsm.DeleteNamespace{ID: table.Child(victimID, "app").ID}))
	propose(fsm.NewInNamespace(otherID, &fsm.DestroyMFASecret{Method: ids["method"], Entity: ids["entity"]}))
	propose(&fsm.DestroyMFASecret{Method: ids["method"], Entity: ids["entity"]}, nil)
	if after := content(victim, ids); !slices.Equal(after, before) {
		t.Errorf("the victim's content has changed:\n got %s\nwant %s", after, before)
	}
	for _, c := range []fsm.Command{&fsm.Tick{}, &fsm.PutLock{}, &fsm.PutSetting{}, &fsm.CreateToken{}} {
		if _, err := fsm.NewInNamespace(otherID, c); err == nil {
			t.Errorf("%T was accepted in a namespace", c)
		}
	}
}
