package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func newServerWithEngines(t *testing.T, kinds ...string) *apitest.Server {
	t.Parallel()
	s := newServerWithMounts(t)
	for _, kind := range kinds {
		s.Post(rootID, "sys/mounts/"+kind, obj{"type": kind}).Want(204)
	}
	return s
}

func TestNearMissOfARestrictionIsRefused(t *testing.T) {
	s := newServerWithEngines(t, "pki", "ssh", "database", "transit")
	for _, method := range []string{"approle", "jwt", "kubernetes", "cert", "ldap"} {
		s.Post(rootID, "sys/auth/"+method, obj{"type": method}).Want(204)
	}
	for _, c := range []struct {
		path  string
		body  obj
		meant string
	}{
		{"auth/approle/role/r", obj{"secret_id_bound_cidr": "10.0.0.0/8"}, "secret_id_bound_cidrs"},
		{"auth/approle/role/r?token_bound_cidr=10.0.0.0/8", nil, "would have no effect"},
		{"auth/userpass/users/u", obj{"password": "pw", "Token_Bound_CIDRs": "10.0.0.0/8"}, "token_bound_cidrs"},
		{"auth/jwt/role/r", obj{"bound_claim": obj{"a": "b"}}, "bound_claims"},
		{"auth/kubernetes/role/r", obj{"bound_audiences": "a"}, "audience"},
		{"auth/cert/certs/c", obj{"allowed_common_name": "a"}, "allowed_common_names"},
		{"auth/ldap/config", obj{"max-ttl": "1h"}, "token_max_ttl"},
		{"auth/token/roles/r", obj{"allowed_policy": "a"}, "allowed_policies"},
		{"auth/token/create", obj{"use-limit": 1}, "num_uses"},
		{"auth/token/create", obj{"policy": "default"}, "policies"},
		{"auth/token/create-orphan", obj{"token_bound_cidrs": "10.0.0.0/8"}, "bound_cidrs"},
		{"auth/token/create", obj{"role": "ci"}, "auth/token/create/ROLE"},
		{"auth/token/create-orphan", obj{"role_name": "ci"}, "auth/token/create/ROLE"},
		{"auth/approle/role/r", obj{"secret_id_uses": 1}, "secret_id_num_uses"},
		{"auth/approle/role/r", obj{"token_use_limit": 1}, "token_num_uses"},
		{"sys/mounts/old/tune", obj{"config": obj{"max_lease_ttl": "1h"}}, "max_lease_ttl outside of config"},
		{"secret/config", obj{"cas": true}, "cas_required"},
		{"pki/roles/r", obj{"client-flag": false}, "client_flag"},
		{"pki/roles/r", obj{"allow_ip_san": false}, "allow_ip_sans"},
		{"ssh/roles/r", obj{"maxttl": "1h"}, "max_ttl"},
		{"database/roles/r", obj{"ttl": "1h"}, "default_ttl"},
		{"sys/mounts/a", obj{"type": "kv", "config": obj{"max-lease-ttl": "1h"}}, "max_lease_ttl"},
		{"sys/mounts/a", obj{"type": "kv", "max_lease_ttl": "1h"}, "max_lease_ttl inside config"},
		{"sys/auth/userpass/tune", obj{"user_lockout_config": obj{"lockout_treshold": 3}}, "lockout_threshold"},
		{"secret/data/a", obj{"data": obj{}, "options": obj{"CAS": 0}}, "use cas"},
		{"transit/encrypt/k", obj{"batch_input": arr{obj{"plaintext": "", "contex": "YQ=="}}}, "use context"},
	} {
		s.Post(rootID, c.path, c.body).Refused(400, c.meant)
	}
	s.Get(rootID, "auth/approle/role/r").Want(404)
	s.Post(rootID, "auth/approle/role/r", obj{"color": "red"}).Want(200).Warns("Endpoint ignored these unrecognized parameters: [color]")
	s.Post(rootID, "old/a", obj{"token_bound_cidr": "data"}).Want(204)
	// Terraform sends the fields of login roles to a token role too.
	s.Post(rootID, "auth/token/roles/r", obj{"token_ttl": 60, "token_max_ttl": 60, "token_policies": arr{"a"}}).Want(200)
	s.Post(rootID, "transit/keys/k", nil).Want(200)
	s.Post(rootID, "transit/keys/k/config", obj{"min_encryption_versoin": 0}).Want(200) // Terraform's own typo
}

func TestCASBesideDataIsApplied(t *testing.T) {
	s := newServerWithEngines(t)
	version := 2
	for range version {
		s.Post(rootID, "secret/data/a", obj{"data": obj{"a": "b"}, "cas": 0}).Want(200)
	}
	for _, method := range []string{"POST", "PATCH"} {
		write := func(more obj) *apitest.Response {
			body := apitest.Merged(obj{"data": obj{"a": "c"}}, more)
			return s.Call(method, rootID, "secret/data/a", body, "Content-Type", "application/merge-patch+json")
		}
		write(obj{"cas": 1}).Refused(400, "did not match the current version: Grove also applies a cas beside data")
		write(obj{"cas": "1"}).Refused(400, "did not match")
		write(obj{"cas": -1}).Refused(400, "did not match")
		write(obj{"cas": "one"}).Refused(400, "cas")
		write(obj{"cas": 1, "options": obj{"cas": version}}).Refused(400, "differ")
		write(obj{"cas": 0, "options": obj{"cas": 1}}).Refused(400, "did not match")
		write(obj{"cas": version}).Want(200).Warns().Is("data.version", version+1)
		version++
	}
}

func TestQueryThatDoesNotParseIsRefused(t *testing.T) {
	s := newServerWithEngines(t)
	for range 2 {
		s.Post(rootID, "secret/data/a", obj{"data": obj{"a": "b"}}).Want(200)
	}
	for _, query := range []string{"version=1" + strings.Repeat("&a", 10_000), "version=1;a=b", "version=%1"} {
		for _, path := range []string{"secret/data/a", "sys/health", "sys/grove/authorize"} {
			s.Get(rootID, path+"?"+query).Refused(400, "the query is not URL-encoded")
		}
		s.Delete(rootID, "secret/data/a?"+query).Want(400)
	}
	s.Get(rootID, "secret/data/a").Want(200).Is("data.metadata.version", 2)
}

func TestPolicyJudgesEachElementOfAText(t *testing.T) {
	s := newServerWithEngines(t, "ssh")
	role := obj{"key_type": "ca", "allow_user_certificates": true}
	for _, name := range []string{
		"allowed_users", "default_user", "allowed_domains", "allowed_extensions", "allowed_critical_options", "of_a_plugin",
	} {
		allowing := s.TokenWithPolicy(stanzas(fmt.Sprintf(
			`ssh/roles/r create,update allowed_parameters = { %s = ["dev-*"], "*" = [] }`, name)))
		for text, allowed := range map[string]bool{"dev-a": true, "dev-a, dev-b": true, "dev-a,root": false, "root": false} {
			a := s.Post(allowing, "ssh/roles/r", apitest.Merged(role, obj{name: text}))
			if (a.Status != 403) != allowed {
				t.Errorf("%s=%s: got %d, want allowed: %v", name, text, a.Status, allowed)
			}
		}
	}
	denying := s.TokenWithPolicy(stanzas(`ssh/roles/r create,update denied_parameters = { cidr_list = ["0.0.0.0/0"] }`))
	s.Post(denying, "ssh/roles/r", obj{"key_type": "otp", "default_user": "a", "cidr_list": "10.0.0.0/8,1.0.0.0/0"}).Want(403)

	// Neither a description nor a secret is a list.
	writer := s.TokenWithPolicy(stanzas(
		`old/a create allowed_parameters = { note = ["dev-*"] }`,
		`sys/mounts/old/tune update allowed_parameters = { description = ["dev-*"] }`))
	s.Post(writer, "old/a", obj{"note": "dev-a, and more"}).Want(204)
	s.Post(writer, "sys/mounts/old/tune", obj{"description": "dev-a, and more"}).Want(204)
}

func TestUselessContextIsRefused(t *testing.T) {
	s := newServerWithEngines(t, "transit")
	s.Post(rootID, "transit/keys/new", obj{"exportable": true, "allow_plaintext_backup": true}).Want(200)
	s.Post(rootID, "transit/restore/migrated", obj{"backup": s.Get(rootID, "transit/backup/new").Text("data.backup")}).Want(204)
	body := obj{"plaintext": "YQ==", "context": "YQ=="}
	s.Post(rootID, "transit/encrypt/new", body).Refused(400, "derived=true")
	for rule, want := range map[string]int{
		``: 200,
		`allowed_parameters = { context = [], plaintext = [], batch_input = [] }`: 200,
		`allowed_parameters = { context = ["YQ=="], "*" = [] }`:                   400,
		`denied_parameters = { context = ["Yg=="] }`:                              400,
	} {
		id := s.TokenWithPolicy(stanzas("transit/encrypt/* update " + rule))
		s.Post(id, "transit/encrypt/migrated", body).Want(want)
		s.Post(id, "transit/encrypt/migrated", obj{"batch_input": arr{body}}).Want(want)
		s.Post(id, "transit/encrypt/migrated", obj{"plaintext": "YQ=="}).Want(200)
	}
}

func TestSignatureNeedsAnInput(t *testing.T) {
	s := newServerWithEngines(t, "transit")
	s.Post(rootID, "transit/keys/k", obj{"type": "ed25519"}).Want(200)
	signature := s.Post(rootID, "transit/sign/k", obj{"input": ""}).Want(200).Text("data.signature")
	mac := s.Post(rootID, "transit/hmac/k", obj{"input": ""}).Want(200).Text("data.hmac")
	for _, c := range []struct {
		path string
		body obj
	}{{"sign", obj{}}, {"hmac", obj{}}, {"verify", obj{"signature": signature}}, {"verify", obj{"hmac": mac}}} {
		for _, instead := range []obj{{"plaintext": "YQ=="}, {"input": nil}} {
			path, item := "transit/"+c.path+"/k", apitest.Merged(c.body, instead)
			s.Post(rootID, path, item).Refused(400, "missing input")
			if got := s.Post(rootID, path, obj{"batch_input": arr{item}}).Raw; !strings.Contains(got, "missing input") {
				t.Errorf("%s with the item %v: got %s, want a refused item", path, item, got)
			}
		}
	}
}

func TestMergingEntitiesNeedsSudo(t *testing.T) {
	s := newServerWithEngines(t)
	entity := func() string { return s.Post(rootID, "identity/entity", nil).Want(200).Text("data.id") }
	body := obj{"from_entity_ids": entity(), "to_entity_id": entity()}
	s.Post(s.TokenWithPolicy(stanzas("identity/* update")), "identity/entity/merge", body).Want(403)
	s.Post(s.TokenWithPolicy(stanzas("identity/* update,sudo")), "identity/entity/merge", body).Want(204)
}
