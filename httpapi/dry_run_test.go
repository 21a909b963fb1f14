package httpapi_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

// writingRequests mounts every engine, and returns a request for each operation that can write.
func writingRequests(s *apitest.Server) (all []access) {
	for _, a := range accesses {
		if method, _, _ := strings.Cut(a.request, " "); method == "POST" || method == "PATCH" || method == "DELETE" {
			all = append(all, a)
		}
	}
	verbs := map[engine.Operation]string{engine.Read: "GET", engine.Write: "POST", engine.Delete: "DELETE", engine.Patch: "PATCH"}
	add := func(mount string, paths []engine.Path) {
		for _, p := range paths {
			for op := range p.Ops {
				if op != engine.List && (op != engine.Read || p.Lends || p.Computes || p.Login) {
					path := mount + strings.NewReplacer("{", "", "}", "", "...", "").Replace(p.Pattern)
					all = append(all, access{request: verbs[op] + " " + path})
				}
			}
		}
	}
	for kind, m := range registry.Methods() {
		s.Post(rootID, "sys/auth/"+kind, obj{"type": kind}).Want(204)
		add("auth/"+kind+"/", m.Paths())
	}
	withLeases, engines := registry.SecretsEngines()
	for kind, e := range withLeases {
		engines[kind] = e
	}
	for kind, e := range engines {
		s.Post(rootID, "sys/mounts/"+kind, obj{"type": kind}).Want(204)
		add(kind+"/", e.Paths())
	}
	s.Post(rootID, "sys/mounts/kv1", obj{"type": "kv"}).Want(204)
	s.Post(rootID, "sys/mounts/kv2", obj{"type": "kv-v2"}).Want(204)
	for _, r := range []string{
		"POST kv1/a", "DELETE kv1/a", "POST kv2/config", "POST kv2/data/a", "PATCH kv2/data/a", "DELETE kv2/data/a",
		"POST kv2/delete/a", "POST kv2/undelete/a", "POST kv2/destroy/a", "POST kv2/metadata/a", "PATCH kv2/metadata/a",
		"DELETE kv2/metadata/a",
	} {
		all = append(all, access{request: r})
	}
	return all
}

// previewingRoutes matches the requests whose operation declares dry_run.
func previewingRoutes() *mux.Router {
	router := mux.NewRouter().SkipClean(true)
	for _, rt := range httpapi.RouteTable(&clusterapi.API{}, &searchapi.API{}, nil, nil) {
		for op, method := range map[acl.Operation]string{acl.Update: "POST", acl.Delete: "DELETE"} {
			if rt.Ops[op].Fields["dry_run"] != 0 {
				router.Handle("/"+rt.Path, http.NotFoundHandler()).Methods(method)
			}
		}
	}
	return router
}

func storesBody(request string) bool {
	return request == "POST kv1/a" || request == "POST sys/wrapping/wrap" || strings.HasPrefix(request, "POST cubbyhole/")
}

// TestDryRunNeverWrites: each writing route previews or refuses a dry run, and proposes only its charge.
func TestDryRunNeverWrites(t *testing.T) {
	t.Parallel()
	s, names := accessServer(t)
	requests := writingRequests(s)
	previewing := previewingRoutes()
	limited := s.Token(obj{"policies": arr{"root"}, "num_uses": 1 << 20, "ttl": "1h"})
	for _, a := range requests {
		method, path, _ := strings.Cut(names.Replace(a.request), " ")
		body := obj{}
		if err := json.Unmarshal([]byte(cmp.Or(names.Replace(a.body), "{}")), &body); err != nil {
			body = obj{} // a form or an upload
		}
		send := func(caller, path string, body obj) {
			s.Store.Log = nil
			got := s.Call(method, caller, path, body, "Content-Type", "application/merge-patch+json")
			refused := got.Status == 400 && strings.Contains(got.Raw, "has no dry run")
			var found mux.RouteMatch
			previews := previewing.Match(httptest.NewRequest(method, "/"+path, nil), &found)
			if refused == previews || got.Status < 400 && got.At("data.dry_run") != true {
				t.Errorf("%s %s %v: got %d %s, want a preview: %v", method, path, body, got.Status, got.Raw, previews)
			}
			for _, c := range s.Store.Log {
				if _, charge := c.(*fsm.UseToken); !charge || caller == rootID {
					t.Errorf("%s %s %v: got the command %T", method, path, body, c)
				}
			}
		}
		separator := "?"
		if strings.Contains(path, "?") {
			separator = "&"
		}
		for _, caller := range []string{rootID, limited} {
			send(caller, path+separator+"dry_run=true", body)
			if !storesBody(a.request) && !strings.HasPrefix(path, "sys/storage/raft/snapshot") || method == "DELETE" {
				send(caller, path, apitest.Merged(obj{"dry_run": true}, body))
			}
		}
	}
}

func TestSpellingsOfDryRun(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	const role = "auth/token/roles/r"
	for _, query := range []string{"dry_run", "dry-run=1", "DRY_RUN=true", "%64ryRun=t", "dry_run=false&dry_run=true"} {
		s.Post(rootID, role+"?"+query, obj{"dry_run": false}).Refused(400, "has no dry run")
	}
	s.Post(rootID, role, obj{"DryRun": "true"}).Refused(400, "has no dry run")
	s.Post(rootID, role, obj{"dry_run": "All"}).Refused(400, "true or false")
	s.Call("POST", rootID, role, "dry_run=true", "Content-Type", "application/x-www-form-urlencoded").Refused(400, "has no dry run")
	s.Get(rootID, role+"?dry_run=true").Want(404)

	s.Post(rootID, role+"?dry_run=false", obj{"dry_run": false}).Want(204)
	s.Call("DELETE", rootID, role, "dry_run=true").Refused(400, "has no dry run")
	s.Call("DELETE", rootID, role, obj{"dry_run": false}).Want(204)
}

func TestHiddenDryRunNeverWrites(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/kv2", obj{"type": "kv-v2"}).Want(204)
	const role, repeated = "auth/token/roles/r", `{"dry_run":true,"a":{"b":[1]},"dry_run":false}`
	index := s.Store.Index
	for _, method := range []string{"POST", "DELETE"} {
		s.Call(method, rootID, role, repeated).Refused(400, "has no dry run")
	}
	s.Call("POST", rootID, "auth/token/revoke-self", repeated).Is("data.dry_run", true)
	long := `{"a":"` + strings.Repeat("a", 70_000) + `","dry_run":true}`
	for _, path := range []string{role, "kv2/metadata/a"} {
		s.Call("DELETE", rootID, path, long).Refused(400, "may have at most")
	}
	s.Post(rootID, "kv2/data/a", obj{"data": obj{}, "options": obj{"dry_run": true}}).Refused(400, "has no dry run")
	if s.Store.Index != index {
		t.Errorf("got %d log entries, want none", s.Store.Index-index)
	}
	s.Call("POST", rootID, "cubbyhole/a", repeated).Want(204)
	s.Get(rootID, "cubbyhole/a").Is("data.dry_run", false)
}

func TestDryRunKeepsAWrappedResponse(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	wrapping := s.Call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Text("wrap_info.token")
	s.Get(wrapping, "cubbyhole/response?dry_run").Refused(400, "has no dry run")
	s.Post(wrapping, "sys/wrapping/unwrap", nil).Is("data.a", "b")
}

func TestDryRunInASecretIsData(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/kv1", obj{"type": "kv"}).Want(204)
	data := obj{"dry_run": true, "dry-run": "often"}
	for _, path := range []string{"kv1/a", "cubbyhole/a"} {
		s.Post(rootID, path+"?dry_run=false", data).Want(204)
		s.Get(rootID, path).Is("data", data)
	}
	wrapping := s.Call("POST", rootID, "sys/wrapping/wrap", data, apitest.WrapHeader, "60").Text("wrap_info.token")
	s.Post(wrapping, "sys/wrapping/unwrap", nil).Is("data", data)
}
