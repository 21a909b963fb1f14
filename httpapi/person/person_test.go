package person_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/person"
)

type obj = apitest.Obj

const root = apitest.RootID

func newServer(t *testing.T) (*apitest.Server, person.API) {
	s := apitest.NewLockServer(t)
	s.Configure(func(c *httpapi.Config) { c.Engines.Methods["github"] = registry.Methods()["github"] })
	s.Post(root, "sys/auth/github", obj{"type": "github"}).Want(204)
	s.Post(root, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	s.Post(root, "identity/group", obj{"name": "team", "policies": "team"}).Want(200)
	s.Post(root, "identity/group", obj{"name": "directory", "type": "external"}).Want(200)
	s.Post(root, "identity/mfa/method/totp", obj{"method_name": "app", "issuer": "Example"}).Want(200)
	return s, func(method, path string, body map[string]any, out any) error {
		if method == "LIST" {
			path, body = path+"?"+person.Query(body).Encode(), nil
		}
		switch got := s.Call(method, root, path, body); {
		case got.Status >= 400:
			return person.WithStatus(got.Status, fmt.Errorf("%s: %s", path, got.Raw))
		case got.Status == 204:
			return nil
		default:
			return json.Unmarshal([]byte(got.Raw), &struct{ Data any }{out})
		}
	}
}

// TestRepeatCompletesAnInterruptedRun fails each request in turn, before and after its effect.
func TestRepeatCompletesAnInterruptedRun(t *testing.T) {
	t.Parallel()
	s, api := newServer(t)
	errLost := errors.New("the connection was lost")
	for n, interrupted := 0, true; interrupted; n++ {
		r := person.Request{
			Name: fmt.Sprint("Zoë Adams ", n), Account: fmt.Sprint("Zoe", n), Password: "pw", Groups: []string{"team"}, Passcodes: "app",
		}
		calls := 0
		first, err := person.Add(func(method, path string, body map[string]any, out any) error {
			if calls++; calls <= n/2 {
				return api(method, path, body, out)
			} else if n%2 == 1 {
				api(method, path, body, nil)
			}
			return errLost
		}, r)
		interrupted = errors.Is(err, errLost)
		second, err := person.Add(api, r)
		if err != nil || first.URL != "" && second.URL != "" {
			t.Fatalf("run %d: got %+v, then %+v and %v, want one secret and no error", n, first, second, err)
		}
		if url := first.URL + second.URL; !strings.Contains(url, "/Example:Zo%C3%AB%20Adams") && (url != "" || second.Notes == nil) {
			t.Errorf("run %d: got the URL %q, want the name of the person in it, or a note", n, url)
		}
		s.Get(root, fmt.Sprint("auth/userpass/users/zoe", n)).Want(200)
		if got := len(s.Get(root, "identity/group/name/team").At("data.member_entity_ids").([]any)); got != n+1 {
			t.Fatalf("run %d: got %d members, want %d", n, got, n+1)
		}
		if !interrupted {
			s.Post("", fmt.Sprint("auth/userpass/login/zoe", n), obj{"password": "pw"}).Is("auth.entity_id", second.EntityID)
		}
		if got := len(s.List(root, "identity/entity/name").At("data.keys").([]any)); got != n+1 {
			t.Fatalf("run %d: got %d entities, want %d", n, got, n+1)
		}
	}
}

func TestRefusalsChangeNothing(t *testing.T) {
	t.Parallel()
	s, api := newServer(t)
	s.Post(root, "identity/entity", obj{"name": "admin", "policies": "admin"}).Want(200)
	for _, name := range []string{"left", "gone", "here"} {
		added, err := person.Add(api, person.Request{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		s.Post("", "auth/userpass/login/"+name, obj{"password": added.Password}).Want(200)
	}
	s.Post(root, "identity/entity/name/left", obj{"disabled": true}).Want(204)
	s.Delete(root, "auth/userpass/users/gone").Want(204)
	for _, name := range []string{"sam", "kim"} {
		s.Post(root, "auth/userpass/users/"+name, obj{"password": "pw"}).Want(204)
	}
	s.Post("", "auth/userpass/login/sam", obj{"password": "pw"}).Want(200)
	for want, r := range map[string]person.Request{
		"is empty":             {Name: " "},
		"no login method":      {Name: "amy", Method: "ldap"},
		"no person has":        {Name: "amy", Method: "token"},
		"stores no passwords":  {Name: "amy", Method: "github", Password: "pw"},
		"name of an account":   {Name: "amy", Account: "here/password"},
		"more than 72 bytes":   {Name: "amy", Password: strings.Repeat("a", 73)},
		"no group is named":    {Name: "amy", Groups: []string{"team", "teem"}},
		"group is empty":       {Name: "amy", Groups: []string{""}},
		"is external":          {Name: "amy", Groups: []string{"directory"}},
		"no MFA method":        {Name: "amy", Passcodes: "phone"},
		"does not have the":    {Name: "Admin"},
		"belongs to the":       {Name: "amy", Account: "Here"},
		"rename that entity":   {Name: "Sam Newhire", Account: "sam"},
		"its holder would get": {Name: "Kim Newhire", Account: "kim"},
		"would get the group":  {Name: "here", Groups: []string{"team"}},
		"is disabled":          {Name: "left"},
		"has logged in before": {Name: "gone"},
	} {
		before := s.Store.Index
		_, err := person.Add(api, r)
		if _, refused := errors.AsType[person.Refusal](err); !refused || !strings.Contains(err.Error(), want) || s.Store.Index != before {
			t.Errorf("%+v: got %v and %d writes, want the refusal %q and none", r, err, s.Store.Index-before, want)
		}
	}
}

func TestAMemberWhoJoinsBetweenReadAndWriteStays(t *testing.T) {
	t.Parallel()
	s, api := newServer(t)
	add := func(api person.API, name string) {
		if _, err := person.Add(api, person.Request{Name: name, Method: "github", Groups: []string{"team"}}); err != nil {
			t.Fatal(err)
		}
	}
	add(func(method, path string, body map[string]any, out any) error {
		if strings.HasPrefix(path, "identity/group/id/") {
			add(api, "bob")
		}
		return api(method, path, body, out)
	}, "amy")
	g := s.Get(root, "identity/group/name/team")
	if got := g.At("data.member_entity_ids").([]any); len(got) != 2 {
		t.Errorf("got the members %v, want two", got)
	}
}

func TestNotesCompareTheKeyWithTheEnforcements(t *testing.T) {
	t.Parallel()
	s, api := newServer(t)
	s.Post(root, "identity/mfa/login-enforcement/team", obj{
		"mfa_method_ids":     s.List(root, "identity/mfa/method/totp").At("data.keys"),
		"identity_group_ids": s.Get(root, "identity/group/name/team").Text("data.id"),
	}).Want(204)
	for want, r := range map[string]person.Request{
		"no enforcement requires": {Name: "amy", Passcodes: "app"},
		"must still enroll":       {Name: "bob", Groups: []string{"team"}},
		"[]":                      {Name: "cy", Groups: []string{"team"}, Passcodes: "app"},
	} {
		r.Method = "github"
		if got, err := person.Add(api, r); err != nil || !strings.Contains(fmt.Sprint(got.Notes), want) {
			t.Errorf("%+v: got %q and %v, want %q", r, got.Notes, err, want)
		}
	}
}
