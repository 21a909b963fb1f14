package reference

import (
	"encoding/json"

	"github.com/tokengrove/grove/httpapi/wire"
)

func prepareUndo(l *lab) {
	l.enableArchive("undo")
	token := l.asRoot("POST auth/token/create", object{"meta": object{"team": "mistaken"}, "ttl": "1h"}).at("auth", "client_token")
	l.undo("POST auth/token/revoke", object{"token": token})
	id := l.asRoot("POST sys/grove/tokens/revoke", object{"filter": `meta.team == "mistaken"`}).at("request_id")
	l.values["<mistake>"] = func() string { return id }
	l.values["<disabling>"] = func() string {
		l.asRoot("POST sys/mounts/retained", object{"type": "transit"})
		l.asRoot("POST retained/keys/orders", nil)
		l.asRoot("DELETE sys/mounts/retained", nil)
		var list struct{ Data wire.DestructiveRequests }
		if err := json.Unmarshal(l.asRoot("GET sys/grove/undo?retained=true&limit=1", nil).body, &list); err != nil {
			l.Fatal(err)
		}
		return list.Data.Requests[0].ID
	}
}
