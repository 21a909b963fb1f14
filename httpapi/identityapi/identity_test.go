package identityapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type (
	obj = apitest.Obj
	arr = []any
)

const (
	root   = apitest.RootID
	self   = "auth/token/lookup-self"
	door   = "sys/policies/acl/door" // only the policy "door" may read it
	create = "auth/token/create"
)

// newServer returns a server with the userpass user bob, who may create tokens.
func newServer(t *testing.T, user ...obj) *apitest.Server {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Put(root, door, obj{"policy": `path "` + door + `" { capabilities = ["read", "update"] }`}).Want(204)
	s.Put(root, "sys/policies/acl/creator", obj{"policy": `path "auth/token/create*" { capabilities = ["update"] }
		path "sys/grove/locks*" { capabilities = ["list", "sudo"] }
		path "app/*" { capabilities = ["read"] }`}).Want(204)
	s.CreateBob("up", apitest.Merged(obj{"token_policies": "creator"}, user...))
	return s
}

// logIn returns a token of bob and the path of his entity.
func logIn(s *apitest.Server) (id, entity string) {
	s.Helper()
	a := s.Login("up", "pw").Want(200)
	return a.Text("auth.client_token"), "identity/entity/id/" + a.Text("auth.entity_id")
}

func accessor(s *apitest.Server) string { return s.Get(root, "sys/auth/up").Text("data.accessor") }

func TestWritesWaitForTheUpgrade(t *testing.T) {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.IdentityVersion - 1})
	s.CreateBob("up")
	_, entity := logIn(s)
	s.Get(root, entity).Want(404)
	s.Post(root, "identity/entity", nil).Refused(400, "finish the upgrade")
	s.RaiseClusterVersion()
	if _, again := logIn(s); again != entity {
		t.Errorf("got %s after the upgrade, want %s", again, entity)
	}
	s.Get(root, entity).Want(200).Is("data.implicit", true)
}

func TestAliasCreatesTheEntityOfEarlierTokens(t *testing.T) {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.CreateBob("up")
	id, entity := logIn(s)
	s.RaiseClusterVersion()
	s.Get(id, self).Want(200)
	s.Post(root, "identity/entity-alias", obj{"name": "Bob", "mount_accessor": accessor(s)}).Want(200)
	s.Post(root, entity, obj{"disabled": true}).Want(204)
	s.Get(id, self).Refused(403, "disabled")
}

func TestEntityAliasIsAValidName(t *testing.T) {
	s := newServer(t)
	s.Post(root, "auth/token/roles/r", obj{"allowed_entity_aliases": "ci-*"}).Want(204)
	for _, alias := range []string{"ci-a\nb", "ci-" + strings.Repeat("x", 512)} {
		s.Post(root, create+"/r", obj{"entity_alias": alias}).Refused(400, "invalid 'entity_alias'")
	}
}

func TestDisabledEntityIsRefusedEverywhere(t *testing.T) {
	s := newServer(t).OpenShop()
	id, entity := logIn(s)
	s.Post(root, "auth/token/roles/r", obj{"allowed_entity_aliases": "svc"}).Want(204)
	s.Post(root, entity, obj{"policies": "door"}).Want(204)
	limited := s.ChildOf(id, obj{"num_uses": 5})
	tokens := map[string]string{
		"login": id, "child": s.ChildOf(id, nil), "batch child": s.Batch(id, nil), "limited child": limited,
		"child with another entity": s.Post(id, create+"/r", obj{"entity_alias": "svc"}).Want(200).Text("auth.client_token"),
	}
	s.Call("POST", id, create, nil, "Idempotency-Key", "0123456789abcdef").Want(200)

	s.Store.Lagging = true
	s.Post(root, entity, obj{"disabled": true}).Want(204)
	s.Post(id, create, nil).Refused(403, "disabled")
	s.Login("up", "pw").Refused(403, "disabled")
	s.Call("POST", id, create, nil, "Idempotency-Key", "0123456789abcdef").Refused(403, "disabled")
	for name, id := range tokens {
		t.Log(name)
		s.Get(id, self).Refused(403, "disabled")
		s.Call("GET", id, self, nil, "X-Grove-Consistency", "stale").Refused(403, "disabled")
		s.List(id, "sys/grove/locks").Refused(403, "disabled")
		s.ThroughGateway(id, "GET", "/orders/1").Refused(401, "disabled")
		s.Call("POST", root, "sys/grove/oauth2/introspect", obj{"token": id}).Want(200).Is("active", false)
		s.Post(root, "auth/token/lookup", obj{"token": id}).Want(200).Warns("the entity of the token is disabled")
	}
	s.WantUses(limited, 5)

	s.Post(root, entity, obj{"disabled": false}).Want(204)
	s.Login("up", "pw").Want(200)
	for _, id := range tokens {
		s.Get(id, self).Want(200)
	}
}

func TestDisabledOAuthClientIsRefused(t *testing.T) {
	s := apitest.NewServer(t).AddOAuthClient(nil)
	s.OAuth("introspect", "token="+root).Want(200)
	alias := s.Post(root, "identity/entity-alias", obj{"name": "shop", "mount_accessor": s.Get(root, "sys/auth/approle").Text("data.accessor")}).Want(200)
	s.OAuth("introspect", "token="+root).Want(200)
	s.Store.Lagging = true
	s.Post(root, "identity/entity/id/"+alias.Text("data.canonical_id"), obj{"disabled": true}).Want(204)
	s.OAuth("introspect", "token="+root).Want(401)
	s.OAuth("token", "grant_type=client_credentials").Want(401)
}

func TestLaggingNodeDoesNotWriteWithALostPolicy(t *testing.T) {
	for _, kind := range []string{"service", "batch"} {
		s := newServer(t, obj{"token_type": kind})
		id, entity := logIn(s)
		member := s.Get(root, entity).Text("data.id")
		group := "identity/group/id/" + s.Post(root, "identity/group", obj{"policies": "door", "member_entity_ids": member}).Want(200).Text("data.id")
		s.Get(id, door).Want(200)
		s.Store.Lagging = true
		s.Post(root, group, obj{"policies": nil}).Want(204)
		s.Put(id, door, obj{"policy": `path "*" { capabilities = ["sudo"] }`}).Want(403)
	}
}

func TestLoginOnALaggingNodeShowsTheCurrentEntity(t *testing.T) {
	s := newServer(t)
	s.Store.Lagging = true
	_, first := logIn(s)
	if _, second := logIn(s); second != first {
		t.Errorf("got %s and %s, want one entity", first, second)
	}
	s.Post(root, first, obj{"metadata": obj{"k": "v"}, "policies": "default"}).Want(204)
	wrapping := s.Wrapped("POST", "", "auth/up/login/bob", obj{"password": "pw"}).Text("wrap_info.token")
	s.Unwrap(root, wrapping).Want(200).Is("auth.identity_policies", arr{"default"})
}

func TestBatchLoginsNeedAnEntryOnlyForChanges(t *testing.T) {
	s := newServer(t, obj{"token_type": "batch"})
	logIn(s)
	before := s.Store.Index
	if logIn(s); s.Store.Index != before {
		t.Errorf("the second login took %d log entries, want none", s.Store.Index-before)
	}
}

func TestLoginStoresLongMetadata(t *testing.T) {
	s := newServer(t)
	roleID, _ := s.CreateAppRole(obj{"alias_metadata": obj{"tier": "gold"}})
	secret := s.Post(root, "auth/m/role/r/secret-id", obj{"metadata": fmt.Sprintf(`{"host": "h", "long": %q}`, strings.Repeat("x", 513))}).Want(200)
	a := s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret.Text("data.secret_id")}).Want(200)
	alias := s.Get(root, "identity/entity/id/"+a.Text("auth.entity_id")).At("data.aliases").(arr)[0].(obj)
	s.Get(root, fmt.Sprint("identity/entity-alias/id/", alias["id"])).
		Is("data.metadata", obj{"host": "h", "long": strings.Repeat("x", 513), "role_name": "r"}).
		Is("data.custom_metadata", obj{"tier": "gold"})
}

func TestReplayShowsThePoliciesOfTheFirstResponse(t *testing.T) {
	s := newServer(t)
	id, entity := logIn(s)
	for i, path := range []string{create, "auth/token/renew-self"} {
		key := fmt.Sprint("0123456789abcdef", i)
		s.Post(root, entity, obj{"policies": "door"}).Want(204)
		first := s.Call("POST", id, path, nil, "Idempotency-Key", key).Want(200).Is("auth.identity_policies", arr{"door"})
		s.Post(root, entity, obj{"policies": arr{}}).Want(204)
		s.ExpectReplay(first, "POST", id, path, nil, key)
	}
	s.CallTwice("POST", root, "identity/entity", obj{"name": "amy"}, "0123456789abcdef").Want(200)
}

func TestNamesIgnoreCaseAlsoInPolicies(t *testing.T) {
	s := newServer(t)
	s.Post(root, "identity/group/name/Admins", nil).Want(200).Is("data.name", "Admins")
	s.Post(root, "identity/group", obj{"name": "ADMINS", "policies": "door"}).Want(204)
	s.Get(root, "identity/group/name/admins").Want(200).Is("data.name", "Admins").Is("data.policies", arr{"door"})
	id := s.TokenWithPolicy(`path "identity/group/name/*" { capabilities = ["update"] }
		path "identity/group/name/Admins" { capabilities = ["deny"] }`)
	s.Post(id, "identity/group/name/aDMINS", nil).Want(403)
	s.Post(id, "identity/group/name/a/b", obj{"id": s.Get(root, "identity/group/name/admins").Text("data.id")}).Want(200).Is("data.name", "a/b")
}

func TestOtherSystemsSeeThePoliciesOfTheEntity(t *testing.T) {
	s := newServer(t)
	id, entity := logIn(s)
	s.Post(root, entity, obj{"name": "bob", "policies": "door"}).Want(204)
	s.Post(root, "sys/grove/oauth2/introspect", obj{"token": id}).Want(200).Is("scope", "creator default door")
	s.Post(root, "identity/group", obj{"name": "ops", "policies": "door"}).Want(200)
	s.Delete(root, door).Advises(`the group "ops", the entity "bob"`)
}

func TestListsArePaged(t *testing.T) {
	s := newServer(t)
	s.List(root, "identity/entity/name").Want(404)
	for _, name := range strings.Fields("e b g a d f c") {
		s.Post(root, "identity/entity", obj{"name": name}).Want(200)
	}
	s.List(root, "identity/entity/name?limit=2").Is("data.keys", arr{"a", "b"})
	s.List(root, "identity/entity/name?after=b&limit=2").Is("data.keys", arr{"c", "d"})
	s.List(root, "identity/entity/name?after=e").Is("data.keys", arr{"f", "g"})
	s.List(root, "identity/entity/name?after=g").Want(404)
}

func TestBadInputIsRefused(t *testing.T) {
	s := newServer(t)
	const nobody = "00000000-0000-4000-8000-000000000000"
	e := s.Post(root, "identity/entity", nil).Text("data.id")
	for _, tc := range []struct {
		path string
		body obj
		want string
	}{
		{"entity", obj{"name": "a\nb"}, "control characters"},
		{"entity", obj{"name": strings.Repeat("n", 513)}, "512 bytes"},
		{"entity", obj{"metadata": obj{"a.b": "v"}}, `"a.b"`},
		{"entity", obj{"metadata": obj{"k": strings.Repeat("v", 513)}}, "512"},
		{"entity", obj{"policies": "ROOT"}, "cannot contain root"},
		{"entity", obj{"policies": "response-wrapping"}, "cannot assign"},
		{"entity/id/x", nil, "not found"},
		{"entity/merge", obj{"to_entity_id": e}, "missing entity ids"},
		{"entity/merge", obj{"to_entity_id": e, "from_entity_ids": e}, "should not be present"},
		{"entity/merge", obj{"to_entity_id": e, "from_entity_ids": nobody}, "merge from is invalid"},
		{"entity-alias", obj{"name": "bob", "mount_accessor": "x"}, "grove auth list"},
		{"group", obj{"member_entity_ids": "x"}, "invalid ID"},
		{"group", obj{"member_entity_ids": nobody}, "invalid entity ID"},
		{"group", obj{"member_group_ids": nobody}, "invalid member group ID"},
		{"group-alias", obj{"mount_accessor": accessor(s)}, "missing alias name"},
		{"lookup/entity", nil, "not supplied"},
		{"lookup/entity", obj{"id": e, "name": "n"}, "conflict"},
		{"lookup/group", obj{"alias_name": "n"}, "both"},
	} {
		s.Post(root, "identity/"+tc.path, tc.body).Refused(400, tc.want)
	}
	s.List(root, "identity/group/id").Want(404)
}

func TestEachOfManyAliasesShowsItsMount(t *testing.T) {
	s := newServer(t)
	const count = 20
	id := s.Post(root, "identity/entity", obj{"name": "amy"}).Want(200).Text("data.id")
	for i := range count {
		path := fmt.Sprint("m", i)
		s.Post(root, "sys/auth/"+path, obj{"type": "userpass"}).Want(204)
		at := s.Get(root, "sys/auth/"+path).Want(200).Text("data.accessor")
		s.Post(root, "identity/entity-alias", obj{"name": path, "mount_accessor": at, "canonical_id": id}).Want(200)
	}
	var read struct {
		Data struct {
			Aliases []struct {
				Name string
				Path string `json:"mount_path"`
			}
		}
	}
	raw := s.Get(root, "identity/entity/id/"+id).Want(200).Raw
	if err := json.Unmarshal([]byte(raw), &read); err != nil || len(read.Data.Aliases) != count {
		t.Fatalf("got %s and %v, want %d aliases", raw, err, count)
	}
	for _, a := range read.Data.Aliases {
		if want := "auth/" + a.Name + "/"; a.Path != want {
			t.Errorf("got the mount %q, want %q", a.Path, want)
		}
	}
}
