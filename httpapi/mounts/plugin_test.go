package mounts_test

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
)

// pluginServer has the test plugin at p/ and at auth/p/.
type pluginServer struct {
	*apitest.Server
	outside plugintest.Outside
	config  *httpapi.Config
	binary  plugin.Binary
}

func newPluginServer(t *testing.T) *pluginServer { return newPluginServerAt(t, fsm.ClusterVersion) }

func newPluginServerAt(t *testing.T, version uint32) *pluginServer {
	t.Parallel()
	dir := t.TempDir()
	binary := plugintest.Install(t, dir)
	s := &pluginServer{outside: plugintest.NewOutside(t)}
	s.Server = apitest.NewServer(t, apitest.HostPlugins(t, dir), func(c *httpapi.Config) {
		s.config = c
		databases := database.New(nil)
		database.HostPlugins(databases, c.Engines.Plugins)
		c.Engines.Secrets = map[string]engine.LeaseEngine{"database": databases}
	})
	s.Apply(&fsm.SetClusterVersion{Version: version})
	s.binary = binary
	for _, kind := range []string{"secret", "auth"} {
		s.Post(rootID, "sys/plugins/catalog/"+kind+"/example",
			obj{"sha256": binary.SHA256, "command": binary.Command, "args": arr{kind}}).Want(204)
	}
	s.Post(rootID, "sys/mounts/p", obj{"type": "example"}).Want(204)
	s.Post(rootID, "sys/auth/p", obj{"type": "plugin", "plugin_name": "example"}).Want(204)
	s.Post(rootID, "p/config", obj{"directory": s.outside, "password": plugintest.RootPassword}).Want(204)
	return s
}

func (s *pluginServer) runRevoker(ctx context.Context) {
	engines := map[string]engine.LeaseEngine{
		mount.PluginType: s.config.Engines.PluginHost.LeaseEngine(), "database": s.config.Engines.Secrets["database"],
	}
	revoker.New(revoker.Config{Engines: engines, Sealer: s.Keys, Now: s.Store.Now, Rand: rand.Reader}).Run(ctx, s.Store)
}

// revokeAll runs the revoker until the outside system has that many users.
func (s *pluginServer) revokeAll(users int) {
	s.Helper()
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { s.runRevoker(ctx) })
	poll.Until(s.T, "the revocations", func() bool {
		queued := s.Get(rootID, "sys/grove/revocations").Want(200).At("data.revocations").(arr)
		return len(s.outside.Users()) == users && len(queued) == 0
	})
}

func (s *pluginServer) wantUsers(want int) {
	s.Helper()
	if got := s.outside.Users(); len(got) != want {
		s.Errorf("the outside system has the users %q, want %d", got, want)
	}
}

// hold starts a request that has made its user, and returns the function that lets it finish.
func (s *pluginServer) hold(token string, headers ...string) (finish func() *apitest.Response) {
	answer := make(chan *apitest.Response, 1)
	go func() { answer <- s.Call("GET", token, "p/creds/r?fault=hold", nil, headers...) }()
	poll.Until(s.T, "the held request", func() bool { return len(s.outside.Held()) == 1 })
	return func() *apitest.Response {
		s.outside.Release()
		return <-answer
	}
}

const allOfPlugin = `path "p/*" { capabilities = ["create", "read", "update", "delete", "list"] }`

func TestPluginAnswers(t *testing.T) {
	s := newPluginServer(t)
	s.Post(rootID, "p/data/a/b", obj{"value": "marked-value"}).Want(204)
	s.Get(rootID, "p/data/a/b").Want(200).Is("data.value", "marked-value").Is("mount_type", "example")
	s.List(rootID, "p/data").Want(200).Is("data.keys", arr{"a/"})
	s.Delete(rootID, "p/data/a/b").Want(204)
	s.Get(rootID, "p/data/a/b").Want(404)
	s.List(rootID, "p/data").Want(404)
	s.WantNotInLog("marked-value", plugintest.RootPassword)

	s.Get(rootID, "p/nothing").Refused(404, "unsupported path")
	s.Delete(rootID, "p/echo").Refused(405, "unsupported operation")
	s.Get(rootID, "p/answer/invalid").Refused(400, "told to refuse")
	s.Get(rootID, "p/answer/denied").Refused(403, "permission denied")
	s.Get(rootID, "p/answer/coded").Refused(418, "teapot")
	s.Get(rootID, "p/answer/internal").Refused(500, "told to fail")
	s.Get(rootID, "p/answer/warning").Want(200).Warns("a warning")
	s.Post(rootID, "p/rotate-root", obj{"dry_run": true}).Refused(400, "dry")
	if a := s.Get(rootID, "p/answer/raw").Want(401); a.Raw != "\x00\x01\xff" || a.Header.Get("WWW-Authenticate") != "Negotiate" {
		t.Errorf("got the raw body %q with the headers %v", a.Raw, a.Header)
	}
	if got := s.Get(rootID, "p/answer/redirect").Want(307).Header.Get("Location"); got != "https://example.com/next" {
		t.Errorf("got the location %q", got)
	}
	s.Unwrap(rootID, s.Get(rootID, "p/answer/wrapped").Want(200).Text("wrap_info.token")).Is("data.value", "wrapped")
	if help := s.Get(rootID, "p/config?help=1").Want(200).Text("help"); !strings.Contains(help, "A path of the test plugin") {
		t.Errorf("got the help %q", help)
	}
	s.Get(s.Token(obj{"policies": "default"}), "p/config?help=1").Want(404)
	s.Get(rootID, "sys/grove/plugin-intents").Want(200).Is("data.total", 0)
	s.revokeAll(0)
}

func TestPluginSeesNoTokenAndOnlyListedHeaders(t *testing.T) {
	s := newPluginServer(t)
	token := s.TokenWithPolicy(allOfPlugin)
	echo := func() *apitest.Response {
		a := s.Call("GET", token, "p/echo", nil, "X-Team", "blue", "Authorization", "Bearer "+token).Want(200)
		if strings.Contains(a.Raw, token) {
			t.Errorf("the plugin has seen the token: %s", a.Raw)
		}
		return a
	}
	if a := echo(); strings.Contains(a.Raw, "blue") || a.Header.Get("X-Echo") != "" {
		t.Errorf("headers have passed without being listed: %s, %v", a.Raw, a.Header)
	}
	s.Post(rootID, "sys/mounts/p/tune", obj{
		"passthrough_request_headers": "x-team,X-Vault-Token,Authorization", "allowed_response_headers": "x-echo",
	}).Want(204)
	if a := echo().Is("data.headers.X-Team", arr{"blue"}); a.Header.Get("X-Echo") != "yes" {
		t.Errorf("got the headers %v, want X-Echo", a.Header)
	}
	s.Post(rootID, "sys/remount", obj{"from": "p", "to": "q"}).Want(200)
	s.Get(rootID, "q/echo").Want(200).Is("data.mount_point", "q/").Is("data.mount_type", "example")
}

func TestPoliciesAtAPlugin(t *testing.T) {
	s := newPluginServer(t)
	creator := s.TokenWithPolicy(`path "p/data/*" { capabilities = ["create"] }`)
	s.Post(creator, "p/data/k", obj{"value": "1"}).Want(204)
	s.Post(creator, "p/data/k", obj{"value": "2"}).Want(403)
	s.Get(rootID, "p/data/k").Is("data.operation", "create")
	updater := s.TokenWithPolicy(`path "p/data/*" { capabilities = ["update"], denied_parameters = { value = ["no"] } }`)
	s.Post(updater, "p/data/new", obj{"value": "1"}).Want(403)
	s.Post(updater, "p/data/k", obj{"value": "no"}).Want(403)
	s.Post(updater, "p/data/k", obj{"value": "2"}).Want(204)
	s.Get(rootID, "p/data/k").Is("data.operation", "update")

	s.Get(s.TokenWithPolicy(allOfPlugin), "p/admin").Want(403)
	s.Get(s.TokenWithPolicy(`path "p/admin" { capabilities = ["read", "sudo"] }`), "p/admin").Want(200)
	s.Get("", "p/echo").Want(403)
	s.Get("", "p/public/echo").Want(200)
	s.Call("HEAD", "", "p/public/echo", nil).Want(200)
	s.Call("HEAD", rootID, "p/echo", nil).Want(405)
	s.Post("", "auth/p/public/echo", obj{}).Want(200)
}

func TestOtherLetterCasePassesNoRuleAtAPlugin(t *testing.T) {
	s := newPluginServer(t)
	token := s.TokenWithPolicy(`
		path "p/data/*"       { capabilities = ["create", "read", "update"] }
		path "p/data/admin*"  { capabilities = ["deny"] }
		path "p/data/Boss"    { capabilities = ["deny"] }
		path "p/data/fixed"   { capabilities = ["read"] }
		path "p/data/teams/*" { capabilities = ["deny"] }
		path "p/data/teams/Red" { capabilities = ["create"] }`)
	for name, status := range map[string]int{
		"ADMIN": 403, "Admin/x": 403, "boss": 403, "FIXED": 403, "teams/red": 403, "teams/Red": 204, "Other": 204,
	} {
		s.Post(token, "p/data/"+name, obj{"value": "v"}).Want(status)
	}
	s.List(rootID, "p/data").Is("data.keys", arr{"Other", "teams/"})
}

func TestPluginAnswerIsWrappedOrRefused(t *testing.T) {
	s := newPluginServer(t)
	s.Call("GET", "", "p/public/echo", nil, apitest.WrapHeader, "60").Refused(400, "cannot be wrapped")
	s.Call("GET", rootID, "p/answer/raw", nil, apitest.WrapHeader, "60").Refused(500, "the request succeeded")
}

func TestPluginLeaseEndsWithItsToken(t *testing.T) {
	s := newPluginServer(t)
	s.Post(rootID, "sys/mounts/p/tune", obj{"max_lease_ttl": "2h"}).Want(204)
	token := s.TokenWithPolicy(allOfPlugin)
	issued := s.Get(token, "p/creds/r?ttl=60").Want(200).Is("lease_duration", 60).Is("renewable", true)
	s.Get(token, "p/creds/r?ttl=9h").Want(200).Is("lease_duration", 7200)
	s.Post(rootID, "sys/leases/renew", obj{"lease_id": issued.Text("lease_id"), "increment": 600}).Want(200).Is("lease_duration", 600)
	if u, err := s.outside.User(issued.Text("data.username")); err != nil || u.Renewals != 1 {
		t.Errorf("got the user %+v and %v, want one renewal", u, err)
	}
	s.WantNotInLog(issued.Text("data.password"), issued.Text("data.username"))

	finish := s.hold(token)
	s.Post(rootID, "auth/token/revoke", obj{"token": token}).Want(204)
	finish().Refused(400, "revoked at once")
	s.revokeAll(0)
}

func TestPluginIssuesNoLeaseThatNobodyCanHold(t *testing.T) {
	s := newPluginServer(t)
	batch := s.TokenWithPolicy(allOfPlugin, obj{"type": "batch"})
	lastUse := func() string { return s.TokenWithPolicy(allOfPlugin, obj{"num_uses": 1}) }
	s.Get(batch, "p/config").Want(200)
	s.Get(lastUse(), "p/config").Want(200)
	s.Get(batch, "p/creds/a").Refused(400, "batch tokens")
	s.Get(lastUse(), "p/creds/b").Refused(400, "use")
	s.revokeAll(0)

	s.Post(rootID, "sys/quotas/lease-count/q", obj{"path": "p/", "max_leases": 1}).Want(204)
	s.Get(rootID, "p/creds/r").Want(200)
	for token, status := range map[string]int{batch: 400, lastUse(): 400, rootID: 429} {
		s.Get(token, "p/creds/r").Want(status)
	}
	s.wantUsers(1) // the path is known to lend, so those requests have not reached the plugin
	s.Get(rootID, "p/creds/other").Want(429)
	s.Get(rootID, "p/config").Want(200)
	s.revokeAll(1)
}

func TestPluginRequestCostsOneUse(t *testing.T) {
	s := newPluginServer(t)
	token := s.TokenWithPolicy(allOfPlugin, obj{"num_uses": 9})
	s.Post(token, "p/data/k", obj{"value": "v"}).Want(204)
	s.List(token, "p/data").Want(200)
	s.Get(token, "p/answer/invalid").Want(400)
	s.Unwrap(rootID, s.Wrapped("GET", token, "p/creds/r", nil).Text("wrap_info.token")).Want(200).Is("renewable", true)
	s.WantUses(token, 5)
	s.wantUsers(1)
}

func TestIdempotencyKeyAtAPlugin(t *testing.T) {
	s := newPluginServer(t)
	s.CallTwice("GET", rootID, "p/creds/r", nil, "plain").Want(200)
	s.CallTwice("GET", rootID, "p/answer/invalid", nil, "refused").Want(400)
	wrapped := func() string {
		return s.Wrapped("GET", rootID, "p/creds/r", nil, "Idempotency-Key", "wrapped").Text("wrap_info.token")
	}
	if first, second := wrapped(), wrapped(); first != second {
		t.Error("the repeat has another wrapping token")
	}
	s.wantUsers(2)

	lastUse := s.TokenWithPolicy(allOfPlugin, obj{"num_uses": 1})
	for range 2 {
		s.Call("GET", lastUse, "p/creds/r", nil, "Idempotency-Key", "last").Refused(400, "use")
	}

	finish := s.hold(rootID, "Idempotency-Key", "held")
	repeat := func() *apitest.Response {
		return s.Call("GET", rootID, "p/creds/r?fault=hold", nil, "Idempotency-Key", "held")
	}
	repeat().Refused(500, "outcome unknown")
	user := finish().Want(200).Text("data.username")
	repeat().Want(200).Is("data.username", user)
	s.wantUsers(3)
}

func TestCrashOfAPluginLeavesAnIntent(t *testing.T) {
	s := newPluginServer(t)
	created := s.Post(rootID, "auth/token/create", obj{"policies": "root"}).Want(200)
	token, accessor := created.Text("auth.client_token"), created.Text("auth.accessor")
	crash := func() *apitest.Response {
		return s.Call("GET", token, "p/creds/r?fault=crash", nil, "Idempotency-Key", "k")
	}
	if h := crash().Refused(503, "unknown").Header; h.Get("X-Grove-Outcome") != "unknown" || h.Get("Retry-After") != "" {
		t.Errorf("got the headers %v, which invite a repeat", h)
	}
	crash().Refused(500, "outcome unknown")
	s.wantUsers(1)
	s.Get("", "auth/p/public/echo").Want(200)

	u, _ := s.outside.User(s.outside.Users()[0])
	list := s.Get(rootID, "sys/grove/plugin-intents?mount=p").Want(200).Is("data.total", 1)
	intent := list.At("data.intents").(arr)[0].(obj)
	if intent["request_id"] != u.RequestID || intent["accessor"] != accessor {
		t.Errorf("got the intent %v, want request %s of %s", intent, u.RequestID, accessor)
	}
	for _, a := range []*apitest.Response{
		s.Post(rootID, "sys/grove/descendants", obj{"accessor": accessor}), s.Get(rootID, "sys/grove/diagnose"),
	} {
		if !strings.Contains(a.Want(200).Raw, "sys/grove/plugin-intents") {
			t.Errorf("%s does not name the intent: %s", a.What, a.Raw)
		}
	}
	s.Post(rootID, "sys/grove/plugin-intents/dismiss", obj{}).Refused(400, "exactly one")
	s.Post(rootID, "sys/grove/plugin-intents/dismiss", obj{"ids": intent["id"]}).Want(200).Is("data.dismissed", 1)
	s.Get(rootID, "sys/grove/plugin-intents").Is("data.total", 0)
	poll.Until(t, "the restart", func() bool { return s.Get(rootID, "p/config").Status == 200 })
}

func TestLoginAtAPlugin(t *testing.T) {
	s := newPluginServer(t)
	const password = "marked-password"
	login := func(name, password string) *apitest.Response {
		return s.Post("", "auth/p/login/"+name, obj{"password": password})
	}
	write := func(name string, user obj) {
		s.Post(rootID, "auth/p/users/"+name, apitest.Merged(obj{"password": password}, user)).Want(204)
	}
	accessor := s.Get(rootID, "sys/auth/p").Text("data.accessor")
	group := s.Post(rootID, "identity/group", obj{"name": "ops", "type": "external", "policies": "ops"}).Text("data.id")
	s.Post(rootID, "identity/group-alias", obj{"name": "ops", "mount_accessor": accessor, "canonical_id": group}).Want(200)

	write("amy", obj{"policies": "web", "token_ttl": 60})
	plain := login("amy", password).Want(200).Is("auth.policies", arr{"default", "web"}).Is("auth.lease_duration", 60)
	token := plain.Text("auth.client_token")
	write("amy", obj{"policies": "web", "token_ttl": 90, "groups": "ops"})
	login("amy", password).Want(200).Is("auth.identity_policies", arr{"ops"}).Is("auth.entity_id", plain.Text("auth.entity_id"))
	s.Post(token, "auth/token/renew-self", nil).Want(200).Is("auth.lease_duration", 90).Is("auth.policies", arr{"default", "web"})
	write("amy", obj{"policies": "web", "password": "changed"})
	s.Post(token, "auth/token/renew-self", nil).Want(400)
	s.WantNotInLog(password)

	write("admin", obj{"policies": "root"})
	login("admin", password).Refused(400, "root")
	write("fixed", nil)
	fixed := login("fixed", password).Want(200).Is("auth.renewable", false).Text("auth.client_token")
	s.Post(fixed, "auth/token/renew-self", nil).Refused(400, "lease is not renewable")
	write("job", obj{"token_type": "batch"})
	login("job", password).Want(200).Is("auth.token_type", "batch")

	write("bob", nil)
	s.Post(rootID, "sys/auth/p/tune", obj{"user_lockout_config": obj{"lockout_disable": false}}).Want(204)
	for _, name := range []string{"bob", "Bob", "BOB", "bob", "bob"} {
		login(name, "wrong").Refused(400, "invalid username or password")
	}
	login("bob", password).Want(403)

	method := s.Post(rootID, "identity/mfa/method/totp", obj{"issuer": "grove"}).Want(200).Text("data.method_id")
	s.Post(rootID, "identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, "auth_method_types": "example"}).Want(204)
	if a := login("amy", "changed").Want(200).Is("auth.client_token", ""); a.At("auth.mfa_requirement") == nil {
		t.Errorf("the login needs no passcode: %s", a.Raw)
	}
}
