package database

import (
	"context"
	"reflect"
	"slices"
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
	for _, c := range []struct{ configured, want int }{{0, 4}, {1, 1}, {6, 6}, {100, 8}, {-1, 8}} {
		w.Write("config/main", engine.Values{"max_open_connections": int64(c.configured)})
		if got := connections(); got != c.want {
			t.Errorf("got %d for max_open_connections=%d, want %d", got, c.configured, c.want)
		}
	}
}

// hostServer is a plugin with HostUsers, whose creation statements are the hosts. Its users stay.
type hostServer struct {
	*server
	got *Hosts
}

type hostSession struct {
	Database
	got *Hosts
}

func (s hostServer) Open(c *Connection) (Database, error) {
	db, err := s.server.Open(c)
	return hostSession{db, s.got}, err
}

func (hostSession) Hosts(creation []string) []string { return creation }

func (s hostSession) DropAt(_ context.Context, _ string, hosts Hosts, _ []string) error {
	*s.got = hosts
	return Notice("it stays")
}

func TestOnlyTheHostsOfTheCreationAreCertain(t *testing.T) {
	w, got := newTestMount(t), new(Hosts)
	w.d.plugins["fake"] = hostServer{w.server, got}
	_, withoutHosts := w.issue()
	w.Write("roles/r", engine.Values{"creation_statements": []string{"first"}})
	_, withHosts := w.issue()
	w.Write("roles/r", engine.Values{"creation_statements": []string{"second"}})
	for l, want := range map[*engine.Lease]Hosts{
		withHosts: {Names: []string{"first"}, Certain: true}, withoutHosts: {Names: []string{"second"}},
	} {
		err := w.d.Revoke(t.Context(), w.Request(engine.Delete, "", engine.Values{}), l)
		if err != nil || !reflect.DeepEqual(*got, want) || !slices.Equal(l.Notices, []string{"it stays"}) {
			t.Errorf("got %v, %+v and the notices %q, want %+v and one notice", err, *got, l.Notices, want)
		}
	}
}
