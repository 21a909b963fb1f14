package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestTokensOfAnyFormAreLeftOutOfRecordedPaths(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	for _, id := range []string{"tulip", "sk_4eC39HqLyjWD", "LikeAnAccessor0123456789"} {
		accessor := s.Post(rootID, "auth/token/create", obj{"id": id, "policies": []string{"default"}}).Want(200).Text("auth.accessor")
		for _, path := range []string{
			"sys/grove/tokens/%s", "sys/grove/tokens/%s/usage", "sys/grove/tokens/%s/lineage", "sys/grove/tokens/%s/unknown",
			"sys/grove/own/tokens/%s", "auth/token/lookup/%s",
		} {
			for sent, recorded := range map[string]string{id: "(token)", accessor: accessor} {
				for _, caller := range []string{rootID, "unknown"} {
					s.Get(caller, fmt.Sprintf(path, sent))
					request, response := s.Last()
					if want := fmt.Sprintf(path, recorded); request["request.path"] != want || strings.Contains(fmt.Sprint(request, response), id) {
						t.Errorf("got the records %v and %v, want the path %s and no %s", request, response, want, id)
					}
				}
			}
		}
	}
}

func TestGeneratedTokensAreLeftOutOfAllPaths(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	id := s.Post(rootID, "auth/token/create", obj{"policies": []string{"default"}}).Want(200).Text("auth.client_token")
	for path, want := range map[string]string{
		"auth/token/lookup-self/" + id: "auth/token/lookup-self/(token)", "secret/" + id + "/a.txt": "secret/(token)/a.txt",
	} {
		s.Get(rootID, path)
		if request, _ := s.Last(); request["request.path"] != want {
			t.Errorf("got the path %v, want %s", request["request.path"], want)
		}
	}
}

func TestNoTokenStandsInClearWhereverItIsSent(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Put(rootID, "auth/token/roles/key", obj{"allowed_policies": "default", "orphan": true, "key_prefix": "acme_live_"}).Want(204)
	s.Post(rootID, "sys/mounts/team", obj{"type": "kv-v2"}).Want(204)
	s.Put(rootID, "sys/config/auditing/request-headers/X-Note", obj{"hmac": false}).Want(204)
	imported := "sk_live_4eC39HqLyjWD"
	s.Post(rootID, "sys/grove/key-import/key", obj{"keys": []obj{{"key": imported}, {"key": "dGhpcyBpcyBh/2tleSB3aXRo+A=="}}}).Want(200)
	plain := obj{"policies": []string{"default"}}
	ids := []string{imported, s.Token(plain), s.Batch(rootID, plain), s.Post(rootID, "auth/token/create/key", nil).Text("auth.client_token")}
	s.Token(obj{"id": "tulip"})
	s.Enable("f", s.File)
	for _, id := range ids {
		s.Post("", "sys/grove/keys/report-leak", obj{id: ""})
		s.Get(rootID, "auth/token/lookup-self?"+id)
		s.Get(rootID, "no/such/"+id+"/path")
		s.Get(rootID, "sys/grove/authorize?capability=read&path=app/"+id)
		s.Call("GET", rootID, "sys/mounts", nil, "X-Note", "Bearer "+id)
		s.Post(rootID, "team/data/a", obj{"data": obj{"list": []obj{{id: "acme"}}}}).Want(200)
		s.Get(rootID, "team/data/a").Want(200)
		s.Get(s.Token(obj{"meta": obj{id: "a", "b": id}, id: true}), "auth/token/lookup-self").Want(200)
	}
	s.Post(s.Token(obj{"meta": obj{"a": "replaces " + imported + "."}, "deny": "app/" + imported, "display_name": imported}), "auth/token/revoke-self", nil).Want(204)
	s.RecordDeaths()
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	s.Post("", "auth/userpass/login/"+imported, obj{"password": "x"}).Want(400)
	s.Get(rootID, "sys/policies/acl/"+imported).Want(404)
	s.Put(rootID, "auth/userpass/users/"+imported, obj{"password": "x"}).Want(204)
	s.Post("", "auth/userpass/login/"+imported, obj{"password": "x"}).Want(200)
	s.Post(rootID, "sys/grove/key-import/key", obj{"keys": []obj{{"key": "Ab12-Cd34_Ef56.GhIjKl"}, {"key": "9f86d081884c7d65"}}}).Want(200)
	s.Get(s.Token(obj{"display_name": "Bearer Ab12-Cd34_Ef56.GhIjKl\n"}), "auth/token/lookup-self").Want(200)
	s.Post(rootID, "sys/grove/key-import/key", obj{"keys": []obj{{"key": "Zz12-Yy34_GhIjKl", "name": "Zz12-Yy34_GhIjKl"}}}).Want(200)
	s.Get("Zz12-Yy34_GhIjKl", "auth/token/lookup-self").Want(200)
	s.Get(s.Token(obj{"display_name": "Ab12-Cd34_Ef56.GhIjKl", "policies": []string{"9f86d081884c7d65"}}), "auth/token/lookup-self").Want(200)
	s.Post(rootID, "auth/token/create", obj{"tulip": "", "dGhpcyBpcyBh/2tleSB3aXRo A": "="}).Want(200)
	trail := fmt.Sprint(s.Lines())
	for _, id := range append(ids, "4eC39HqLyjWD", "4ec39hqlyjwd", "GhIjKl", "9f86d081884c7d65", "tulip", "2tleSB3aXRo") {
		if i := strings.Index(trail, id); i >= 0 {
			t.Errorf("the audit trail has %s after %q", id, trail[max(0, i-80):i])
		}
	}
}
