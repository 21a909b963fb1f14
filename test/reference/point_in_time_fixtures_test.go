package reference

import (
	"path/filepath"
	"time"
)

// enableArchive archives the log until the end of the page. The folder lasts as long as the node, which may
// finish a write after that end.
func (l *lab) enableArchive(folder string) {
	l.asRoot("POST sys/storage/raft/archive/config", object{
		"storage_type": "local", "path_prefix": filepath.Join(l.dir, folder), "seal_key_saved": true,
	})
	l.undo("DELETE sys/storage/raft/archive/config", nil)
}

func preparePointInTime(l *lab) {
	l.enableArchive("point-in-time")
	l.mount("shop", "kv-v2")
	l.mount("former", "kv-v2")
	l.asRoot("POST shop/data/payments/bank", object{"data": object{"iban": "DE02"}})
	l.asRoot("POST sys/policies/acl/shop", object{"policy": `path "shop/*" { capabilities = ["read"] }`})
	l.asRoot("POST auth/token/roles/shop", object{"allowed_policies": "shop"})
	token := l.asRoot("POST auth/token/create", object{"policies": []string{"shop"}, "ttl": "1h"}).at("auth", "client_token")
	moment := time.Now().UTC().Format(time.RFC3339Nano)
	l.values["<time>"] = func() string { return moment }
	l.asRoot("POST auth/token/revoke", object{"token": token})
	for _, path := range []string{"shop/metadata/payments/bank", "sys/policies/acl/shop", "auth/token/roles/shop"} {
		l.asRoot("DELETE "+path, nil)
		l.undo("DELETE "+path, nil)
	}
	l.asRoot("DELETE sys/mounts/former", nil)
	l.before["POST sys/storage/raft/archive/recover/secrets"] = func() { l.needsRoot = true }
	l.before["POST sys/storage/raft/archive/drill"] = func() { l.needsRoot = false }
}
