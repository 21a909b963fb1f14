package contract

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestDestroyedSecretIDOfAnOldServerStaysDestroyed(t *testing.T) {
	old, m := newEngineMount(t, "approle", approle.New()), newEngineMount(t, "approle", approle.New())
	old.Store.ProposeError = nil
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", old.Clock.Format(http.TimeFormat))
		old.Handler.ServeHTTP(w, r)
	}))
	defer server.Close()
	old.write("role/r", obj{"role_id": "id"})
	m.write("role/r", obj{"role_id": "id"})
	m.Post(apitest.RootID, "sys/grove/migration/adoption",
		obj{"address": server.URL, "token": apitest.RootID, "duration": "1h"}).Want(204)

	for _, c := range []struct {
		adopted     bool
		path, field string // of the destruction
		want        int
	}{
		{false, "secret-id", "secret_id", 400},
		{true, "secret-id", "secret_id", 400},
		{false, "secret-id-accessor", "secret_id_accessor", 400},
		{true, "secret-id-accessor", "secret_id_accessor", 400},
		{true, "", "", 200}, // not destroyed, and so adopted again
	} {
		secret := old.write("role/r/secret-id", nil)
		login := obj{"role_id": "id", "secret_id": secret.Text("data.secret_id")}
		m.markMoment()
		if c.adopted {
			m.Post("", m.path+"login", login).Want(200)
		}
		if c.path != "" {
			m.write("role/r/"+c.path+"/destroy", obj{c.field: secret.Text("data." + c.field)})
		}
		m.restoreMoment()
		if got := m.Post("", m.path+"login", login).Status; got != c.want {
			t.Errorf("%+v: the login gets %d", c, got)
		}
	}

	// These roles are younger than the moment, so the operator copies them again after the restore.
	for name, want := range map[string]int{"destroyed": 400, "deleted": 400, "untouched": 200} {
		old.write("role/"+name, obj{"role_id": name})
		login := obj{"role_id": name, "secret_id": old.write("role/"+name+"/secret-id", nil).Text("data.secret_id")}
		m.markMoment()
		switch m.write("role/"+name, obj{"role_id": name}); name {
		case "destroyed":
			m.write("role/"+name+"/secret-id/destroy", obj{"secret_id": login["secret_id"]})
		case "deleted":
			m.send("DELETE", "role/"+name, nil)
		}
		m.restoreMoment()
		m.write("role/"+name, obj{"role_id": name})
		if got := m.Post("", m.path+"login", login).Status; got != want {
			t.Errorf("role %s: the login gets %d, want %d", name, got, want)
		}
	}
}
