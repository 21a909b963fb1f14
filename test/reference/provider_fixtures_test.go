package reference

import "crypto/rand"

// prepareProvider makes the caller a person who can sign in.
func prepareProvider(l *lab) {
	l.mount("auth/people", "userpass")
	password := rand.Text()
	l.asRoot("POST auth/people/users/amy", object{"password": password, "token_policies": "example"})
	login := l.call(l.T, "", "POST auth/people/login/amy", object{"password": password})
	entity := login.at("auth", "entity_id")
	l.asRoot("POST identity/entity/id/"+entity, object{"name": "amy@example.com"})
	l.undo("DELETE identity/entity/id/"+entity, nil)
	l.undo("DELETE identity/oidc/key/default", nil)
	l.caller = login.at("auth", "client_token")
	const provider = "POST identity/oidc/provider/{name}/"
	l.values["<entity ID>"] = func() string { return entity }
	l.values["<code>"] = func() string { return l.last[provider+"authorize"].at("code") }
	l.values["<access token>"] = func() string { return l.last[provider+"token"].at("access_token") }
}

// prepareConsent registers the client of the resource.
func prepareConsent(l *lab) {
	l.asRoot("POST identity/oidc/key/agents", object{"algorithm": "EdDSA", "allowed_client_ids": "*"})
	l.undo("DELETE identity/oidc/key/agents", nil)
	l.asRoot("POST identity/oidc/client/assistant", object{
		"client_type": "public", "client_id": "assistant", "key": "agents", "redirect_uris": "http://127.0.0.1/callback",
	})
	l.undo("DELETE identity/oidc/client/assistant", nil)
}
