package httpapi_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestAuditRecordErrors: auditRecordErrors detects invalid records.
func TestAuditRecordErrors(t *testing.T) {
	t.Parallel()
	good := func() map[string]any {
		return map[string]any{
			"time": "t", "type": "death", "auth.token_type": "service", "auth.accessor": "a", "auth.display_name": "d", "auth.policies": arr{"p"}, "auth.token_issue_time": "t",
			"request.id": "1", "request.operation": "revoke", "request.path": "p", "request.namespace.id": "root", "request.data.reason": "revoked", "request.data.deep.er": 7.0,
		}
	}
	if found := apitest.AuditRecordErrors(good()); len(found) != 0 {
		t.Errorf("found %q in a good record", found)
	}
	for name, v := range map[string]any{
		"auth.path": "x", "request.remote_port": "4711", "auth.policies": arr{1.0}, "auth.metadata.n": 1.0, "request.id": nil, "auth.policy_results.granting_policies": arr{obj{"rules": "x"}},
	} {
		bad := good()
		if bad[name] = v; v == nil {
			delete(bad, name)
		}
		if len(apitest.AuditRecordErrors(bad)) == 0 {
			t.Errorf("%s = %v is not found", name, v)
		}
	}
}

// TestAuditFields sends requests of every kind and checks each record for unknown, mistyped and
// missing fields, and for secrets.
func TestAuditFields(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Put(rootID, "sys/config/auditing/request-headers/X-Vault-Token", obj{"hmac": true}).Want(204)
	r.Enable("f", r.File)
	secrets := []string{"wonderland", "hidden-amy", "queen"}
	keep := func(a *apitest.Response, paths ...string) string {
		t.Helper()
		for _, p := range paths {
			secrets = append(secrets, a.Text(p))
		}
		return secrets[len(secrets)-1]
	}
	child := keep(r.Post(rootID, "auth/token/create", obj{"policies": "default", "num_uses": 9, "meta": obj{"a": "b"}, "display_name": "ci"}).Want(200), "auth.accessor", "auth.client_token")
	accessor := secrets[len(secrets)-2]
	r.Get(child, "auth/token/lookup-self").Want(200)
	r.Post(child, "auth/token/renew-self", obj{"increment": "10m"}).Want(200)
	r.Post(rootID, "auth/token/lookup-accessor", obj{"accessor": accessor}).Want(200)
	r.List(rootID, "auth/token/accessors").Want(200)
	r.Post(rootID, "auth/token/roles/ci", obj{"orphan": true}).Want(204)
	r.List(rootID, "auth/token/roles").Want(200)
	r.Get(rootID, "auth/token/roles/ci").Want(200)
	keep(r.Post(rootID, "auth/token/create/ci", obj{}).Want(200), "auth.accessor", "auth.client_token")
	r.Delete(rootID, "auth/token/roles/ci").Want(204)
	r.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "x" { capabilities = ["read"] }`}).Want(204)
	for _, path := range []string{"sys/policies/acl/p", "sys/internal/ui/resultant-acl", "sys/auth", "sys/auth/token/tune", "sys/ha-status"} {
		r.Get(rootID, path).Want(200)
	}
	r.Post(rootID, "sys/capabilities-self", obj{"path": "x"}).Want(200)
	r.List(rootID, "sys/leases/lookup/").Want(200)
	// Logins, denials and errors.
	r.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	r.Post(rootID, "auth/userpass/users/alice", obj{"password": "wonderland"}).Want(204)
	keep(r.Post("", "auth/userpass/login/alice", obj{"password": "wonderland"}).Want(200), "auth.accessor", "auth.client_token")
	r.Post("", "auth/userpass/login/alice", obj{"password": "queen"}).Want(400)
	// the audit log must not quote the value
	r.Post("", "auth/userpass/login/alice", obj{"password": arr{"queen"}}).Refused(400, "queen")
	r.Post(rootID, "auth/token/revoke", obj{"token": arr{child}}).Refused(400, child)
	for id, path := range map[string]string{child: "sys/mounts", "": "sys/mounts", "hvs.unknown": "sys/mounts"} {
		r.Get(id, path).Want(403)
	}
	r.Get(rootID, "no/such/path").Want(404)
	r.Post(rootID, "auth/token/create", obj{"ttl": "soon"}).Want(400)
	// Batch tokens, wrapped responses, leases, cubbyholes.
	batch := keep(r.Post(rootID, "auth/token/create", obj{"type": "batch", "ttl": "10m", "policies": "default"}).Want(200), "auth.client_token")
	r.Get(batch, "auth/token/lookup-self").Want(200)
	wrapping := keep(r.Wrapped("POST", rootID, "auth/token/create", obj{}), "wrap_info.accessor", "wrap_info.wrapped_accessor", "wrap_info.token")
	keep(r.Unwrap(rootID, wrapping).Want(200), "auth.accessor", "auth.client_token")
	r.Unwrap(rootID, wrapping).Want(400)
	r.Post(rootID, "sys/mounts/bank", obj{"type": "bank"}).Want(204)
	lease := r.Get(rootID, "bank/creds/amy").Want(200).Text("lease_id")
	r.Put(rootID, "sys/leases/renew", obj{"lease_id": lease}).Want(200)
	r.Put(rootID, "sys/leases/revoke", obj{"lease_id": lease}).Want(204)
	r.Post(rootID, "cubbyhole/x", obj{"a": "wonderland"}).Want(204)
	r.Get(rootID, "cubbyhole/x").Want(200)
	// Deaths.
	r.Post(rootID, "auth/token/revoke-accessor", obj{"accessor": accessor}).Want(204)
	r.Put(rootID, "sys/leases/revoke-prefix/auth/userpass", nil).Want(204)
	r.RecordDeaths()

	kinds := map[any]int{}
	for i, l := range r.Lines() {
		kinds[l["type"]]++
		for _, what := range apitest.AuditRecordErrors(l) {
			t.Errorf("record %d, a %v of %v: %s", i, l["type"], l["request.path"], what)
		}
	}
	if kinds["request"] < 40 || kinds["response"] < 40 || kinds["death"] < 3 {
		t.Errorf("only %v records", kinds)
	}
	b, err := os.ReadFile(r.File)
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range append(secrets, "hvs.", "hvb.") {
		if quoted, _ := json.Marshal(secret); secret != "" && strings.Contains(string(b), strings.Trim(string(quoted), `"`)) {
			t.Errorf("%q is in the log", secret)
		}
	}
}
