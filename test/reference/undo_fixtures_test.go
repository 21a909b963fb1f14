package reference

func prepareUndo(l *lab) {
	l.enableArchive("undo")
	token := l.asRoot("POST auth/token/create", object{"meta": object{"team": "mistaken"}, "ttl": "1h"}).at("auth", "client_token")
	l.undo("POST auth/token/revoke", object{"token": token})
	id := l.asRoot("POST sys/grove/tokens/revoke", object{"filter": `meta.team == "mistaken"`}).at("request_id")
	l.values["<mistake>"] = func() string { return id }
}
