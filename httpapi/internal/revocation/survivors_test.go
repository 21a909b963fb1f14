package revocation_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

type obj = apitest.Obj

const root = apitest.RootID

// newServer returns a login that has made a child, an orphan, a detached token and a secret ID. The replacer
// fills its values into a request.
func newServer(t *testing.T) (*apitest.Server, *strings.Replacer) {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(root, "sys/policies/acl/staff", obj{"policy": `path "auth/*" { capabilities = ["update"] }`})
	s.Post(root, "auth/token/roles/service", obj{"orphan": true, "allowed_policies": "default"})
	s.Post(root, "sys/auth/approle", obj{"type": "approle"})
	s.Post(root, "auth/approle/role/job", obj{})
	s.Post(root, "sys/auth/staff", obj{"type": "userpass"})
	s.Post(root, "auth/staff/users/amy", obj{"password": "pw", "token_policies": "staff"})
	login := s.Post("", "auth/staff/login/amy", obj{"password": "pw"}).Want(200)
	amy := login.Text("auth.client_token")
	child := s.Post(amy, "auth/token/create", obj{}).Want(200).Text("auth.client_token")
	for _, path := range []string{"token/create-orphan", "token/create/service", "approle/role/job/secret-id"} {
		s.Post(child, "auth/"+path, obj{}).Want(200)
		s.Post(root, "auth/"+path, obj{}).Want(200) // a bystander
	}
	return s, strings.NewReplacer("TOKEN", amy, "ACCESSOR", login.Text("auth.accessor"), "ENTITY", login.Text("auth.entity_id"))
}

func TestRequestsSayWhatTheyLeaveAlive(t *testing.T) {
	const ofTree, ofOwner = "keep working: 2 tokens, 1 secret ID.", "keep working: 1 token, 1 secret ID."
	const byPath = `{"filter": "path matches \"^auth/staff/\""}`
	for _, c := range []struct {
		request, body, describe string
		status                  int
		want                    string
	}{
		{"DELETE sys/auth/staff", "", "", 204, ofTree + " To end those too, start with `grove incident show -method=auth/staff`"},
		{"DELETE sys/auth/approle", "", "", 204, "orphan batch tokens and JWTs"},
		{"DELETE sys/auth/missing", "", "", 204, ""},
		{"POST sys/remount", `{"from": "auth/staff", "to": "auth/people"}`, "", 200, ofTree},
		{"POST sys/leases/revoke-prefix/auth/staff", "", "", 204, ofTree},
		{"POST sys/leases/revoke-force/auth/staff", "", "", 204, ofTree},
		{"POST sys/leases/revoke-prefix/auth/staff", `{"dry_run": true}`, "", 200, ofTree},
		{"POST sys/leases/revoke-prefix/auth/approle", "", "", 204, ""},
		{"POST sys/grove/tokens/revoke", byPath, "", 200, ofTree},
		{"POST sys/grove/locks/a", byPath, "", 200, ofTree},
		{"POST auth/token/revoke", `{"token": "TOKEN"}`, "", 204, ""},
		{"POST auth/token/revoke", `{"token": "TOKEN"}`, "survivors", 204, ofTree},
		{"POST auth/token/revoke-accessor", `{"accessor": "ACCESSOR"}`, "survivors", 204, ofTree},
		{"POST auth/token/revoke-orphan", `{"token": "TOKEN"}`, "survivors", 204, "keep working: 3 tokens"},
		{"POST identity/entity/id/ENTITY", `{"disabled": true}`, "", 204, ofOwner},
		{"DELETE identity/entity/id/ENTITY", "", "", 204, ofOwner},
		{"POST sys/grove/entities/ENTITY/offboard", `{"dry_run": true}`, "", 200, ofOwner},
		{"POST sys/grove/entities/ENTITY/offboard", "", "", 200, ofOwner},
	} {
		t.Run(c.request, func(t *testing.T) {
			t.Parallel()
			s, values := newServer(t)
			method, path, _ := strings.Cut(values.Replace(c.request), " ")
			r := s.Call(method, root, path, values.Replace(c.body), wire.DescribeHeader, c.describe).Want(c.status)
			got := strings.Join(r.Header.Values(wire.WarningHeader), " ") + string(r.Raw)
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
