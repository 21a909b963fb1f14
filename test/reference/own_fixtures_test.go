package reference

// prepareOwnTokens makes the tokens of the examples children of their caller.
func prepareOwnTokens(l *lab) {
	l.asRoot("POST sys/policies/acl/delegate", object{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
	holder := l.asRoot("POST auth/token/create", object{"policies": []string{"example", "delegate"}, "ttl": "24h"})
	l.caller = holder.at("auth", "client_token")
	l.undo("POST auth/token/revoke", object{"token": l.caller})
	newChild := func() string {
		return l.call(l.T, l.caller, "POST auth/token/create", object{"ttl": "1h", "display_name": "agent", "meta": object{"job": "nightly"}}).at("auth", "accessor")
	}
	child := newChild()
	l.values["<accessor>"] = func() string { return child }
	l.values["<accessor of a finished job>"] = newChild
	l.values["<accessor of a locked token>"] = func() string {
		locked := newChild()
		l.call(l.T, l.caller, "POST sys/grove/own/locks/review", object{"accessor": locked})
		return locked
	}
}
