package reference

// prepareAPIKeys lets the caller of the examples create the tokens that it rotates.
func prepareAPIKeys(l *lab) {
	l.asRoot("POST auth/token/roles/customer", object{"key_prefix": "example_", "allowed_policies": "web"})
	l.undo("DELETE auth/token/roles/customer", nil)
	l.asRoot("POST sys/policies/acl/key-issuer", object{"policy": `path "auth/token/create/customer" { capabilities = ["update"] }`})
	l.undo("DELETE sys/policies/acl/key-issuer", nil)
	issuer := l.asRoot("POST auth/token/create", object{"policies": []string{"example", "key-issuer"}, "ttl": "720h"})
	l.caller = issuer.at("auth", "client_token")
	l.undo("POST auth/token/revoke-accessor", object{"accessor": issuer.at("auth", "accessor")})
	newKey := func() response {
		return l.call(l.T, l.caller, "POST auth/token/create/customer", object{"ttl": "720h", "meta": object{"customer": "acme"}})
	}
	l.values["<accessor of a key>"] = func() string { return newKey().at("auth", "accessor") }
	l.values["<accessor of a rotated key>"] = func() string {
		return l.asRoot("POST sys/grove/keys/rotate", object{"accessor": newKey().at("auth", "accessor")}).at("auth", "accessor")
	}
	l.values["<leaked key>"] = func() string { return newKey().at("auth", "client_token") }
	l.before["POST sys/grove/keys/rotate"] = func() { l.caller = l.last["POST sys/grove/keys/rotate-self"].at("auth", "client_token") }
}
