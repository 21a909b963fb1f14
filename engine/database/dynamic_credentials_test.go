package database

import (
	"testing"

	"github.com/tokengrove/grove/engine"
)

// pooledServer is a plugin with the field max_open_connections.
type pooledServer struct{ *server }

func (s pooledServer) Fields() engine.Group {
	g := s.server.Fields()
	g.Fields = append(g.Fields, engine.Field{Name: "max_open_connections", Kind: engine.Integer})
	return g
}

func TestRevocationsUseTheConfiguredConnections(t *testing.T) {
	w := newTestMount(t)
	_, l := w.issue()
	connections := func() int { return w.d.Connections(w.Request(engine.Delete, "", engine.Values{}), l) }
	if got := connections(); got != 0 {
		t.Errorf("got %d for a plugin without the setting, want 0", got)
	}
	w.d.plugins["fake"] = pooledServer{w.server}
	for _, c := range []struct{ configured, want int }{{0, 4}, {1, 1}, {6, 6}, {100, 8}, {-1, 0}} {
		w.Write("config/main", engine.Values{"max_open_connections": int64(c.configured)})
		if got := connections(); got != c.want {
			t.Errorf("got %d for max_open_connections=%d, want %d", got, c.configured, c.want)
		}
	}
}
