package migrate_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
)

const (
	bobsUser = "auth/people/users/bob"
	readAuth = `path "sys/auth" { capabilities = ["read"] }` + "\n"
	denyBase = `path "sys/mounts" { capabilities = ["deny"] }` + "\n"
)

// ownTextPair has copied bob, who may read sys/mounts. Then the old server's policy default has begun to
// deny sys/auth, in a text that cannot be copied.
type ownTextPair struct {
	*pair
	bob, admin          string // the IDs of entities
	team, admins, outer string // the IDs of groups; bob is in team
}

func newOwnTextPair(t *testing.T) *ownTextPair {
	p := &ownTextPair{pair: newPair(t)}
	p.writePolicy("base", `path "sys/mounts" { capabilities = ["read"] }`)
	p.writePolicy("wide", readAuth)
	p.writePolicy("mixed", readAuth+denyBase)
	p.writePolicy("guard", denyBase)
	p.writeOld("sys/auth/people", obj{"type": "userpass"})
	p.writeOld(bobsUser, obj{"password": "pw", "token_policies": "base,later"})
	p.bob = loginBob(p.old)
	p.admin = p.writeOld("identity/entity", obj{"policies": "wide"}).Text("data.id")
	p.team = p.writeOld("identity/group", obj{"member_entity_ids": p.bob}).Text("data.id")
	p.admins = p.writeOld("identity/group", obj{"policies": "mixed"}).Text("data.id")
	p.outer = p.writeOld("identity/group", obj{"policies": "wide"}).Text("data.id")
	p.copyExactly()
	p.Post(root, bobsUser+"/password", obj{"password": "pw"}).Want(204)
	p.writePolicy("default", `path "sys/auth" { capabilities = ["deny"] }
		path "a" { capabilities = ["read"] mfa_methods = ["phone"] }`)
	return p
}

func (p *ownTextPair) writePolicy(name, text string) {
	p.writeOld("sys/policies/acl/"+name, obj{"policy": text})
}

func TestGrantsAreWithheldWhileGroveKeepsItsOwnText(t *testing.T) {
	const groups = "identity/group/id/"
	for name, c := range map[string]struct {
		change func(p *ownTextPair)
		base   int // the status of sys/mounts
	}{
		"user":            {func(p *ownTextPair) { p.writeOld(bobsUser, obj{"token_policies": "base,wide"}) }, 200},
		"user and a deny": {func(p *ownTextPair) { p.writeOld(bobsUser, obj{"token_policies": "base,wide,guard"}) }, 403},
		"user and a loss": {func(p *ownTextPair) { p.writeOld(bobsUser, obj{"token_policies": "wide"}) }, 403},
		"mixed policy":    {func(p *ownTextPair) { p.writeOld(bobsUser, obj{"token_policies": "base,mixed"}) }, 403},
		"entity":          {func(p *ownTextPair) { p.writeOld(entities+p.bob, obj{"policies": "wide"}) }, 200},
		"group":           {func(p *ownTextPair) { p.writeOld(groups+p.team, obj{"policies": "mixed"}) }, 403},
		"membership":      {func(p *ownTextPair) { p.writeOld(groups+p.admins, obj{"member_entity_ids": p.bob}) }, 403},
		"subgroup":        {func(p *ownTextPair) { p.writeOld(groups+p.outer, obj{"member_group_ids": p.team}) }, 200},
		"new group": {func(p *ownTextPair) {
			p.writeOld("identity/group", obj{"policies": "mixed", "member_entity_ids": p.bob})
		}, 403},
		"alias": {func(p *ownTextPair) {
			alias := p.old.Get(root, entities+p.bob).At("data.aliases").([]any)[0].(obj)
			p.writeOld("identity/entity-alias/id/"+alias["id"].(string), obj{"canonical_id": p.admin})
		}, 200},
		"policy text": {func(p *ownTextPair) {
			p.writePolicy("base", readAuth+`path "sys/mounts" { capabilities = ["read"] }`)
		}, 200},
		"policy text and a loss": {func(p *ownTextPair) { p.writePolicy("base", readAuth) }, 403},
		"new policy":             {func(p *ownTextPair) { p.writePolicy("later", readAuth+denyBase) }, 403},
	} {
		t.Run(name, func(t *testing.T) {
			p := newOwnTextPair(t)
			c.change(p)
			r := p.copy()
			wantMention(t, r.Differences, "are withheld")
			if got := r.Unaccepted(); len(r.Failures) > 0 || !slices.Equal(got, []string{"restriction"}) {
				t.Errorf("got the failures %v and the differences %v, want only restrictions", r.Failures, r.Differences)
			}
			holder := p.Login("people", "pw").Want(200).Text("auth.client_token")
			p.Get(holder, "sys/auth").Want(403)
			p.Get(holder, "sys/mounts").Want(c.base)

			p.config.Accept = []migrate.DifferenceKind{migrate.Restriction}
			p.wantDifferences(p.copy(), "restriction sys/policies/acl/default")
			p.Get(p.Login("people", "pw").Text("auth.client_token"), "sys/auth").Want(200)
		})
	}
}

func TestRemovedDeniesStayWhileGroveKeepsItsOwnText(t *testing.T) {
	const groups = "identity/group/id/"
	for name, set := range map[string]func(p *ownTextPair, policies string){
		"user":   func(p *ownTextPair, names string) { p.writeOld(bobsUser, obj{"token_policies": "base," + names}) },
		"entity": func(p *ownTextPair, names string) { p.writeOld(entities+p.bob, obj{"policies": names}) },
		"group":  func(p *ownTextPair, names string) { p.writeOld(groups+p.team, obj{"policies": names}) },
		"membership": func(p *ownTextPair, names string) {
			members := map[string]string{"guard": p.bob, "none": p.admin}
			p.writeOld(groups+p.admins, obj{"member_entity_ids": members[names]})
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newOwnTextPair(t)
			accept := func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} }
			wantMounts := func(status int) {
				t.Helper()
				p.Get(p.Login("people", "pw").Want(200).Text("auth.client_token"), "sys/mounts").Want(status)
			}
			set(p, "guard")
			p.run(accept)
			set(p, "none")
			for range 2 {
				wantMention(t, p.copy().Differences, "are withheld")
				wantMounts(403)
			}
			p.run(accept)
			wantMounts(200)
		})
	}
}

func TestOnlyTighterSettingsComeAlongWhileGroveKeepsItsOwnText(t *testing.T) {
	const role, tuning = "auth/jwt/role/r", "sys/auth/jwt/tune"
	p := newOwnTextPair(t)
	p.writeOld("sys/auth/jwt", obj{"type": "jwt", "config": obj{"max_lease_ttl": 900}})
	p.writeOld(role, obj{
		"role_type": "jwt", "user_claim": "sub", "bound_audiences": "a", "token_ttl": 60, "token_max_ttl": 600,
	})
	p.run(func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} })

	p.writeOld(role, obj{
		"role_type": "jwt", "user_claim": "email", "bound_audiences": "a", "token_ttl": 120, "token_max_ttl": 300,
		"token_period": 60, "token_num_uses": 5,
	})
	p.writeOld(tuning, obj{"max_lease_ttl": 9000, "description": "new"})
	p.writeOld(entities+p.bob, obj{"metadata": obj{"team": "admins"}})
	r := p.copy()
	wantMention(t, r.Differences, "are withheld")
	if got := r.Unaccepted(); len(r.Failures) > 0 || !slices.Equal(got, []string{"restriction"}) {
		t.Errorf("got the failures %v and the differences %v, want only restrictions", r.Failures, r.Differences)
	}
	p.Get(root, role).Is("data.user_claim", "sub").Is("data.token_ttl", 60).Is("data.token_period", 0).
		Is("data.token_max_ttl", 300).Is("data.token_num_uses", 5)
	p.Get(root, tuning).Is("data.max_lease_ttl", 900).Is("data.description", "new")
	if got, _ := p.Get(root, entities+p.bob).At("data.metadata").(obj); len(got) > 0 {
		t.Errorf("got the metadata %v, want none", got)
	}
}

func TestRoleAdmitsNoMoreClientsWhileGroveKeepsItsOwnText(t *testing.T) {
	const role = "auth/jwt/role/r"
	p := newOwnTextPair(t)
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	settings := obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "a,b", "token_policies": "wide"}
	p.writeOld(role, settings)
	p.run(func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} })

	settings["bound_audiences"], settings["token_ttl"] = "b,c", 60
	p.writeOld(role, settings)
	p.copy()
	p.Get(root, role).Is("data.bound_audiences", []string{"b"}).Is("data.token_ttl", 60).
		Is("data.token_policies", []string{"wide"})
	settings["bound_audiences"] = "c"
	p.writeOld(role, settings)
	p.copy()
	p.Get(root, role).Is("data.bound_audiences", []string{"c"}).Is("data.token_policies", []string{})
}

func TestNewIssuersAreWithheldWhileGroveKeepsItsOwnText(t *testing.T) {
	p := newOwnTextPair(t)
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	p.writeOld("sys/auth/apps", obj{"type": "approle"})
	issuers := map[string]obj{
		"auth/people/users/new": {"password": "pw", "token_policies": "wide"},
		"auth/token/roles/new":  {"allowed_policies": "wide"},
		"auth/apps/role/new":    {"token_policies": "wide"},
		"auth/jwt/role/new":     {"role_type": "jwt", "user_claim": "sub", "bound_audiences": "a", "token_policies": "wide"},
	}
	for path, settings := range issuers {
		settings["token_no_default_policy"] = true // so it does not name the policy that is not copied
		p.writeOld(path, settings)
	}
	r := p.copy()
	wantMention(t, r.Differences, "which issue credentials")
	for path := range issuers {
		p.Get(root, path).Want(404)
	}
	p.run(func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} })
	for path := range issuers {
		p.Get(root, path).Want(200)
	}
}

func TestRemovalsThatAddRightsAreWithheld(t *testing.T) {
	const groups = "identity/group/id/"
	p := newOwnTextPair(t)
	accept := func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} }
	p.writePolicy("all", `path "kv/*" { capabilities = ["read", "list"] }`)
	p.writePolicy("narrow", `path "kv/top" { capabilities = ["list"] }`)
	p.writeOld(bobsUser, obj{"token_policies": "all,narrow"})
	p.writeOld(groups+p.outer, obj{"policies": "narrow", "member_entity_ids": p.bob})
	p.run(accept)
	method := p.Post(root, "identity/mfa/method/totp", obj{"issuer": "Grove"}).Want(200).Text("data.method_id")
	p.Post(root, "identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, "identity_group_ids": p.team})

	p.writeOld(bobsUser, obj{"token_policies": "all"})
	for _, id := range []string{p.team, p.outer} {
		p.writeOld(groups+id, obj{"member_entity_ids": p.admin})
	}
	isMember := func(id string) bool {
		members, _ := p.Get(root, groups+id).At("data.member_entity_ids").([]any)
		return slices.Contains(members, any(p.bob))
	}
	for range 2 {
		wantMention(t, p.copy().Differences, "are withheld")
		p.Get(root, bobsUser).Is("data.token_policies", []string{"all", "narrow"})
		if !isMember(p.team) || !isMember(p.outer) {
			t.Errorf("got the memberships %v and %v, want both", isMember(p.team), isMember(p.outer))
		}
	}
	p.run(accept)
	p.Get(root, bobsUser).Is("data.token_policies", []string{"all"})
	if isMember(p.team) || isMember(p.outer) {
		t.Error("bob is still a member after the acceptance")
	}
}
