package helpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/helpapi"
	"github.com/tokengrove/grove/test/openapitest"
)

const openAPIPath = "sys/internal/specs/openapi"

func TestHelpDescribesAPath(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/auth/a/b", obj{"type": "approle"}).Want(204)
	for _, tt := range []struct{ path, want, without, below string }{
		{path: "auth/token/create", want: "explicit_max_ttl (duration)", below: "auth/token/create/{role_name}"},
		{path: "auth/token/roles/web", want: "or `create` if nothing exists", without: "LIST"},
		{path: "auth/token/roles/{role_name}", want: "DELETE auth/token/roles/{role_name}"},
		{path: "auth/token/roles/", want: "LIST auth/token/roles", below: "auth/token/roles/{role_name}"},
		{path: "sys/auth/x/y/tune", want: "POST sys/auth/{path}/tune", without: "Enables a login method"},
		{path: "sys/health", want: "No token is needed"},
		{path: "auth/a/b", want: "AppRole login method", below: "auth/a/b/login"},
		{path: "auth/a/b/role/web", want: "secret_id_ttl", below: "auth/a/b/role/{role_name}/secret-id"},
		{path: "", want: "POST sys/init", below: "sys/health"},
	} {
		a := s.Get(rootID, tt.path+"?help=1").Want(200)
		below, _ := a.At("see_also").([]any)
		if text := a.Text("help"); !strings.Contains(text, tt.want) || tt.without != "" && strings.Contains(text, tt.without) {
			t.Errorf("%s: want a help with %q and without %q, got:\n%s", tt.path, tt.want, tt.without, text)
		}
		if tt.below != "" && !slices.Contains(below, any(tt.below)) {
			t.Errorf("%s: see_also is %v, want %s among them", tt.path, below, tt.below)
		}
		if a.At("openapi.paths") == nil {
			t.Errorf("%s: the response has no OpenAPI document", tt.path)
		}
	}
	for _, path := range []string{"sys/nothing", "auth/token/creat", "auth/a/b/nothing", "auth/a/c", "sys/health/%2e%2e/x"} {
		s.Get(rootID, path+"?help=1").Want(404)
	}
	s.Get(rootID, strings.Repeat("a", 1025)+"?help=1").Refused(400, "up to 1024")
}

func TestHelpReplacesTheOperation(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	id := s.Token(obj{"policies": arr{"default"}, "num_uses": 1})
	for _, method := range []string{"POST", "PUT", "DELETE", "LIST"} {
		s.Call(method, id, "auth/token/revoke-self?help=true", nil).Want(200).Text("help")
	}
	s.Call("HELP", id, "auth/token/revoke-self", nil).Want(200).Text("help")
	if rq, _ := s.Last(); rq["request.path"] != helpapi.Path+"auth/token/revoke-self" || rq["request.operation"] != "read" {
		t.Errorf("the audit record is %v, want a read of the help", rq)
	}
	s.WantUses(id, 1)
	for _, query := range []string{"help=", "help", "selfhelp=1"} {
		s.Get(rootID, "auth/token/lookup-self?"+query).Want(200).Is("data.id", rootID)
	}
}

func TestHelpNeedsATokenAndHidesMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/auth/people", obj{"type": "userpass"}).Want(204)
	for _, id := range []string{"", "hvs.unknown", s.Token(obj{"policies": arr{"default"}, "ttl": "1h"}) + "x"} {
		s.Get(id, "sys/health?help=1").Refused(403, "permission denied")
	}
	weak := s.Token(obj{"policies": arr{"default"}})
	s.Get(weak, "sys/audit?help=1").Want(200)
	hidden, absent := s.Get(weak, "auth/people/users?help=1").Want(404), s.Get(weak, "auth/others/users?help=1").Want(404)
	if string(hidden.Raw) != string(absent.Raw) {
		t.Errorf("a hidden mount answers %s, and a missing one %s", hidden.Raw, absent.Raw)
	}
	s.Get(s.TokenWithPolicy(`path "auth/people/users/amy" { capabilities = ["read"] }`), "auth/people/users?help=1").Want(200)
}

// TestHelpNeverAnswersAnAuthorizationCheck: a gateway would take the 200 for a permission.
func TestHelpNeverAnswersAnAuthorizationCheck(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/grove/gateways/shop", obj{"preset": "nginx"}).Want(204)
	weak := s.Token(obj{"policies": arr{"default"}})
	for _, path := range []string{"sys/grove/authorize/shop?", "sys/grove/authorize?path=app/shop&capability=read&", "/sys/grove/authorize/shop?"} {
		for method, query := range map[string]string{"GET": "help=1", "HELP": ""} {
			if a := s.Call(method, weak, path+query, nil, "X-Original-Method", "GET", "X-Original-URI", "/"); a.Status < 300 {
				t.Errorf("%s %s: got status %d, want no success", method, path+query, a.Status)
			}
		}
	}
	s.Get(weak, helpapi.Path+"sys/grove/authorize/shop").Want(200)
}

func TestRequestsWithoutHelpAllocateNothingForIt(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/v1/sys/grove/tokens?limit=1", nil)
	if n := testing.AllocsPerRun(10, func() { helpapi.Requested(r) }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}

// documentedPaths validates the OpenAPI document that a token gets, and returns its paths.
func documentedPaths(s *apitest.Server, id, query string) []string {
	s.Helper()
	spec, err := openapitest.Load([]byte(s.Get(id, openAPIPath+query).Want(200).Raw))
	if err != nil {
		s.Fatal(err)
	}
	return spec.Paths.InMatchingOrder()
}

func TestOpenAPIHasTheMountsThatTheCallerMaySee(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/auth/hidden", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "sys/auth/public", obj{"type": "userpass", "config": obj{"listing_visibility": "unauth"}}).Want(204)
	s.Post(rootID, "sys/mounts/a-b", obj{"type": "webhook"}).Want(204)
	s.Post(rootID, "sys/mounts/a/b", obj{"type": "webhook"}).Want(204)
	s.Post(rootID, "sys/mounts/%7B%22x%22%7D", obj{"type": "webhook"}).Want(204)
	for _, tt := range []struct {
		name, id, query string
		want, without   []string
	}{
		{"root", rootID, "", []string{"/auth/hidden/users/", "/a-b/config", "/a/b/config", "/%7B%22x%22%7D/config"}, nil},
		{"default", s.Token(obj{"policies": arr{"default"}}), "", []string{"/sys/audit", "/auth/public/users/"}, []string{"/auth/hidden/login/{username}"}},
		{"no token", "", "", []string{"/sys/health", "/auth/public/login/{username}"}, []string{"/sys/audit", "/auth/public/users/", "/auth/hidden/login/{username}"}},
		{"generic", rootID, "?generic_mount_paths=true", []string{"/auth/{hidden_mount_path}/users/"}, []string{"/auth/{public_mount_path}/users/"}},
	} {
		paths := documentedPaths(s, tt.id, tt.query)
		for _, path := range slices.Concat(tt.want, tt.without) {
			if got, want := slices.Contains(paths, path), slices.Contains(tt.want, path); got != want {
				t.Errorf("%s: the document has %s: %v, want %v", tt.name, path, got, want)
			}
		}
	}
	s.Get("hvs.unknown", openAPIPath).Refused(403, "permission denied")
}

func TestOpenAPIDescribesABoundedNumberOfMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	for i := range 101 {
		s.Post(rootID, fmt.Sprintf("sys/mounts/hook%03d", i), obj{"type": "webhook"}).Want(204)
	}
	a := s.Get(rootID, openAPIPath).Want(200)
	if a.At("paths./hook099/config") == nil || a.At("paths./hook100/config") != nil || !strings.Contains(a.Text("info.description"), "first 100 mounts") {
		t.Errorf("want the first 100 mounts and a note, got the description %q", a.Text("info.description"))
	}
}
