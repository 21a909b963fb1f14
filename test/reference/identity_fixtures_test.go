package reference

func prepareIdentity(l *lab) {
	l.mount("auth/people", "userpass")
	accessor := l.asRoot("GET sys/auth/people", nil).at("data", "accessor")
	l.values["<mount accessor>"] = func() string { return accessor }
	for placeholder, route := range map[string]string{
		"<entity ID>": "POST identity/entity", "<alias ID>": "POST identity/entity-alias", "<group ID>": "POST identity/group",
		"<ID of an external group>": "POST identity/group/name/{name}", "<group alias ID>": "POST identity/group-alias",
	} {
		l.values[placeholder] = func() string { return l.last[route].at("data", "id") }
	}
	l.values["<ID of another entity>"] = func() string { return l.asRoot("POST identity/entity", object{"name": "amy-2"}).at("data", "id") }
	l.before["DELETE identity/entity/id/{id}"] = func() {
		l.asRoot("DELETE identity/entity/id/"+l.last["POST identity/alias"].at("data", "canonical_id"), nil)
	}
}
