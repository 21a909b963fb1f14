package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestUnknownNamespaceIsRefusedAtEveryEntrance(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	other := root.set("auth/token/create", obj{"ttl": "1h"})
	token, accessor := other.Text("auth.client_token"), other.Text("auth.accessor")
	for _, caller := range []string{root.token, "wrong", ""} {
		none := tenant{root.s, "none", caller}
		for _, route := range []string{"kv/s", "sys/audit", "sys/mounts", "sys/internal/ui/mounts", "auth/token/lookup-self"} {
			none.get(route).Refused(404, "namespace not found")
		}
		for _, route := range []string{"auth/userpass/login/amy", "sys/wrapping/lookup", "sys/mfa/validate", "auth/token/create"} {
			none.post(route, obj{"token": token}).Refused(404, "namespace not found")
		}
	}
	none := tenant{root.s, "none", root.token}
	none.post("auth/token/revoke", obj{"token": token}).Refused(404, "namespace not found")
	none.post("auth/token/revoke-accessor", obj{"accessor": accessor}).Refused(404, "namespace not found")
	root.as(token).get("auth/token/lookup-self").Want(200)

	root.withSecret().set("kv/auth/token/revoke-self", obj{"a": "b"})
	root.get("kv/auth/token/revoke-self").Want(200).Is("data.a", "b")
}

func TestLoginByPathOnALaggingNode(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	root.child("team").set("sys/auth/userpass", obj{"type": "userpass"})
	root.s.Store.Restart()
	root.as("").post("team/auth/userpass/login/amy", obj{"password": "p"}).Refused(503, "send the request again")
}

func TestRevocationCountsWhileItsNamespaceIsDeleted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, header, prefix, route, field string
		ofParent, madeAgain                bool
	}{
		{name: "header", header: "shop", route: "revoke-self"},
		{name: "path", prefix: "shop/", route: "revoke-self"},
		{name: "name taken meanwhile", header: "shop", route: "revoke-self", madeAgain: true},
		{name: "token of the parent", header: "shop", route: "revoke-self", ofParent: true},
		{name: "named token", header: "shop", route: "revoke", field: "token"},
		{name: "named accessor", prefix: "shop/", route: "revoke-accessor", field: "accessor"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			root, _ := newUndoingTenant(t)
			shop := root.child("shop")
			home := shop
			if c.ofParent {
				home = root
			}
			orphan := obj{"policies": []string{"default"}, "ttl": "1h"}
			job, other := home.set("auth/token/create-orphan", orphan), shop.set("auth/token/create-orphan", orphan)
			names := obj{"token": job.Text("auth.client_token"), "accessor": job.Text("auth.accessor")}
			deletion := root.remove("sys/namespaces/shop")
			if c.madeAgain {
				root.child("shop")
				root.set("sys/namespaces/api-lock/lock/shop", nil)
			}
			sender, body := tenant{root.s, c.header, job.Text("auth.client_token")}, obj{}
			if c.field != "" {
				sender.token, body[c.field] = apitest.RootID, names[c.field]
			}
			answer := sender.post(c.prefix+"auth/token/"+c.route, body)
			if c.madeAgain {
				root.remove("sys/namespaces/shop")
			}
			root.settle()
			root.wantUndo(deletion)
			root.as(other.Text("auth.client_token")).get("auth/token/lookup-self").Want(200)
			if got := root.as(job.Text("auth.client_token")).get("auth/token/lookup-self").Status; got != 403 {
				t.Errorf("after the answer %d %s and the undo: got %d, want 403", answer.Status, answer.Raw, got)
			}
		})
	}
}

func TestOnlyAnAncestorRevokesATokenOfADeletedNamespace(t *testing.T) {
	t.Parallel()
	for _, route := range []string{"auth/token/revoke", "auth/token/revoke-orphan", "sys/grove/own/tokens/revoke"} {
		for team, want := range map[string]int{"red": 403, "blue": 200} {
			t.Run(route+" of "+team, func(t *testing.T) {
				t.Parallel()
				root, _ := newUndoingTenant(t)
				const all = `path "*" { capabilities = ["create", "update", "sudo"] }`
				red := root.child("red")
				dev := red.child("dev")
				admins := map[string]tenant{"red": red.holder("admin", all), "blue": root.child("blue").holder("admin", all)}
				job := admins["red"].at(dev).set("auth/token/create", obj{"policies": []string{"default"}}).Text("auth.client_token")
				deletion := red.remove("sys/namespaces/dev")
				admins[team].post(route, obj{"token": job})
				root.settle()
				root.wantUndo(deletion)
				root.as(job).get("auth/token/lookup-self").Want(want)
			})
		}
	}
}

func TestPathOfARevocationRevealsNoMount(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	root.child("red").withSecret()
	blue := root.child("blue").holder("admin", `path "*" { capabilities = ["update", "list", "sudo"] }`)
	for _, token := range []string{"", blue.token} {
		for _, method := range []string{"LIST", "POST"} {
			for _, mount := range []string{"kv", "missing"} {
				root.s.Call(method, token, "red/"+mount+"/auth/token/revoke", obj{"token": "x"}).Want(403)
			}
		}
	}
}

func TestWhyAcrossNamespaces(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red, blue := root.child("red").withSecret(), root.child("blue")
	ci := root.holder("ci", `path "red/kv/*" { capabilities = ["read"] }
		path "red/sys/policies/acl/*" { capabilities = ["read"] }`)
	app := red.holder("app", `path "kv/*" { capabilities = ["read"] }`)
	for _, c := range []struct {
		asker        tenant
		path, reason string
	}{
		{ci.at(red), "kv/s", "granted"}, {ci.at(blue), "kv/s", "no_rule"}, {red, "sys/audit", "root_only"},
		{app.at(root), "kv/s", "other_namespace"}, {app.at(blue), "kv/s", "other_namespace"},
		{app.at(root), "red/kv/s", "granted"}, {root, "red/sys/audit", "root_only"}, {ci.at(root), "red/kv/s", "granted"},
		{app.at(root), "auth/token/lookup-self", "granted"}, {ci.at(red), "auth/token/lookup-self", "granted"},
	} {
		// No asker may read the policy that decides.
		c.asker.set("sys/grove/why", obj{"capability": "read", "path": c.path}).Is("data.reason", c.reason).Is("data.rules", []any{})
	}
}
