package reference

import (
	"io"
	"net/http"
	"net/http/httptest"
)

func prepareMigration(l *lab) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"data":{"type":"service","accessor":"of-the-old-server"}}`)
	}))
	l.Cleanup(old.Close)
	l.standIns["https://vault.example.com:8200"] = old.URL
	l.values["<token of the old server>"] = func() string { return "old-token" }

	l.mount("auth/staff", "userpass")
	l.mount("archive", "kv-v2")
	accessor := l.asRoot("GET sys/auth", nil).at("data", "staff/", "accessor")
	owner := l.asRoot("POST identity/entity-alias", object{"name": "dana", "mount_accessor": accessor}).at("data", "canonical_id")
	l.values["<accessor of the login method>"] = func() string { return accessor }
	l.undo("DELETE identity/entity/id/"+owner, nil)
	l.undo("DELETE identity/entity/name/dana", nil)
	l.undo("DELETE identity/group/name/support", nil)
}
