package httpapi_test

import (
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestSecretInThePlaceOfAFieldNameIsHashed(t *testing.T) {
	const key, form = "MHcCAQEEIBq7Zt0xKvTnWm3RfYp9LdUc2HsJgXo5NaVe8iQwEr1k", "application/x-www-form-urlencoded"
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	for _, body := range []string{
		"-----BEGIN EXAMPLE KEY-----\n" + key + "==\n-----END EXAMPLE KEY-----", key, "hunter2",
		"password: hunter2\nsalt: a=b", `{"nested":{"` + key + `":1},"misspelled":"x"}`,
	} {
		for _, path := range []string{"auth/token/create", "no/route", "auth/none/login"} {
			s.Call("POST", apitest.RootID, path, body, "Content-Type", form)
		}
	}
	s.Get(apitest.RootID, "auth/token/lookup-self?hunter2")
	s.Call("POST", apitest.RootID, "cubbyhole/a", key, "Content-Type", form).Want(204)
	s.Get(apitest.RootID, "cubbyhole/a").Want(200)
	trail, _ := os.ReadFile(s.File)
	for text, want := range map[string]bool{key: false, "hunter2": false, `"misspelled"`: true} {
		if got := strings.Contains(string(trail), text); got != want {
			t.Errorf("the trail has %s: %v, want %v", text, got, want)
		}
	}
}

func TestStoredSecretInThePlaceOfAFieldNameIsHashed(t *testing.T) {
	const root, form = apitest.RootID, "application/x-www-form-urlencoded"
	s := apitest.NewAuditedServer(t)
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Audit = s.Trail })
	s.RaiseClusterVersion()
	s.Post(root, "sys/mounts/v1", apitest.Obj{"type": "kv"}).Want(204)
	s.Post(root, "sys/mounts/v2", apitest.Obj{"type": "kv-v2"}).Want(204)
	s.Post(root, "sys/mounts/tuned", apitest.Obj{"type": "kv", "config": apitest.Obj{"audit_non_hmac_response_keys": []string{"x"}}}).Want(204)
	s.Enable("f", s.File)
	for _, body := range []string{"hunter2", "hunter2==\n", "postgres://u:hunter2@h/d?ssl=1&usual=1"} {
		for _, path := range []string{"v1/a", "tuned/a", "cubbyhole/a"} {
			s.Call("POST", root, path, body, "Content-Type", form).Want(204)
			s.Post(root, "v2/data/a", apitest.Obj{"data": s.Get(root, path).Want(200).At("data")}).Want(200)
			s.Unwrap(root, s.Wrapped("GET", root, path, nil).Text("wrap_info.token")).Want(200)
		}
		s.Get(root, "v2/data/a").Want(200)
		s.Get(root, "v2/subkeys/a").Want(200)
	}
	trail, _ := os.ReadFile(s.File)
	for text, want := range map[string]bool{"hunter2": false, `"usual"`: true, `"deletion_time"`: true} {
		if got := strings.Contains(string(trail), text); got != want {
			t.Errorf("the trail has %s: %v, want %v", text, got, want)
		}
	}
}
