package migrate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
)

const oidc = "identity/oidc/"

// registerWiki gives the old server a client with an object of each kind, and returns the ID of its user.
func (p *pair) registerWiki() string {
	p.writeOld("sys/auth/userpass", obj{"type": "userpass"})
	accessor := p.old.Get(root, "sys/auth/userpass").Text("data.accessor")
	amy := p.writeOld("identity/entity", obj{"name": "amy"}).Text("data.id")
	staff := p.writeOld("identity/group", obj{"name": "staff"}).Text("data.id")
	p.writeOld(oidc+"assignment/staff", obj{"entity_ids": amy, "group_ids": staff})
	p.writeOld(oidc+"scope/profile", obj{
		"description": "Your name", "template": `{"name": {{identity.entity.aliases.` + accessor + `.name}}}`,
	})
	p.writeOld(oidc+"key/apps", obj{"algorithm": "ES256", "allowed_client_ids": "*", "rotation_period": "12h"})
	p.writeOld(oidc+"client/wiki", obj{
		"key": "apps", "assignments": "staff", "id_token_ttl": "30m", "access_token_ttl": "1h",
		"redirect_uris": []string{"https://wiki.example/b", "https://wiki.example/a"},
	})
	id := p.old.Get(root, oidc+"client/wiki").Text("data.client_id")
	p.writeOld(oidc+"provider/staff", obj{"issuer": "https://old.example", "allowed_client_ids": id, "scopes_supported": "profile"})
	p.writeOld(oidc+"provider/default", obj{"issuer": "https://old.example", "allowed_client_ids": "another"})
	return amy
}

func TestOIDCClientsKeepTheirCredentialsAndRestrictions(t *testing.T) {
	p := newPair(t)
	p.registerWiki()
	p.writeOld(oidc+"key/unused", obj{"algorithm": "ES256"})
	p.writeOld(oidc+"client/cli", obj{"key": "apps", "client_type": "public", "redirect_uris": "http://127.0.0.1/callback"})
	for range 2 {
		r := p.copyExactly()
		wantMention(t, r.Manual, "The issuer is not copied", oidc+"provider/staff", "Private keys cannot be read", oidc+"key/apps")
		for _, client := range []string{"client/wiki", "client/cli"} {
			p.wantEqual(oidc+client, "data")
		}
		p.wantEqual(oidc+"assignment/staff", "data")
		p.wantEqual(oidc+"key/apps", "data")
		p.wantEqual(oidc+"provider/staff", "data.allowed_client_ids", "data.scopes_supported")
		p.wantEqual(oidc+"provider/default", "data.allowed_client_ids")
		p.writeOld(oidc+"assignment/staff", obj{"entity_ids": []string{}})
		p.writeOld(oidc+"client/wiki", obj{"assignments": []string{}, "access_token_ttl": "5m"})
	}
	p.Get(root, oidc+"key/unused").Want(404)
	accessor := p.Get(root, "sys/auth/userpass").Text("data.accessor")
	p.Get(root, oidc+"scope/profile").Is("data.template", `{"name": {{identity.entity.aliases.`+accessor+`.name}}}`)

	p.old.Call("DELETE", root, oidc+"client/cli", nil).Want(204)
	p.wantDifferences(p.verify(), "deleted "+oidc+"client/cli")
	p.Call("DELETE", root, oidc+"client/wiki", nil).Want(204)
	p.run(func(c *migrate.Config) { c.KeepExisting = true })
	p.Get(root, oidc+"client/wiki").Want(404)
}

func TestAnotherOIDCClientOfTheSameNameStays(t *testing.T) {
	p := newPair(t)
	p.registerWiki()
	p.Post(root, oidc+"key/apps", obj{"algorithm": "ES256", "allowed_client_ids": "*"})
	p.Post(root, oidc+"client/wiki", obj{"key": "apps", "redirect_uris": "https://other.example/"})
	secrets := []string{
		p.Get(root, oidc+"client/wiki").Text("data.client_secret"), p.old.Get(root, oidc+"client/wiki").Text("data.client_secret"),
	}
	r := p.copy()
	wantMention(t, r.Failures, "another client_id, client_secret", oidc+"client/wiki")
	p.Get(root, oidc+"client/wiki").Is("data.redirect_uris", []string{"https://other.example/"})
	for _, secret := range secrets {
		if strings.Contains(fmt.Sprint(r), secret) {
			t.Errorf("the report has a client's secret: %+v", r)
		}
	}
}

func TestOIDCClientWithoutItsRestrictionsIsNotCopied(t *testing.T) {
	for name, path := range map[string]string{"of the client": "client/wiki", "of its assignment": "assignment/staff"} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.registerWiki()
			p.Post(root, oidc+"assignment/staff", nil)
			p.set(oidc+path, "bound_cidrs", []string{"10.0.0.0/8"})
			wantMention(t, p.copy().Differences, "cannot enforce bound_cidrs", oidc+path)
			p.Get(root, oidc+"client/wiki").Want(404)
		})
	}
}

func TestGrantTypesOfOpenBao(t *testing.T) {
	p := newPair(t)
	p.registerWiki()
	p.set(oidc+"client/wiki", "authorization_code", false)
	p.wantDifferences(p.copy(), "restriction "+oidc+"client/wiki")
	p.Get(root, oidc+"client/wiki").Want(404)
	p.edits[oidc+"client/wiki"] = func(data obj) { data["authorization_code"], data["client_credentials"] = true, true }
	r := p.copy()
	p.wantDifferences(r, "unknown-field "+oidc+"client/wiki")
	wantMention(t, r.Differences, "client_credentials")
	p.wantEqual(oidc+"client/wiki", "data")
}

func TestAssignmentLosesMembersThatDoNotComeAlong(t *testing.T) {
	p := newPair(t)
	amy := p.registerWiki()
	p.set(oidc+"assignment/staff", "entity_ids", []string{amy, "*", "00000000-0000-0000-0000-000000000000"})
	wantMention(t, p.copyExactly().Manual, "which are left out", oidc+"assignment/staff")
	p.Get(root, oidc+"assignment/staff").Is("data.entity_ids", []string{amy})
}

func TestOIDCClientsAreNotCopiedIntoANamespace(t *testing.T) {
	p := newPair(t)
	p.registerWiki()
	p.Post(root, "sys/namespaces/red", nil).Want(200)
	p.config.New = inNamespace(p.config.New, "red")
	p.wantDifferences(p.copy(), "not-copied "+oidc+"client/wiki", "not-copied "+oidc+"provider/staff",
		"not-copied "+oidc+"scope/profile", "not-copied "+oidc+"assignment/staff")
	p.Get(root, oidc+"client/wiki").Want(404)
}
