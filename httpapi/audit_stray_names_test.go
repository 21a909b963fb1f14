package httpapi_test

import (
	"os"
	"strings"
	"testing"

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
