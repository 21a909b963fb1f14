package reference

import "crypto/rand"

// prepareApprovals lets amy ask and ben approve.
func prepareApprovals(l *lab) {
	l.mount("auth/people", "userpass")
	l.asRoot("POST sys/policies/acl/web", object{"policy": `path "app/shop/orders/*" { capabilities = ["read"] }`})
	l.asRoot("POST sys/policies/acl/ask", object{"policy": `path "sys/grove/access/request/*" { capabilities = ["update"] }`})
	l.asRoot("POST sys/policies/acl/approve", object{"policy": `path "sys/grove/access/approve/*" { capabilities = ["update"] }`})
	login := func(name, policies string) string {
		password := rand.Text()
		l.asRoot("POST auth/people/users/"+name, object{"password": password, "token_policies": policies})
		r := l.call(l.T, "", "POST auth/people/login/"+name, object{"password": password})
		entity := "identity/entity/id/" + r.at("auth", "entity_id")
		l.asRoot("POST "+entity, object{"name": name + "@example.com"})
		l.undo("DELETE "+entity, nil)
		return r.at("auth", "client_token")
	}
	amy, ben := login("amy", "example,ask"), login("ben", "example,approve")
	l.caller = amy
	const ask = "POST sys/grove/access/request/"
	l.values["<request ID>"] = func() string { return l.last[ask+"{name}"].at("data", "id") }
	l.before["POST sys/grove/access/approve/{name}"] = func() { l.caller = ben }
	l.before["POST sys/grove/access/requests/{id}/collect"] = func() { l.caller = amy }
	l.before["DELETE sys/grove/access/requests/{id}"] = func() {
		id := l.call(l.T, amy, ask+"prod-db", object{"reason": "A mistake"}).at("data", "id")
		l.values["<request ID>"] = func() string { return id }
	}
}
