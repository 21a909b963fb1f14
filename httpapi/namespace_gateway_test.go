package httpapi_test

import "testing"

func TestOtherSystemsAcceptTheTokensOfOneNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	bobs := namesakes(root)
	for _, told := range []string{"", "red"} {
		root.set("sys/grove/gateways/shop", obj{"preset": "nginx", "namespace": told, "response_headers": "owner,groups"})
		for name, bob := range bobs {
			accepted, path := name == told || name == "root" && told == "", told+"/"
			batch := bob.as(root.token).set("auth/token/create", obj{"type": "batch", "policies": []string{"app"}})
			for _, token := range []string{batch.Text("auth.client_token"), bob.token} {
				check := root.as(token).post("sys/grove/authorize", obj{"path": "app/shop", "capability": "read", "namespace": told})
				claims := root.post("sys/grove/oauth2/introspect?namespace="+told, obj{"token": token}).Want(200).Is("active", accepted)
				// The proxy passes on its client's header.
				proxied := bob.as(token).call("GET", "sys/grove/authorize/shop", nil,
					"X-Original-Method", "GET", "X-Original-URI", "/orders")
				if (check.Status == 200) != accepted || (proxied.Status == 200) != accepted {
					t.Errorf("told %q, a token of %s gets %d and %d", told, name, check.Status, proxied.Status)
				}
				if !accepted || told == "" || token != bob.token {
					continue
				}
				check.Is("data.allowed", true).Is("data.token.namespace_path", path).Is("data.token.owner", "bob")
				claims.Is("namespace_path", path).Is("owner", "bob").Is("groups", []string{"ops"})
				if h := proxied.Header; h.Get("X-Grove-Namespace") != path || h.Get("X-Grove-Groups") != "ops" {
					t.Errorf("got the headers %v", h)
				}
			}
		}
	}
}

func TestChecksInANamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red := root.child("red")
	ask := func(token string, more obj) int {
		more["path"], more["capability"] = "app/shop", "read"
		return root.as(token).post("sys/grove/authorize", more).Status
	}
	want := func(what string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %d, want %d", what, got, want)
		}
	}
	once := red.holder("app", everything, obj{"num_uses": 1}).token
	for i, status := range []int{200, 200, 401} {
		want("a limited token", ask(once, obj{"namespace": "red", "request_id": []string{"a", "a", "b"}[i]}), status)
	}
	token := red.admin().token
	root.set("sys/grove/gateways/shop", obj{"preset": "nginx", "namespace": "red"})
	root.post("sys/grove/gateways/shop", obj{"namespace": "rde"}).Refused(400, "path of a namespace")
	once = red.set("auth/token/create", obj{"policies": "default", "num_uses": 1}).Text("auth.client_token")
	for _, active := range []bool{true, false} {
		root.post("sys/grove/oauth2/introspect", obj{"token": once, "namespace": "red"}).Is("active", active)
	}
	root.post("sys/grove/oauth2/introspect", obj{"token": token, "namespace": "rde"}).Want(400)
	want("an unknown namespace", ask(token, obj{"namespace": "rde"}), 404)
	want("a service that names only the gateway", ask(token, obj{"gateway": "shop"}), 403)
	want("a service that names both", ask(token, obj{"gateway": "shop", "namespace": "red"}), 200)
	red.as(token).post("sys/grove/authorize", obj{"path": "app/shop", "capability": "read"}).Refused(400, "field namespace")

	root.set("sys/namespaces/api-lock/lock/red", nil)
	want("a locked namespace", ask(token, obj{"namespace": "red"}), 401)
	root.post("sys/grove/oauth2/introspect", obj{"token": token, "namespace": "red"}).Is("active", false)
	root.call("DELETE", "sys/namespaces/red", nil)
	want("a new namespace with the path", ask(root.child("red").admin().token, obj{"gateway": "shop", "namespace": "red"}), 403)
}
