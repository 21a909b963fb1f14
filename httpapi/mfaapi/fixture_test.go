package mfaapi_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/totptest"
)

type obj = apitest.Obj

const (
	root     = apitest.RootID
	totpPath = "identity/mfa/method/totp"
	period   = 30 * time.Second
)

// guarded is a server whose user bob at auth/up needs a passcode of the method "app".
type guarded struct {
	*apitest.Server
	method, entity string
	app            totptest.App
}

func newGuarded(t *testing.T) *guarded { return guard(apitest.NewServer(t)) }

func guard(s *apitest.Server) *guarded {
	s.Helper()
	s.RaiseClusterVersion()
	s.CreateBob("up")
	g := &guarded{Server: s, entity: s.Login("up", "pw").Want(200).Text("auth.entity_id")}
	g.method = g.addMethod("app")
	g.app = g.enroll(g.method, g.entity)
	g.enforce("staff", obj{"auth_method_types": "userpass"})
	return g
}

func (g *guarded) addMethod(name string, more ...obj) string {
	g.Helper()
	return g.Post(root, totpPath, apitest.Merged(obj{"method_name": name, "issuer": "shop", "qr_size": 0}, more...)).Want(200).Text("data.method_id")
}

func (g *guarded) enroll(method, entity string) totptest.App {
	g.Helper()
	return totptest.Scan(g.T, g.Post(root, totpPath+"/admin-generate", obj{"method_id": method, "entity_id": entity}).Want(200).Text("data.url"))
}

// admin sends admin-destroy or admin-unlock for the secret of bob.
func (g *guarded) admin(verb string) {
	g.Helper()
	g.Post(root, totpPath+"/"+verb, obj{"method_id": g.method, "entity_id": g.entity}).Want(204)
}

func (g *guarded) enforce(name string, fields obj) {
	g.Helper()
	g.Post(root, "identity/mfa/login-enforcement/"+name, apitest.Merged(obj{"mfa_method_ids": g.method}, fields)).Want(204)
}

// begin logs bob in, and returns the ID of the pending login.
func (g *guarded) begin() string { g.Helper(); return requestID(g.Login("up", "pw")) }

func requestID(login *apitest.Response) string {
	return login.Want(200).Is("auth.client_token", "").Text("auth.mfa_requirement.mfa_request_id")
}

func (g *guarded) validate(id, code string, headers ...string) *apitest.Response {
	g.Helper()
	return g.Call("POST", "", "sys/mfa/validate", obj{"mfa_request_id": id, "mfa_payload": obj{"app": []string{code}}}, headers...)
}

func (g *guarded) loginWithHeader(value string) *apitest.Response {
	g.Helper()
	return g.Call("POST", "", "auth/up/login/bob", obj{"password": "pw"}, "X-Vault-MFA", value)
}

func (g *guarded) code() string         { return g.app.Code(g.Clock) }
func (g *guarded) wrongCode() string    { return g.app.WrongCode(g.Clock) }
func (g *guarded) wait(d time.Duration) { g.Clock = g.Clock.Add(d) }

// wantToken checks that a response has a token that works.
func (g *guarded) wantToken(login *apitest.Response) *apitest.Response {
	g.Helper()
	return g.Get(login.Want(200).Text("auth.client_token"), "auth/token/lookup-self").Want(200)
}
