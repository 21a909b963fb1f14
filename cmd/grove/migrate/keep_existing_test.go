package migrate_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const guardPolicy = "sys/policies/acl/guard"

// newGuardedPair has copied the method people, the policy guard, and the empty group staff with that policy.
func newGuardedPair(t *testing.T) (p *pair, staff string) {
	p = newPair(t)
	p.writeOld("sys/auth/people", obj{"type": "userpass"})
	p.writeOld(guardPolicy, obj{"policy": `path "sys/auth" { capabilities = ["deny"] }`})
	staff = "identity/group/id/" + p.writeOld("identity/group", obj{"policies": "guard"}).Text("data.id")
	p.copy()
	return p, staff
}

// addOldBob adds the user bob with an entity to the old server.
func (p *pair) addOldBob() (entityID string) {
	p.writeOld("auth/people/users/bob", obj{"password": "pw"})
	return loginBob(p.old)
}

func (p *pair) wantBobRefused() {
	p.Helper()
	p.Post(root, "auth/people/users/bob/password", obj{"password": "pw"}).Want(204)
	if r := p.Login("people", "pw"); r.Status == 200 && r.At("auth.client_token") != "" {
		p.Errorf("got %s, want no token", r.Raw)
	}
}

// intercept makes Grove answer the writes whose path and body contain the text with the given status.
// Status 503 ends a run as a kill does.
func (p *pair) intercept(text string, status int) (end func()) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the handler refuses a part of a body
		if r.Body = io.NopCloser(bytes.NewReader(body)); r.Method == "POST" && strings.Contains(r.URL.Path+string(body), text) {
			http.Error(w, `{"errors": ["intercepted"]}`, status)
			return
		}
		p.Handler.ServeHTTP(w, r)
	}))
	direct := p.config.New
	p.config.New = client.New(server.URL, root)
	return func() { p.config.New = direct; server.Close() }
}

// killAt runs the steps of the command until a write that contains the text.
func (p *pair) killAt(text string) {
	p.Helper()
	if err := migrate.UpdateInventory(context.Background(), p.config, p.plan()); err != nil {
		p.Fatal(err)
	}
	defer p.intercept(text, http.StatusServiceUnavailable)()
	if _, err := migrate.Run(context.Background(), p.config); err == nil {
		p.Fatal("the run has ended without an error, want a kill")
	}
}

func TestDeletedPolicyStopsNewObjects(t *testing.T) {
	p, _ := newGuardedPair(t)
	p.Delete(root, guardPolicy).Want(204)
	p.writeOld("auth/people/users/amy", obj{"password": "pw", "token_policies": "guard"})
	p.writeOld("auth/token/roles/r", obj{"allowed_policies": "guard"})
	group := "identity/group/id/" + p.writeOld("identity/group", obj{"policies": "guard"}).Text("data.id")
	bob := entities + p.addOldBob()
	p.writeOld(bob, obj{"policies": "guard"})
	p.wantDifferences(p.run(keepExisting), "kept "+guardPolicy, "kept "+bob, "restriction auth/people/users/amy",
		"restriction auth/token/roles/r", "restriction "+group, "restriction "+bob)
	for _, path := range []string{guardPolicy, "auth/people/users/amy", "auth/token/roles/r", group} {
		p.Get(root, path).Want(404)
	}
	p.wantBobRefused()
}

func TestNewMemberIsDisabledWithoutTheDeniesOfItsGroup(t *testing.T) {
	for name, spoil := range map[string]func(p *pair, staff string){
		"policy deleted":  func(p *pair, _ string) { p.Delete(root, guardPolicy).Want(204) },
		"group deleted":   func(p *pair, staff string) { p.Delete(root, staff).Want(204) },
		"members refused": func(p *pair, _ string) { p.Cleanup(p.intercept(`"member_entity_ids":`, 400)) },
		"name in use": func(p *pair, _ string) {
			p.Post(root, "identity/entity", obj{"name": "bob"}).Want(200)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, staff := newGuardedPair(t)
			bob := p.addOldBob()
			p.writeOld(entities+bob, obj{"name": "bob"})
			p.writeOld(staff, obj{"member_entity_ids": bob})
			spoil(p, staff)
			wantMention(t, p.run(keepExisting), "until you enable")
			p.wantBobRefused()
		})
	}
}

func TestNewMemberJoinsItsGroupOnce(t *testing.T) {
	p, staff := newGuardedPair(t)
	bob := p.addOldBob()
	p.writeOld(staff, obj{"member_entity_ids": bob})
	p.killAt("/member/")
	p.wantDifferences(p.run(keepExisting))
	p.Get(root, staff).Is("data.member_entity_ids", apitest.Arr{bob})
	p.Post(root, staff, obj{"member_entity_ids": []string{}}).Want(204)
	p.wantDifferences(p.run(keepExisting), "kept "+staff)
}

func TestMemberOfAnEnforcedGroupNeedsASecondFactor(t *testing.T) {
	for name, prepare := range map[string]func(p *pair, group string){
		"new member":      func(*pair, string) {},
		"group deleted":   func(p *pair, group string) { p.Delete(root, "identity/group/id/"+group).Want(204) },
		"members refused": func(p *pair, _ string) { p.Cleanup(p.intercept(`"member_entity_ids":`, 400)) },
		"known entity":    func(p *pair, _ string) { p.copy() },
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := newGuardedPair(t)
			group := p.writeOld("identity/group", obj{"name": "admins"}).Text("data.id")
			method := p.writeOld("identity/mfa/method/totp", obj{"issuer": "old"}).Text("data.method_id")
			p.writeOld("identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, "identity_group_ids": group})
			p.copy()
			bob := p.addOldBob()
			prepare(p, group)
			p.writeOld("identity/group/id/"+group, obj{"member_entity_ids": bob})
			p.run(keepExisting)
			p.wantBobRefused()
		})
	}
}

func TestObjectOfAKilledRunStaysDeleted(t *testing.T) {
	p := newSecretPair(t, 1)
	p.old.CreateBob("people")
	p.killAt("/v1/sys/mounts/kv")
	p.Delete(root, "auth/people/users/bob").Want(204)
	p.wantDifferences(p.run(keepExisting), "kept auth/people/users/bob")
	p.Get(root, "auth/people/users/bob").Want(404)
	p.Get(root, "kv/data/a").Want(200)
}

func TestObjectThatAKilledRunWasCreatingNeedsAFlag(t *testing.T) {
	p := newPair(t)
	p.old.CreateBob("people")
	p.killAt("/v1/auth/people/users/bob")
	p.config.KeepExisting = true
	_, err := migrate.Run(p.Context(), p.config)
	wantMention(t, err, "-copy-uncertain", "auth/people/users/bob")
	p.wantDifferences(p.run(func(c *migrate.Config) { c.CopyUncertain = true }))
	p.Get(root, "auth/people/users/bob").Want(200)
}

func TestSecretThatAKilledRunWasCreatingNeedsAFlag(t *testing.T) {
	p := newSecretPair(t, 1)
	p.killAt("/v1/sys/grove/migration/secret")
	p.config.KeepExisting = true
	_, err := migrate.Run(p.Context(), p.config)
	wantMention(t, err, "-copy-uncertain", "kv/metadata/a")
}
