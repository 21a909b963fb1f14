package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestAuditKeepsTheFieldsOfAPermittedWrite(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Audit = s.Trail })
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/v1", obj{"type": "kv"}).Want(204)
	s.Post(rootID, "sys/mounts/v2", obj{"type": "kv-v2"}).Want(204)
	s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/token/roles/keys", obj{"allowed_policies": "default", "orphan": true}).Want(204)
	powerless, names, pairs := s.Token(obj{"policies": "default"}), arr{}, obj{}
	for i := range 900 { // 70 KiB after hashing
		name := fmt.Sprint("name", i)
		names, pairs[name] = append(names, name), "value"
	}
	deep := obj{"a": obj{"b": obj{"c": obj{"d": names}}}}
	for i, tc := range []struct {
		name, token, path string
		body              obj
		status            int
		whole             bool
	}{
		{"token role", rootID, "auth/token/roles/r", obj{"allowed_policies": names}, 204, true},
		{"engine", rootID, "auth/approle/role/r", obj{"token_policies": names}, 204, true},
		{"nested secret", rootID, "v2/data/a", obj{"data": deep}, 200, true},
		{"stored body", rootID, "v1/a", pairs, 204, true},
		{"cubbyhole", rootID, "cubbyhole/a", pairs, 204, true},
		{"import of keys", rootID, "sys/grove/key-import/keys", obj{"keys": arr{obj{"key": "sk_live_0123456789", "meta": pairs}}}, 200, true},
		{"unknown field", rootID, "v2/data/a", obj{"data": obj{"a": "b"}, "padding": names}, 200, false},
		{"no route", rootID, "no/route", pairs, 404, false},
		{"denied", powerless, "v1/a", pairs, 403, false},
		{"stranger", "", "v1/a", pairs, 403, false},
	} {
		s.File = t.TempDir() + "/audit.log"
		s.Enable(fmt.Sprint("f", i), s.File)
		s.Post(tc.token, tc.path, tc.body).Want(tc.status)
		request, response := s.Last()
		for _, record := range []map[string]any{request, response} {
			if whole := !strings.Contains(fmt.Sprint(record), "left out]"); whole != tc.whole {
				t.Errorf("%s: the %v record is whole: %v, want %v", tc.name, record["type"], whole, tc.whole)
			}
		}
		s.Delete(rootID, fmt.Sprint("sys/audit/f", i)).Want(204)
	}
}
