package sysapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestAuditOfTunedKeys: keys tuned as non-HMAC are logged in clear, for that mount only.
func TestAuditOfTunedKeys(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Enable("f", r.File)
	r.CreateBob("ci", obj{"token_policies": "clear"})
	r.CreateBob("cd", obj{"token_policies": "clear"})
	write := func(at string) map[string]any {
		r.Post(rootID, "auth/"+at+"/users/bob", obj{"token_policies": "clear", "password_hash": enginetest.CheapHash("pw")}).Want(204)
		q, _ := r.Last()
		return q
	}
	hidden := func(v any) bool {
		text, ok := v.(string)
		return ok && strings.HasPrefix(text, "hmac-sha256:")
	}
	if q := write("ci"); !hidden(q["request.data.token_policies"]) {
		t.Errorf("before: %v", q["request.data.token_policies"])
	}
	r.Post(rootID, "sys/auth/ci/tune", obj{"audit_non_hmac_request_keys": "token_policies", "audit_non_hmac_response_keys": arr{"token_type"}}).Want(204)
	q := write("ci")
	if q["request.data.token_policies"] != "clear" || !hidden(q["request.data.password_hash"]) {
		t.Errorf("tuned: %v and %v, want one in clear", q["request.data.token_policies"], q["request.data.password_hash"])
	}
	if q := write("cd"); !hidden(q["request.data.token_policies"]) {
		t.Errorf("another mount: %v", q["request.data.token_policies"])
	}
	r.Get(rootID, "auth/ci/users/bob").Want(200)
	if _, p := r.Last(); p["response.data.token_type"] != "default" {
		t.Errorf("the answer's token_type is recorded as %v", p["response.data.token_type"])
	}
	r.Get(rootID, "auth/cd/users/bob").Want(200)
	if _, p := r.Last(); !hidden(p["response.data.token_type"]) {
		t.Errorf("another mount's token_type is recorded as %v", p["response.data.token_type"])
	}
	r.Post(rootID, "sys/auth/ci/tune", obj{"audit_non_hmac_request_keys": arr{}}).Want(204)
	if q := write("ci"); !hidden(q["request.data.token_policies"]) {
		t.Errorf("tuned back: %v", q["request.data.token_policies"])
	}
}
