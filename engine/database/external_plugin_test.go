package database

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/test/plugintest"
)

// externalMount has the connection "main" on the test plugin v1.0.0, and the role "app".
type externalMount struct {
	*enginetest.TestMount
	backend *backend
	binary  plugin.Binary
	outside plugintest.Outside
}

// builtinStub is a built-in plugin that has one typed field and no database.
type builtinStub struct{}

func (builtinStub) UsernameLength() int                { return 32 }
func (builtinStub) Open(*Connection) (Database, error) { return closedDatabase{}, nil }

func (builtinStub) Fields() engine.Group {
	return engine.Group{Fields: []engine.Field{{Name: "lifetime", Kind: engine.Seconds}}}
}

type closedDatabase struct{ Users }

func (closedDatabase) Ping(context.Context) error { return nil }
func (closedDatabase) Close() error               { return nil }

func newExternalMount(t *testing.T) *externalMount {
	dir, e := t.TempDir(), New(map[string]Plugin{"builtin": builtinStub{}})
	runner := plugin.NewRunner(plugin.Config{Directory: dir})
	t.Cleanup(runner.Close)
	HostPlugins(e, runner)
	m := &externalMount{enginetest.New(t, e), e.(*backend), plugintest.Install(t, dir), plugintest.NewOutside(t)}
	m.SendsAll = true
	m.register("test", "v1.0.0")
	m.Write("config/main", m.connection("test"))
	m.Write("roles/app", engine.Values{"db_name": "main"})
	return m
}

func (m *externalMount) connection(pluginName string) engine.Values {
	return engine.Values{
		"plugin_name": pluginName, "directory": string(m.outside), "username": "root", "password": plugintest.RootPassword,
		"allowed_roles": []string{"*"},
	}
}

func (m *externalMount) register(name, version string) {
	p := catalog.Plugin{
		Ref: catalog.Ref{Type: catalog.Database, Name: name, Version: version}, Command: m.binary.Command, Args: []string{"database"},
	}
	_, _ = hex.Decode(p.SHA256[:], []byte(m.binary.SHA256))
	err := p.SetEnv(m.Sealer, []string{"TESTPLUGIN_VERSION=" + version})
	if err == nil {
		m.Plugins, err = m.Plugins.Put(p)
	}
	if err != nil {
		m.Fatal(err)
	}
}

// issue returns the lease, the name of its user, and the error of the creation.
func (m *externalMount) issue() (*engine.Lease, string, error) {
	rs, err := m.Do(engine.Read, "creds/app", nil)
	if err != nil {
		return nil, "", err
	}
	internal, _ := json.Marshal(rs.Secret.Internal)
	return &engine.Lease{Internal: internal}, rs.Data["username"].(string), rs.Secret.Make(m.Context(), time.Now())
}

func (m *externalMount) mustIssue() (*engine.Lease, string, plugintest.User) {
	m.Helper()
	l, name, err := m.issue()
	u, missing := m.outside.User(name)
	if err != nil || missing != nil {
		m.Fatalf("issuing: got %v and %v, want a user", err, missing)
	}
	return l, name, u
}

func (m *externalMount) revoke(l *engine.Lease) error {
	return m.backend.Revoke(m.Context(), m.Request(engine.Delete, "", nil), l)
}

func (m *externalMount) wantUsers(names ...string) {
	m.Helper()
	if got := m.outside.Users(); !slices.Equal(got, names) {
		m.Errorf("got the users %v, want %v", got, names)
	}
}

func TestExternalLeaseOutlivesAChangeOfVersion(t *testing.T) {
	m := newExternalMount(t)
	m.Write("roles/app", engine.Values{"creation_statements": []string{"\ufeffa; b\r\n", " ", "-- nothing"}})
	l, name, u := m.mustIssue()
	if !strings.HasPrefix(name, "v--app-") || u.Version != "v1.0.0" || !slices.Equal(u.Statements, []string{"a; b"}) {
		t.Errorf("got %s: %+v, want Grove's name, v1.0.0 and one statement", name, u)
	}
	m.register("test", "v2.0.0")
	m.Write("config/main", m.connection("test"))
	m.Is(m.Must(engine.Read, "config/main", nil), "plugin_version", "v1.0.0")
	m.Write("config/main", engine.Values{"plugin_version": "2.0.0"})
	m.Plugins, _ = m.Plugins.Delete(catalog.Ref{Type: catalog.Database, Name: "test", Version: "v1.0.0"})
	renewal, err := m.backend.Renew(t.Context(), m.Request(engine.Write, "", nil), l)
	if err == nil {
		err = renewal.Make(t.Context(), time.Now())
	}
	if u, _ = m.outside.User(name); err != nil || u.Version != "v2.0.0" || u.Renewals != 1 {
		t.Errorf("got %+v, %v, want a renewal by v2.0.0", u, err)
	}
	m.Must(engine.Delete, "config/main", nil)
	for range 2 { // the plugin refuses the second one
		if err := m.revoke(l); err != nil {
			t.Error(err)
		}
	}
	m.wantUsers()
}

func TestExternalFieldsArePassedOnEncryptedAndMasked(t *testing.T) {
	m := newExternalMount(t)
	nested := map[string]any{"mode": "on", "clientSecret": "marked-2"}
	m.Warns("config/main", engine.Values{
		"keyspace": "k", "shards": json.Number("3"), "api_key": "marked-1", "options": nested, "rotation_period": "1h",
		"dsn": "db://ann:marked-3@host/", "removed": "x",
	}, "no rotation_period")
	m.Write("config/main", engine.Values{"removed": nil})
	m.NotStored("marked-")
	want := map[string]any{
		"username": "root", "directory": string(m.outside), "keyspace": "k", "shards": json.Number("3"),
		"options": map[string]any{"mode": "on"}, "dsn": "db://ann:*****@host/",
	}
	if got := m.Must(engine.Read, "config/main", nil)["connection_details"]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if _, _, u := m.mustIssue(); fmt.Sprintln(u.Config["api_key"], u.Config["shards"], u.Config["options"], u.Config["removed"]) !=
		"marked-1 3 map[clientSecret:marked-2 mode:on] <nil>\n" {
		t.Errorf("the plugin got %v, want the fields as they were sent", u.Config)
	}
	m.Write("roles/app", engine.Values{"creation_statements": []string{"fail"}})
	_, _, err := m.issue()
	m.Fails(fsm.Invalid, `syntax error near "*****", connected with *****`, err)
}

func TestExternalRotations(t *testing.T) {
	m := newExternalMount(t)
	m.Write("rotate-root/main", nil)
	if m.outside.Root() == plugintest.RootPassword {
		t.Fatal("the root password has not changed")
	}
	_, name, _ := m.mustIssue()
	m.Write("static-roles/s", engine.Values{"db_name": "main", "username": name, "rotation_period": time.Hour})
	m.Write("rotate-role/s", nil)
	u, _ := m.outside.User(name)
	m.Is(m.Must(engine.Read, "static-creds/s", nil), "password", u.Password)

	m.Write("config/main", engine.Values{"root_rotation_statements": []string{"{{password}}", "fault:crash"}})
	before := m.outside.Root()
	m.Refused(fsm.Unavailable, "crashed", engine.Write, "rotate-root/main", nil)
	if m.mustIssue(); m.outside.Root() == before {
		t.Error("the plugin crashed before it changed the password, want after")
	}
}

func TestExternalFailures(t *testing.T) {
	m := newExternalMount(t)
	m.Refused(fsm.Invalid, "plugin not found in the catalog: nosuch", engine.Write, "config/other", m.connection("nosuch"))
	m.Refused(fsm.Invalid, "wrong root password", engine.Write, "config/main", engine.Values{"password": "mistyped"})
	m.Refused(fsm.Invalid, "directory cannot be empty", engine.Write, "config/other",
		engine.Values{"plugin_name": "test", "verify_connection": false})

	m.Write("roles/app", engine.Values{"creation_statements": []string{"fault:crash"}})
	l, name, err := m.issue()
	m.Fails(fsm.Unavailable, "the outcome of the request is unknown", err)
	m.wantUsers(name)
	_ = m.outside.SetDown(true)
	m.Fails(fsm.Unavailable, "cannot reach the database", m.revoke(l))
	m.Refused(fsm.Unavailable, "cannot reach the database", engine.Read, "creds/app", nil) // before an intent
	_ = m.outside.SetDown(false)
	if err := m.revoke(l); err != nil {
		t.Error(err)
	}

	m.Write("roles/app", engine.Values{"creation_statements": []string{}})
	m.Write("config/main", engine.Values{"rename": "true"})
	_, _, err = m.issue()
	m.Fails(fsm.Invalid, "The user was dropped", err)
	m.wantUsers()

	m.Plugins = m.Plugins.Only([]string{"secret/test", "database/other"})
	m.Refused(fsm.Unavailable, "is allowed in this namespace", engine.Read, "creds/app", nil)
	m.Plugins = catalog.Table{}
	m.Refused(fsm.Unavailable, "is not in the catalog", engine.Read, "creds/app", nil)
	m.Is(m.Must(engine.Read, "config/main", nil), "plugin_name", "test")
}

func TestReloadStartsANewProcess(t *testing.T) {
	m := newExternalMount(t)
	pid := func() int { m.mustIssue(); return m.backend.runner.Status()[0].PID }
	first := pid()
	m.Plugins = m.Plugins.Reload(catalog.Database, "test")
	if second := pid(); second == first || len(m.backend.runner.Status()) != 1 {
		t.Errorf("got %+v, want one process other than %d", m.backend.runner.Status(), first)
	}
}

func TestRegistrationLeavesBuiltinConnectionsAlone(t *testing.T) {
	m := newExternalMount(t)
	isExternal := func(name string) bool {
		c, _, _ := loadConfig(m.Request(engine.Read, "", nil), name)
		return c.External
	}
	m.Write("config/old", engine.Values{"plugin_name": "builtin", "lifetime": time.Minute})
	m.register("builtin", "")
	m.register("builtin", "v1.0.0")
	m.Write("config/old", engine.Values{"plugin_name": "builtin", "plugin_version": ""})
	m.Warns("config/new", m.connection("builtin"), "instead of the built-in one")
	if isExternal("old") || !isExternal("new") {
		t.Errorf("got external = %v for the old connection and %v for the new one", isExternal("old"), isExternal("new"))
	}
	moved := m.connection("builtin")
	for _, version := range []string{"v1.0.0", "v1.0.0+builtin"} {
		moved["plugin_version"] = version
		if _, err := m.Do(engine.Write, "config/old", moved); err != nil || isExternal("old") != (version == "v1.0.0") {
			t.Errorf("%s: got %v and external = %v", version, err, isExternal("old"))
		}
	}
}

func TestVersionOfABuiltinPluginIsIgnoredUntilOneIsRegistered(t *testing.T) {
	m := newExternalMount(t)
	for _, version := range []string{"v1.2.3", "latest", "v1.0.0+builtin.vault"} {
		m.Warns("config/old", engine.Values{"plugin_name": "builtin", "plugin_version": version}, "plugin_version is ignored")
		m.Is(m.Must(engine.Read, "config/old", nil), "plugin_version", "")
	}
	unregistered := m.Plugins
	m.register("builtin", "v1.0.0")
	m.Refused(fsm.Invalid, "registered: v1.0.0", engine.Write, "config/old", engine.Values{"plugin_version": "v1.2.3"})

	// A connection whose plugin was deregistered must not fall back to the built-in one.
	moved := m.connection("builtin")
	moved["plugin_version"] = "v1.0.0"
	m.Must(engine.Write, "config/moved", moved)
	m.Plugins = unregistered
	m.Refused(fsm.Invalid, "not found in the catalog", engine.Write, "config/moved", moved)
}

func TestGuessesAboutExternalPlugins(t *testing.T) {
	for name, want := range map[string]bool{
		"password": true, "sslpassword": true, "tls_certificate_key": true, "pem_bundle": true, "service_account_json": true,
		"secret_access_key": true, "authToken": true, "public_key": false, "keyspace": false, "password_authentication": false,
	} {
		if got := isSecretField(name); got != want {
			t.Errorf("isSecretField(%q) = %v, want %v", name, got, want)
		}
	}
	for text, want := range map[string]bool{
		`role "v-a" does not exist`: true, "User v-a not found": true, `dropping v-a: database "x" does not exist`: false,
	} {
		if got := saysMissing(text, "v-a"); got != want {
			t.Errorf("saysMissing(%q) = %v, want %v", text, got, want)
		}
	}
	for command, want := range map[string]string{"cassandra-database-plugin": "v_a_b", "vault-plugin-database-oracle": "V_A_B", "other": "v-a.B"} {
		if got := (&externalPlugin{binary: plugin.Binary{Command: command}}).nameRule().apply("v-a.B"); got != want {
			t.Errorf("%s: got the name %q, want %q", command, got, want)
		}
	}
}
