package mounts_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestLaggingNodeDoesNotIgnoreTheVersionOfARegisteredPlugin(t *testing.T) {
	t.Parallel()
	const name = "postgresql-database-plugin"
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/db", obj{"type": "database"}).Want(204)
	connection := obj{
		"plugin_name": name, "plugin_version": "v2.0.0", "connection_url": "postgres://a:b@127.0.0.1/c", "verify_connection": false,
	}
	s.Post(rootID, "db/config/before", connection).Want(200)

	s.Store.Lagging = true
	r, err := s.Store.Propose(t.Context(), &fsm.RegisterPlugin{Plugin: catalog.Plugin{
		Ref: catalog.Ref{Type: catalog.Database, Name: name, Version: "v1.0.0"}, Command: "postgresql",
	}})
	if err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	s.Post(rootID, "db/config/after", connection).Refused(400, "registered: v1.0.0")
}
