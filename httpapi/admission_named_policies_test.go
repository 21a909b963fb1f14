package httpapi_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// bobsPolicies are the policies around the login of bob. His login has "own" and "spare", his entity "personal",
// and his group "team" and "guard". A token role or sudo gives "issued". Each grants app/shop/NAME.
var bobsPolicies = map[string]string{
	"own": `path "auth/token/create*" { capabilities = ["update"] }
		path "sys/grove/own/tokens/+/rotate" { capabilities = ["update"] }
		path "app/shop/own/*" { capabilities = ["read"] }
		path "app/shop/home/{{identity.entity.name}}" { capabilities = ["read"] }`,
	"spare": "", "personal": "", "team": "", "issued": "", "later": "", "robot": "",
	"guard": `path "app/shop/own/guarded" { capabilities = ["deny"] }`,
	"sudo":  `path "auth/token/create*" { capabilities = ["update", "sudo"] }`,
}

type namedPoliciesServer struct {
	*apitest.Server
	login, entity string
}

// newNamedPoliciesServer logs bob in, with further policies.
func newNamedPoliciesServer(t *testing.T, version uint32, more ...string) *namedPoliciesServer {
	t.Helper()
	s := &namedPoliciesServer{Server: apitest.NewServer(t, apitest.AllEngines)}
	s.Apply(&fsm.SetClusterVersion{Version: version})
	s.Post(rootID, apitest.ShopGateway, obj{"preset": "nginx"}).Want(204)
	s.Post(rootID, "sys/mounts/app", obj{"type": "kv"}).Want(200) // warns that gateways use these paths too
	for name, rules := range bobsPolicies {
		rules += "\n" + `path "app/shop/` + name + `" { capabilities = ["read"] }`
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": rules})
	}
	s.CreateBob("people", obj{"token_policies": append(more, "own", "spare")})
	login := s.Login("people", "pw").Want(200)
	s.login, s.entity = login.Text("auth.client_token"), login.Text("auth.entity_id")
	s.Post(rootID, "identity/entity/id/"+s.entity, obj{"name": "bob", "policies": "personal"}).Want(204)
	s.Post(rootID, "identity/group", obj{"name": "staff", "policies": "team,guard", "member_entity_ids": s.entity}).Want(200)
	s.Post(rootID, "auth/token/roles/plain", nil).Want(204)
	s.Post(rootID, "auth/token/roles/listing", obj{"allowed_policies": "own,issued", "allowed_entity_aliases": "robot"}).Want(204)
	return s
}

func (s *namedPoliciesServer) create(creator, route string, body obj) string {
	s.Helper()
	return s.Post(creator, "auth/token/"+route, body).Want(200).Text("auth.client_token")
}

// doors returns the verdict of each entrance about reading a path below app/shop.
func (s *namedPoliciesServer) doors(id, name string) map[string]bool {
	path := "app/shop/" + name
	question := obj{"token": id, "path": path, "capability": "read"}
	return map[string]bool{
		"API":          s.Get(id, path).Status == 404,
		"check":        s.Get(id, apitest.AuthorizePath+"?capability=read&path="+path).Status == 200,
		"gateway":      s.ThroughGateway(id, "GET", "/"+name).Status == 200,
		"capabilities": strings.Contains(s.Post(rootID, "sys/capabilities", obj{"token": id, "path": path}).Want(200).Raw, `"read"`),
		"explain":      s.Post(rootID, "sys/grove/explain", question).Want(200).At("data.allowed") == true,
	}
}

// wantRights checks that exactly the listed policies grant to a token, and that the deny of the group holds.
func (s *namedPoliciesServer) wantRights(id string, policies ...string) {
	s.Helper()
	shown := strings.Fields(s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).Want(200).Text("scope"))
	lookup := s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(200)
	ofEntity, _ := lookup.At("data.identity_policies").([]any)
	for name := range bobsPolicies {
		verdicts := s.doors(id, name)
		verdicts["introspection"] = slices.Contains(shown, name)
		if slices.Contains([]string{"personal", "team", "guard", "later", "robot"}, name) {
			verdicts["lookup"] = slices.Contains(ofEntity, any(name))
		}
		for door, got := range verdicts {
			if want := slices.Contains(policies, name); got != want {
				s.Errorf("%s: the policy %s grants: got %v, want %v", door, name, got, want)
			}
		}
	}
	if lookup.Text("data.entity_id") == s.entity {
		s.wantAtAllDoors(id, "home/bob", slices.Contains(policies, "own"))
		s.wantAtAllDoors(id, "own/guarded", false)
	}
}

func (s *namedPoliciesServer) wantAtAllDoors(id, name string, want bool) {
	s.Helper()
	if got := s.doors(id, name); slices.Contains(slices.Collect(maps.Values(got)), !want) {
		s.Errorf("%s: got %v, want %v at all doors", name, got, want)
	}
}

// waysToName make a token for which the request names only the policy "own".
var waysToName = map[string]func(s *namedPoliciesServer, body obj) string{
	"child":  func(s *namedPoliciesServer, body obj) string { return s.create(s.login, "create", body) },
	"orphan": func(s *namedPoliciesServer, body obj) string { return s.create(s.login, "create-orphan", body) },
	"role":   func(s *namedPoliciesServer, body obj) string { return s.create(s.login, "create/plain", body) },
	"role with policies": func(s *namedPoliciesServer, body obj) string {
		return s.create(s.login, "create/listing", body)
	},
	"batch": func(s *namedPoliciesServer, body obj) string {
		return s.create(s.login, "create", apitest.Merged(body, obj{"type": "batch"}))
	},
	"wrapped": func(s *namedPoliciesServer, body obj) string {
		wrapping := s.Wrapped("POST", s.login, "auth/token/create", body).Text("wrap_info.token")
		return s.Unwrap(rootID, wrapping).Want(200).Is("auth.identity_policies", nil).Text("auth.client_token")
	},
	"repeatable": func(s *namedPoliciesServer, body obj) string {
		return s.CallTwice("POST", s.login, "auth/token/create", body, "k").Is("auth.identity_policies", nil).Text("auth.client_token")
	},
	"grandchild": func(s *namedPoliciesServer, body obj) string {
		return s.create(s.create(s.login, "create", body), "create", nil)
	},
	"batch grandchild": func(s *namedPoliciesServer, body obj) string {
		return s.create(s.create(s.login, "create", body), "create", obj{"type": "batch"})
	},
	"grandchild of a role": func(s *namedPoliciesServer, body obj) string {
		return s.create(s.create(s.login, "create", body), "create/plain", nil)
	},
	"exchanged": func(s *namedPoliciesServer, body obj) string {
		const urn = "urn:ietf:params:oauth:"
		form := "grant_type=" + urn + "grant-type:token-exchange&subject_token_type=" + urn + "token-type:access_token"
		return s.OAuth("token", form+"&subject_token="+s.create(s.login, "create", body), "Authorization", "").
			Want(200).Text("access_token")
	},
	"rotated": func(s *namedPoliciesServer, body obj) string {
		accessor := s.Post(s.login, "auth/token/create", body).Want(200).Text("auth.accessor")
		return s.Post(s.login, "sys/grove/own/tokens/"+accessor+"/rotate", nil).Want(200).Text("auth.client_token")
	},
}

// TestAdmissionOfNamedPolicies: if a request names policies, no door grants the new token those of its entity
// or groups, however the token was made, and also during an upgrade.
func TestAdmissionOfNamedPolicies(t *testing.T) {
	t.Parallel()
	for setting, c := range map[string]struct {
		version uint32
		more    []string
	}{
		"plain": {fsm.ClusterVersion, nil}, "sudo": {fsm.ClusterVersion, []string{"sudo"}}, "version 10": {10, nil},
	} {
		for way, create := range waysToName {
			t.Run(setting+"/"+way, func(t *testing.T) {
				t.Parallel()
				s := newNamedPoliciesServer(t, c.version, c.more...)
				id := create(s, obj{"policies": arr{"own"}})
				s.Post(rootID, "identity/group", obj{"name": "new", "policies": "later", "member_entity_ids": s.entity}).Want(200)
				s.wantRights(id, "own")
				if groups, _ := s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).At("groups").([]any); len(groups) > 0 {
					t.Errorf("got the groups %v in an introspection, want none", groups)
				}
			})
		}
	}
}

// TestAdmissionOfOtherNames: a request may name no policy, one of a group, a role or an alias.
func TestAdmissionOfOtherNames(t *testing.T) {
	t.Parallel()
	s := newNamedPoliciesServer(t, fsm.ClusterVersion)
	s.wantRights(s.create(s.login, "create", nil), "own", "spare", "personal", "team", "guard")
	s.wantRights(s.create(s.login, "create/listing", nil), "own", "issued", "personal", "team", "guard")

	named := s.create(s.login, "create", obj{"policies": arr{"own"}})
	s.wantRights(s.create(named, "create/listing", nil), "own", "issued")
	s.wantRights(s.create(named, "create/listing", obj{"policies": arr{"issued"}}), "issued")
	s.Post(named, "auth/token/create", obj{"policies": arr{"team"}}).Refused(400, "subset of parent")
	s.wantRights(s.create(named, "create", obj{"scope": arr{"own", "team"}}), "own")

	robot := obj{"policies": arr{"issued"}, "entity_alias": "robot"}
	entity := s.Post(s.login, "auth/token/create/listing", robot).Want(200).Text("auth.entity_id")
	s.Post(rootID, "identity/entity/id/"+entity, obj{"policies": "robot"}).Want(204)
	for _, creator := range []string{s.login, named} {
		s.wantRights(s.create(creator, "create/listing", robot), "issued", "robot")
	}

	ofGroup := obj{"policies": arr{"own", "team"}}
	s.Post(s.login, "auth/token/create-orphan", ofGroup).Refused(400, "would lack your entity")
	member := s.create(s.login, "create", ofGroup)
	s.wantRights(member, "own", "team")
	s.wantRights(s.create(member, "create", obj{"policies": arr{"own"}}), "own")
	s.Post(rootID, "identity/group/name/staff", obj{"policies": "guard"}).Want(204)
	s.wantRights(member, "own")
}

// TestOrphanOfANamedTokenKeepsTheDeniesOfItsGroups: the orphan has no entity, so only its ceiling carries them.
func TestOrphanOfANamedTokenKeepsTheDeniesOfItsGroups(t *testing.T) {
	t.Parallel()
	s := newNamedPoliciesServer(t, fsm.ClusterVersion)
	named := s.create(s.login, "create", obj{"policies": arr{"own"}})
	for _, kind := range []string{"service", "batch"} {
		orphan := s.create(named, "create-orphan", obj{"type": kind})
		s.wantRights(orphan, "own")
		s.wantAtAllDoors(orphan, "own/guarded", false)
	}
}

// TestNamedPoliciesAllowNoTakeover: a token does not regain the rights of its groups by rotating one that has them.
func TestNamedPoliciesAllowNoTakeover(t *testing.T) {
	t.Parallel()
	s := newNamedPoliciesServer(t, fsm.ClusterVersion, "sudo", "rotator")
	s.Put(rootID, "sys/policies/acl/rotator", obj{"policy": `path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }`})
	sibling := obj{"accessor": s.Post(s.login, "auth/token/create", nil).Want(200).Text("auth.accessor")}
	named := s.create(s.login, "create", obj{"policies": arr{"own", "spare", "sudo", "rotator"}})
	s.Post(named, "sys/grove/keys/rotate", sibling).Refused(403, "another login of yours")
	s.Post(s.create(s.login, "create", nil), "sys/grove/keys/rotate", sibling).Want(200)
}
