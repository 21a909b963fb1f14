package httpapi_test

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// namesakeIn logs in a user bob, who has the same policy, entity and group in every namespace.
func namesakeIn(n tenant) tenant {
	n.s.Helper()
	n.set("sys/policies/acl/app", obj{"policy": `path "app/*" { capabilities = ["read"] }`})
	n.set("sys/auth/userpass", obj{"type": "userpass"})
	n.set("auth/userpass/users/bob", obj{"password": "secret", "token_policies": "app"})
	id := n.set("identity/entity", obj{"name": "bob"}).Text("data.id")
	n.set("identity/entity-alias", obj{
		"name": "bob", "canonical_id": id, "mount_accessor": n.get("sys/auth/userpass").Text("data.accessor"),
	})
	n.set("identity/group", obj{"name": "ops", "member_entity_ids": []string{id}})
	return n.as(n.as("").set("auth/userpass/login/bob", obj{"password": "secret"}).Text("auth.client_token"))
}

// namesakes returns bob in four namespaces, by their paths.
func namesakes(root tenant) map[string]tenant {
	root.s.Helper()
	red := root.child("red")
	bobs := map[string]tenant{}
	for name, n := range map[string]tenant{"root": root, "red": red, "red/dev": red.child("dev"), "blue": root.child("blue")} {
		bobs[name] = namesakeIn(n)
	}
	return bobs
}

// refused returns the sorted namespaces whose tokens do not work.
func refused(holders map[string]tenant) string {
	names := slices.Sorted(maps.Keys(holders))
	return strings.Join(slices.DeleteFunc(names, func(name string) bool {
		return holders[name].get("auth/token/lookup-self").Status == 200
	}), " ")
}

// machineFields matches the selector and the origins of an incident, which keep their keys.
var machineFields = regexp.MustCompile(`"selector":\{.*?"covers_use"|"origin":\[\[.*?\]\]`)

func wantNoKey(t *testing.T, rs *apitest.Response) {
	t.Helper()
	if strings.Contains(machineFields.ReplaceAllString(rs.Raw, ""), "/NS") {
		t.Errorf("%s shows a key: %s", rs.What, rs.Raw)
	}
}

func TestFiltersTellEqualNamesApart(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	bobs := namesakes(root)
	cases := map[string]string{
		`namespace == "red"`: "red", `within == "red/"`: "red red/dev", `namespace != "root"`: "blue red red/dev",
		`namespace_id == "` + root.get("sys/namespaces/blue").Text("data.id") + `"`:           "blue",
		`owner == "` + bobs["red"].get("auth/token/lookup-self").Text("data.entity_id") + `"`: "red",
		`namespace == "red" or meta.username == "bob"`:                                        "red root",
		`meta.username != "amy" and renewable == true`:                                        "root",
		`owner != "bob" and renewable == true`:                                                "",
		`meta.team is empty and renewable == true`:                                            "root",
		`renewable == true`: "blue red red/dev root",
	}
	for _, name := range []string{
		`"app" in policies`, `meta.username == "bob"`, `"username" in meta`, `display_name == "userpass-bob"`,
		`path == "auth/userpass/login/BOB"`, `path contains "userpass"`, `owner == "bob"`, `group == "ops"`,
	} {
		cases[name] = "root"
		cases[`namespace == "red" and `+name] = "red"
		cases[`(`+name+` or role == "x") and within == "red"`] = "red red/dev"
	}
	for filter, want := range cases {
		root.set("sys/grove/locks/l", obj{"filter": filter, "descendants": false})
		if got := refused(bobs); got != want {
			t.Errorf("a lock of %s stops %q, want %q", filter, got, want)
		}
		root.call("DELETE", "sys/grove/locks/l", nil).Want(204)
		count := len(strings.Fields(want))
		wantNoKey(t, root.get("sys/grove/tokens?filter="+url.QueryEscape(filter)).Is("data.count", count))
		wantNoKey(t, root.post("sys/grove/tokens/revoke", obj{"filter": filter, "dry_run": true}).Is("data.tokens", count))
	}
	for filter, reason := range map[string]string{
		`namespace != "rde"`: "no namespace", `within == ""`: "path of a namespace", `namespace_id == "red"`: "hexadecimal",
	} {
		root.post("sys/grove/tokens/revoke", obj{"filter": filter}).Refused(400, reason)
	}
	root.post("sys/grove/tokens/revoke", obj{"filter": `namespace == "red/dev" and owner == "bob"`}).
		Is("data.by_path", obj{"red/dev/auth/userpass/login/bob": 1}).Is("data.by_policy", obj{"red/dev/app": 1, "red/dev/default": 1})
	if got := refused(bobs); got != "red/dev" {
		t.Errorf("the revocation has ended the tokens of %q, want red/dev", got)
	}
}

func TestNamedOwnerCannotEscapeIntoAChildNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	holders := namesakes(root)
	red, dev := root.at(holders["red"]), root.at(holders["red/dev"])
	red.set("sys/policies/acl/app", obj{"policy": everything})
	for _, kind := range []string{"service", "batch"} {
		made := holders["red"].at(dev).set("auth/token/create", obj{"type": kind, "policies": "app"})
		holders[kind] = dev.as(made.Text("auth.client_token"))
	}
	holders["stranger"] = dev.admin()
	for filter, want := range map[string]string{
		`namespace == "red" and owner == "bob"`:                               "batch red service",
		`group == "ops" and namespace == "red"`:                               "batch red service",
		`within == "red" and (owner == "bob" or group == "ops")`:              "batch red red/dev service",
		`namespace == "red/dev" and owner == "bob"`:                           "red/dev",
		`(namespace == "red" or namespace == "blue") and owner == "bob"`:      "batch blue red service",
		`namespace != "red" and owner == "bob"`:                               "blue red/dev root",
		`type == "batch" and namespace == "red" and owner == "bob"`:           "batch",
		`within == "red" and owner != "bob"`:                                  "stranger",
		`owner != "bob" and namespace == "red" and group == "ops"`:            "",
		`namespace == "red" and (owner == "bob" or "admin" in policies)`:      "red",
		`(namespace == "blue" and owner == "bob") or owner == "bob"`:          "blue root",
		`within == "red" and not (namespace == "red/dev" and owner == "bob")`: "batch red service stranger",
	} {
		root.set("sys/grove/locks/l", obj{"filter": filter, "descendants": false})
		if got := refused(holders); got != want {
			t.Errorf("a lock of %s stops %q, want %q", filter, got, want)
		}
		root.call("DELETE", "sys/grove/locks/l", nil).Want(204)
		stored := len(strings.Fields(strings.TrimPrefix(want, "batch")))
		root.get("sys/grove/tokens?filter="+url.QueryEscape(filter)).Is("data.count", stored)
	}
	root.set("sys/grove/locks/l", obj{"filter": `within == "red" and owner == "bob"`, "descendants": true})
}

func TestIncidentsTellEqualNamesApart(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	bobs := namesakes(root)
	own := bobs["red"].get("auth/token/lookup-self")
	for _, c := range [][3]string{
		{"owner", "bob", "root"}, {"owner", "red/bob", "red"}, {"owner", own.Text("data.entity_id"), "red"},
		{"owner", "userpass:bob", "root"}, {"owner", "red/dev/userpass:bob", "red/dev"},
		{"method", "userpass", "root"}, {"method", "red/auth/userpass", "red"},
		{"method", "red/userpass", "red"}, {"method", "red/dev/userpass/", "red/dev"},
		{"path", "auth/userpass/login/bob", "root"}, {"path", "blue/auth/userpass/login/Bob", "blue"}, {"path", "blue", "blue"},
		{"accessor", own.Text("data.accessor"), "red"}, {"token", bobs["red"].token, "red"},
	} {
		source := obj{c[0]: c[1]}
		wantNoKey(t, root.post("sys/grove/descendants", source).Want(200).Is("data.total", 1))
		wantNoKey(t, root.set("sys/grove/incidents/i", source))
		if got := refused(bobs); got != c[2] {
			t.Errorf("an incident for %v stops %q, want %q", source, got, c[2])
		}
		root.set("sys/grove/incidents/i/release", nil)
	}
	wantNoKey(t, root.set("sys/grove/incidents/i/end", obj{"method": "red/auth/userpass"}).Is("data.source.name", "red/auth/userpass/"))
	if got := refused(bobs); got != "red" {
		t.Errorf("the ending stops %q, want red", got)
	}
}

func TestNamesOfEarlierReleasesAreNoKeys(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	root.child("red").set("identity/entity", obj{"name": "admin"})
	id := root.get("sys/namespaces/red").Text("data.id")
	for _, name := range []string{"/ns:" + id + "/admin", "/NS:" + id + "/admin2", "/NS " + id} {
		for _, kind := range []string{"entity", "group"} {
			made := root.set("identity/"+kind, obj{"name": name}).Text("data.id")
			root.post("identity/lookup/"+kind, obj{"name": name}).Want(200).Is("data.id", made).Is("data.name", name)
		}
	}
	root.post("identity/entity", obj{"name": "/NS\x7f" + id + "/admin"}).Want(400)
}
