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
}
