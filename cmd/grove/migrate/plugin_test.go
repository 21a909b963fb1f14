package migrate_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
)

// fakePlugins serves the paths below some mounts from a map, and passes other requests on.
type fakePlugins struct {
	next    http.HandlerFunc
	mu      sync.Mutex
	objects map[string]obj
	// store may change a write, and returns an error text to refuse it.
	store func(path string, body obj) string
}

var pluginMounts = []string{"mq/", "own/", "auth/radius/"}

func (f *fakePlugins) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path, served := strings.TrimPrefix(r.URL.Path, "/v1/"), false
	for _, mount := range pluginMounts {
		served = served || strings.HasPrefix(path, mount)
	}
	if !served {
		f.next(w, r)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	data := f.objects[path]
	switch {
	case r.Method != http.MethodGet:
		var body obj
		_ = json.NewDecoder(r.Body).Decode(&body) // the run sends objects
		if refusal := f.store(path, body); refusal != "" {
			http.Error(w, `{"errors":["`+refusal+`"]}`, http.StatusBadRequest)
			return
		}
		f.objects[path], data = body, obj{}
	case r.URL.Query().Has("list"):
		var keys []string
		for stored := range f.objects {
			if name, ok := strings.CutPrefix(stored, strings.TrimSuffix(path, "/")+"/"); ok {
				keys = append(keys, name)
				data = obj{"keys": keys}
			}
		}
	}
	if data == nil {
		http.Error(w, `{"errors":[]}`, http.StatusNotFound)
		return
	}
	_ = json.NewEncoder(w).Encode(obj{"data": data})
}

// withPlugins gives the old server three mounts of plugins with some objects, and returns Grove's plugins.
func (p *pair) withPlugins(objects map[string]obj) *fakePlugins {
	old := &fakePlugins{next: p.serveOld, objects: objects, store: func(path string, _ obj) string {
		p.Errorf("the old server got a write of %s", path)
		return ""
	}}
	present := &fakePlugins{next: p.Handler.ServeHTTP, objects: map[string]obj{}, store: func(string, obj) string { return "" }}
	from, to := httptest.NewServer(old), httptest.NewServer(present)
	p.Cleanup(from.Close)
	p.Cleanup(to.Close)
	p.config.Old, p.config.New = client.New(from.URL, root), client.New(to.URL, root)
	p.old.Apply(registration(catalog.Secret, "rabbitmq", "v1.0.0"))
	p.old.Apply(registration(catalog.Secret, "custom", ""))
	p.old.Apply(registration(catalog.Auth, "radius", ""))
	p.writeOld("sys/mounts/mq", obj{"type": "rabbitmq", "config": obj{"max_lease_ttl": "2h"}})
	p.writeOld("sys/mounts/own", obj{"type": "custom"})
	p.writeOld("sys/auth/radius", obj{"type": "radius"})
	return present
}

func registration(typ catalog.Type, name, version string) fsm.Command {
	return &fsm.RegisterPlugin{Plugin: catalog.Plugin{Ref: catalog.Ref{Type: typ, Name: name, Version: version}, Command: name}}
}

func TestPluginsAreNamedUntilTheyAreRegistered(t *testing.T) {
	p := newPair(t)
	present := p.withPlugins(map[string]obj{
		"mq/roles/app":           {"tags": "monitoring", "vhosts": obj{"/": obj{"read": ".*"}}},
		"mq/config/lease":        {"ttl": 60},
		"auth/radius/config":     {"host": "radius.example.com"},
		"auth/radius/users/amy":  {"policies": []string{"default"}},
		"own/config":             {"url": "https://example.com"},
		"own/roles/a":            {"ttl": 5},
		"own/creds/never-listed": {"password": "issued"},
	})
	wantMention(t, p.copyExactly().Manual, "builtin/logical/rabbitmq/cmd/rabbitmq", "-command=FILE auth radius", "-command=FILE secret custom")

	for _, c := range []fsm.Command{
		registration(catalog.Secret, "rabbitmq", "v1.0.0"), registration(catalog.Secret, "rabbitmq", "v2.0.0"),
		registration(catalog.Secret, "custom", "v3.0.0"), registration(catalog.Auth, "radius", ""),
	} {
		p.Apply(c)
	}
	present.store = func(path string, body obj) string {
		if text, isText := body["vhosts"].(string); isText {
			var vhosts obj
			_ = json.Unmarshal([]byte(text), &vhosts)
			body["vhosts"] = vhosts
		} else if body["vhosts"] != nil {
			return "vhosts must be a text"
		}
		return ""
	}
	wantMention(t, p.copyExactly().Manual, "does not reveal secret", "auth/radius/config", "does not know the paths")
	p.wantEqual("sys/mounts/mq", "data.type", "data.plugin_version", "data.config.max_lease_ttl")
	if len(present.objects) != 5 || present.objects["auth/radius/config"] != nil || present.objects["auth/radius/users/amy"] == nil {
		t.Errorf("got the objects %v, want the roles, the user and the two settings without a known secret", present.objects)
	}

	present.objects["own/config"]["url"] = "https://changed.example.com" // it may now have a secret
	p.wantDifferences(p.copy(), "changed-field own/config")
}

func TestWhatAPluginRefusesOrDropsIsADifference(t *testing.T) {
	p := newPair(t)
	present := p.withPlugins(map[string]obj{"own/config": {"url": "https://example.com"}, "own/roles/a": {"ttl": 5, "allowed_hosts": "a"}})
	p.Apply(registration(catalog.Secret, "custom", ""))
	present.store = func(path string, body obj) string {
		if delete(body, "allowed_hosts"); path == "own/config" {
			return "missing token"
		}
		return ""
	}
	p.wantDifferences(p.copy(), "not-copied own/config", "restriction own/roles/a")
}

func TestConnectionsNameTheirPlugins(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/db", obj{"type": "database"})
	p.set("db/config", "keys", []string{"a", "b", "c"})
	for name, plugin := range map[string]string{"a": "cassandra", "b": "mssql", "c": "mysql"} {
		p.set("db/config/"+name, "plugin_name", plugin+"-database-plugin")
	}
	p.Apply(registration(catalog.Database, "mssql-database-plugin", ""))
	manual := p.copyExactly().Manual
	wantMention(t, manual, "plugins/database/cassandra", "catalog has mssql-database-plugin")
	if len(manual) != 4 {
		t.Errorf("got %+v, want notes of sys/grove, the mount and two connections", manual)
	}
}
