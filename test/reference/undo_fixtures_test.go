package reference

import "path/filepath"

func prepareUndo(l *lab) {
	l.asRoot("POST sys/storage/raft/archive/config", object{
		"storage_type": "local", "path_prefix": filepath.Join(l.TempDir(), "archive"), "seal_key_saved": true,
	})
	l.undo("DELETE sys/storage/raft/archive/config", nil)
	token := l.asRoot("POST auth/token/create", object{"meta": object{"team": "mistaken"}, "ttl": "1h"}).at("auth", "client_token")
	l.undo("POST auth/token/revoke", object{"token": token})
	id := l.asRoot("POST sys/grove/tokens/revoke", object{"filter": `meta.team == "mistaken"`}).at("request_id")
	l.values["<mistake>"] = func() string { return id }
}
