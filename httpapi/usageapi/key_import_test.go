package usageapi_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	importPath = "sys/grove/key-import/keys"
	oldKey     = "sk_live_4eC39HqLyjWDarjtT1zdp7dc"
)

func withKeyRole(s *apitest.Server, more ...obj) *apitest.Server {
	s.OpenShop()
	s.Put(root, "auth/token/roles/keys", apitest.Merged(obj{"allowed_policies": "shop", "orphan": true, "track_usage": "on"}, more...)).Want(204)
	return s
}

func byHash(key string, more ...obj) obj {
	digest := sha256.Sum256([]byte(key))
	return apitest.Merged(obj{"sha256": hex.EncodeToString(digest[:])}, more...)
}

// wantImport sends keys and checks the start of each result: its status and its error.
func wantImport(s *apitest.Server, options obj, keys []obj, want ...string) {
	s.Helper()
	results := s.Post(root, importPath, apitest.Merged(obj{"keys": keys}, options)).Want(200).At("data.results").([]any)
	for i, r := range results {
		if got := fmt.Sprint(r.(obj)["status"], ": ", r.(obj)["error"]); len(results) != len(want) || !strings.HasPrefix(got, want[i]) {
			s.Fatalf("key %d: got %q among %v, want %q", i, got, results, want)
		}
	}
}

func TestImportedKeysOfEveryShapeWorkEverywhere(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t))
	for i, key := range []string{
		oldKey, "550e8400-e29b-41d4-a716-446655440000", "SG.ngeVfQFYQlKU0ufo8x5d1A.TwL2iGABf9DHoTf", "dGhpcyBpcyBh/2tleSB3aXRo+A==",
		"eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2lnbmF0dXJl", "s.legacy0123456789abcdefgh", strings.Repeat("0123456789abcdef", 4),
	} {
		wantImport(s, nil, []obj{[]obj{byHash(key), {"key": key}}[i%2]}, "new")
		wantImport(s, nil, []obj{[]obj{{"key": key}, byHash(key)}[i%2]}, "existing")
		s.Get(key, "auth/token/lookup-self").Want(200).Is("data.id", key).Is("data.path", "auth/token/create/keys").Is("data.orphan", true)
		s.ThroughGateway(key, "GET", "/orders/7").Want(200)
		s.Call("GET", "", apitest.ReadOrder, nil, "Authorization", "Bearer "+key).Want(200)
		s.Post(root, "sys/grove/oauth2/introspect", obj{"token": key}).Is("active", true)
		s.Put(key, "cubbyhole/a", obj{"v": "1"}).Want(204)
		s.Get(key, "cubbyhole/a").Is("data.v", "1")
		usageOf(s, key).Is("data.allowed", 6)
		s.Post(root, "auth/token/revoke", obj{"token": key}).Want(204)
		s.ThroughGateway(key, "GET", "/orders/7").Want(401)
	}
}

func TestImportedKeysAreAsLargeAsOtherTokens(t *testing.T) {
	s, text := withKeyRole(apitest.NewServer(t)), strings.Repeat("x", 60_000)
	wantImport(s, nil, []obj{
		byHash(oldKey, obj{"name": text[:4096], "meta": obj{"a": text}}), byHash("second", obj{"name": text}),
	}, "new", "invalid: the name has more than 4096 bytes")
	s.Get(oldKey, "auth/token/lookup-self").Want(200).Is("data.meta.a", text)
}

func TestTheHashIsNoKeyAndIsNotStored(t *testing.T) {
	audited := apitest.NewAuditedServer(t)
	s, digest := withKeyRole(audited.Server), sha256.Sum256([]byte(oldKey))
	audited.Enable("file", audited.File)
	wantImport(s, nil, []obj{{"sha256": base64.StdEncoding.EncodeToString(digest[:])}}, "new")
	wantImport(s, nil, []obj{byHash(oldKey), {"key": oldKey}}, "existing", "invalid: the request has this key twice")
	forms := []string{string(digest[:]), hex.EncodeToString(digest[:]), base64.StdEncoding.EncodeToString(digest[:])}
	for _, form := range forms {
		s.Get(form, "auth/token/lookup-self").Want(403)
	}
	s.WantNotInLog(append(forms, oldKey, string(digest[:16]))...)
	trail, err := os.ReadFile(audited.File)
	for _, secret := range append(forms, oldKey) {
		if err != nil || !strings.Contains(string(trail), importPath) || strings.Contains(string(trail), secret) {
			t.Errorf("the audit trail lacks the import or has %q (%v)", secret, err)
		}
	}
}

func TestRepeatedImportsChangeNothingAndReviveNothing(t *testing.T) {
	s, keys := withKeyRole(apitest.NewServer(t)), []obj{byHash(oldKey), byHash("second")}
	entries := len(s.Store.Log)
	wantImport(s, obj{"dry_run": true}, keys, "new", "new")
	wantImport(s, nil, keys[:1], "new")
	wantImport(s, nil, keys[:1], "existing")
	if got := len(s.Store.Log) - entries; got != 1 {
		t.Errorf("a dry run and two imports wrote %d entries, want 1", got)
	}
	s.Post(oldKey, "auth/token/revoke-self", nil).Want(204)
	wantImport(s, nil, keys, "ended", "new")
	s.Get(oldKey, "auth/token/lookup-self").Want(403)
	wantImport(s, obj{"revive": true}, keys, "new", "existing")
	s.Get(oldKey, "auth/token/lookup-self").Want(200)
}

func TestALaggingNodeAcceptsAndRevokesAnImportedKey(t *testing.T) {
	for _, path := range []string{"auth/token/revoke", "auth/token/revoke-orphan", "sys/grove/oauth2/revoke", "auth/token/revoke-self"} {
		s, caller := withKeyRole(apitest.NewServer(t)), root
		s.Store.Lagging = true
		wantImport(s, nil, []obj{byHash(oldKey)}, "new")
		if strings.HasSuffix(path, "self") {
			caller = oldKey
		}
		if a := s.Post(caller, path, obj{"token": oldKey}); a.Status >= 300 {
			t.Errorf("%s: status %d", path, a.Status)
		}
		s.Get(oldKey, "auth/token/lookup-self").Want(403)
	}
}

func TestRowsGiveNameMetadataOwnerAndExpiry(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t), obj{"allowed_entity_aliases": "customer-*"})
	acme := s.Post(root, "identity/entity", obj{"name": "customer-acme"}).Want(200).Text("data.id")
	s.Post(root, "identity/entity-alias", obj{"name": "customer-1", "canonical_id": acme, "mount_accessor": s.Get(root, "sys/auth").At("data").(obj)["token/"].(obj)["accessor"]}).Want(200)
	s.Post(root, "identity/entity", obj{"name": "customer-admin"}).Want(200)
	s.Token(obj{"id": "a-custom-token-id"})
	end := s.Clock.Add(48 * time.Hour).Format(time.RFC3339)
	wantImport(s, nil, []obj{
		byHash(oldKey, obj{"name": "shop 1", "owner": "Customer-Acme", "expires": end, "meta": obj{"plan": "gold"}}),
		byHash("a", obj{"expires": "1600-01-01T00:00:00Z"}), byHash("b", obj{"expires": "2999-01-01T00:00:00Z"}),
		byHash("c", obj{"owner": "customer-admin"}), byHash("d", obj{"owner": "nobody"}), byHash("e", obj{"expiry": end}), byHash(""),
		{"sha256": "5f4dcc3b5aa765d61d8327deb882cf99"}, byHash("f", obj{"key": oldKey}), {"name": "x"},
		{"key": "short"}, {"key": "sk_live_****dp7dc"}, {"key": "hvs.0123456789abcdef"}, {"key": "a-custom-token-id"},
	}, "new", "expired", "invalid: the key expires after",
		"invalid: the owner has no alias", "invalid: the owner is not", "invalid: want an object", "invalid: the hash is that of an empty",
		"invalid: the hash has 32 characters", "invalid: the hash is not the SHA-256 of the key", "invalid: there is neither",
		"invalid: the key has 5 characters", "invalid: the key looks like", "invalid: the prefixes", "invalid: a token that was not imported")
	s.Post(oldKey, "auth/token/renew-self", obj{"increment": "100h"}).Want(200)
	s.Get(oldKey, "auth/token/lookup-self").Is("data.display_name", "token-shop-1").Is("data.entity_id", acme).Is("data.meta.plan", "gold").Is("data.expire_time", end)
}

func TestImportRefusesUnsafeRequests(t *testing.T) {
	s, body := apitest.NewServer(t), obj{"keys": []obj{byHash(oldKey)}}
	s.Post(root, importPath, body).Refused(400, "cluster version 6")
	withKeyRole(s)
	s.Post(s.TokenWithPolicy(apitest.EverythingButSudo), importPath, body).Want(403)
	s.Post(root, importPath, obj{"keys": make([]obj, fsm.MaxImportedKeys+1)}).Refused(400, "at most 1000")
	s.Post(root, importPath, obj{"keys": []obj{}, "revvie": true}).Refused(400, "unknown field")
	for want, role := range map[string]obj{
		"orphan=true":         {"allowed_policies": "shop"},
		"no allowed_policies": {"orphan": true},
		"policy root":         {"orphan": true, "allowed_policies": "root"},
		"batch tokens":        {"orphan": true, "allowed_policies": "shop", "token_type": "default-batch"},
	} {
		s.Delete(root, "auth/token/roles/keys").Want(204)
		s.Put(root, "auth/token/roles/keys", role).Want(204)
		s.Post(root, importPath, body).Refused(400, want)
	}
}

func TestAFullMemoryBudgetEndsTheImportBetweenKeys(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t))
	var keys []obj
	for i := range 500 {
		keys = append(keys, byHash(fmt.Sprint(i), obj{"meta": obj{"text": fmt.Sprintf("%2000d", i)}}))
	}
	s.Token(obj{"meta": obj{"text": strings.Repeat("x", 60_000)}})
	s.Apply(&fsm.DeriveMemoryBudget{Bytes: 1 << 20})
	results := s.Post(root, importPath, obj{"keys": keys}).Want(200).At("data.results").([]any)
	imported := s.Store.Leader.ImportedKeys().Len()
	if imported == 0 || imported == len(keys) || results[imported-1].(obj)["status"] != "new" || results[imported].(obj)["status"] != "deferred" {
		t.Fatalf("%d keys of 2 kB were imported into 1 MiB, or the others are not deferred", imported)
	}
	s.Post(root, importPath, obj{"keys": keys}).Refused(503, "memory")
}

func TestEachImportedKeyGetsTheBudgetOfItsRole(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t), obj{"token_budget_requests": 1})
	wantImport(s, nil, []obj{byHash("first"), byHash("second")}, "new", "new")
	for _, key := range []string{"first", "second"} {
		s.ThroughGateway(key, "GET", "/orders/7").Want(200)
		s.ThroughGateway(key, "GET", "/orders/7").Want(429)
		usageOf(s, key).Is("data.allowed", 1).Is("data.refused", 1)
	}
}

func TestImportIntoARoleWithAKeyPrefix(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t), obj{"track_usage": "auto", "key_prefix": "acme_live_", "key_max_ttl": "8760h"})
	lookAlike := "acme_live_" + strings.Repeat("a1B2c3", 6) + "xy" // its checksum is wrong
	wantImport(s, nil, []obj{byHash(lookAlike)}, "new")
	accessor := s.Get(lookAlike, "auth/token/lookup-self").Want(200).Is("data.ttl", 8760*3600).Text("data.accessor")
	s.ThroughGateway(lookAlike, "GET", "/orders/7").Want(200)

	rotated := s.Post(root, "sys/grove/keys/rotate", obj{"accessor": accessor, "overlap": "1h"}).Want(200).Text("auth.client_token")
	s.ThroughGateway(lookAlike, "GET", "/orders/7").Want(200)
	s.Clock = s.Clock.Add(2 * time.Hour)
	wantImport(s, obj{"revive": true}, []obj{byHash(lookAlike)}, "existing")
	s.ThroughGateway(lookAlike, "GET", "/orders/7").Want(401)
	s.ThroughGateway(rotated, "GET", "/orders/7").Want(200)
	usageOf(s, rotated).Is("data.allowed", 4)
	wantImport(s, nil, []obj{{"key": rotated}}, "invalid: a token that was not imported")
}

func TestALeaseCountQuotaEndsTheImport(t *testing.T) {
	s, keys := withKeyRole(apitest.NewServer(t)), []obj{byHash("a"), byHash("b"), byHash("c")}
	s.Post(root, "sys/quotas/lease-count/all", obj{"max_leases": 2}).Want(204)
	wantImport(s, nil, keys, "new", "new", "deferred")
	s.Post(root, importPath, obj{"keys": keys}).Refused(429, "lease count quota exceeded")
}

func TestImportRevivesNoKeyThatGroveHasIssued(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t), obj{"key_prefix": "acme_live_"})
	issued := s.Post(root, "auth/token/create/keys", nil).Want(200)
	replaced := issued.Text("auth.client_token")
	leaked := s.Post(root, "sys/grove/keys/rotate", obj{"accessor": issued.Text("auth.accessor"), "overlap": 0}).Want(200).Text("auth.client_token")
	s.Post("", "sys/grove/keys/report-leak", obj{"token": leaked}).Want(204)
	for _, key := range []string{replaced, leaked} {
		wantImport(s, obj{"revive": true}, []obj{{"key": key}}, "invalid: the key has the checksum")
		s.Get(key, "auth/token/lookup-self").Want(403)
	}
}

func TestASaltedHashIsNoKey(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t))
	for _, start := range []string{"$2b$12$", "$argon2id$v=19$", "$6$", "pbkdf2_sha256$600000$", "scrypt:32768:8:1$"} {
		wantImport(s, nil, []obj{{"key": start + "c2FsdHNhbHQ$0123456789abcdef"}}, "invalid: the key looks like a salted hash")
	}
}

func TestAnImportedHashTakesThePlaceOfNoToken(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t), obj{"key_prefix": "acme_live_"})
	issue := func() string { return s.Post(root, "auth/token/create/keys", nil).Want(200).Text("auth.client_token") }
	living, revoked, custom := issue(), issue(), s.Token(obj{"id": "a-custom-token-id"})
	s.Post(root, "auth/token/revoke", obj{"token": revoked}).Want(204)
	accessors := map[string]string{}
	for _, id := range []string{living, custom} {
		accessors[id] = s.Get(id, "auth/token/lookup-self").Text("data.accessor")
	}
	wantImport(s, nil, []obj{byHash(living), byHash(revoked), byHash(custom)}, "new", "new", "new")
	s.Get(revoked, "auth/token/lookup-self").Want(403)
	for id, accessor := range accessors {
		s.Get(id, "auth/token/lookup-self").Is("data.accessor", accessor)
		s.Post(root, "auth/token/revoke", obj{"token": id}).Want(204)
		s.Post(root, "auth/token/lookup-accessor", obj{"accessor": accessor}).Refused(400, "invalid accessor")
	}
}

const mayImport = `path "sys/grove/key-import/*" { capabilities = ["update", "sudo"] }` + "\n"

func importer(s *apitest.Server, creation string, more ...obj) string {
	return s.TokenWithPolicy(mayImport+`path "auth/token/create/keys" {`+"\n"+creation+"\n}", more...)
}

func TestAnImportNeedsTheRightToCreateItsKeys(t *testing.T) {
	s, body := withKeyRole(apitest.NewServer(t)), obj{"keys": []obj{byHash(oldKey)}, "dry_run": true}
	for _, enforce := range []bool{true, false} {
		s.Apply(&fsm.PutSwitch{Switch: fsm.SwitchAPIKeys, Enforce: enforce})
		s.Post(s.TokenWithPolicy(mayImport), importPath, body).Want(map[bool]int{true: 403, false: 200}[enforce])
		s.Post(importer(s, `capabilities = ["deny"]`), importPath, body).Refused(403, "auth/token/create/keys")
		s.Post(importer(s, `capabilities = ["update"]`), importPath, body).Want(200)
	}
	s.Put(root, "auth/token/roles/keys", obj{"allowed_policies": ""}).Want(204)
	body["policies"] = "admin"
	s.Post(s.TokenWithPolicy(mayImport), importPath, body).Refused(400, "subset of parent")
	s.Post(importer(s, `capabilities = ["update", "sudo"]`), importPath, body).Want(200)
}

func TestRulesForParametersApplyToEachImportedKey(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t))
	caller := importer(s, `capabilities = ["update"]
required_parameters = ["meta"]
allowed_parameters = { meta = [], ttl = ["1h"] }`)
	meta := obj{"meta": obj{"customer": "acme"}}
	keys := []obj{byHash("a", meta), byHash("b"), byHash("c", meta, obj{"name": "x"}), byHash("d", meta, obj{"expires": s.Clock.Add(48 * time.Hour).Format(time.RFC3339)})}
	s.Post(caller, importPath, obj{"keys": keys, "ttl": "2h"}).Want(403)
	for i, r := range s.Post(caller, importPath, obj{"keys": keys, "ttl": "1h"}).Want(200).At("data.results").([]any) {
		if got := r.(obj)["status"]; (got == "new") != (i == 0) {
			t.Errorf("key %d: got the status %v", i, got)
		}
	}
}

func TestEachImportedKeyCostsAUnitOfTheCallersBudget(t *testing.T) {
	s, body := withKeyRole(apitest.NewServer(t)), obj{"keys": []obj{byHash("a"), byHash("b"), byHash("c")}}
	caller := importer(s, `capabilities = ["update"]`, obj{"budget_requests": 2})
	s.Post(caller, importPath, body).Want(200)
	s.Post(caller, importPath, body).Want(429)
	wantImport(s, nil, body["keys"].([]obj), "existing", "existing", "new")
}

func TestARoundedNumberIsNoKey(t *testing.T) {
	s := withKeyRole(apitest.NewServer(t))
	for _, key := range []string{"1.23456789012346E+19", "12345678901234600000"} {
		wantImport(s, nil, []obj{{"key": key}}, "invalid: the key looks like a number")
	}
}

func TestImportsAndRotationsCountInTheRateLimitOfCreations(t *testing.T) {
	s, body := withKeyRole(apitest.NewServer(t)), obj{"keys": []obj{byHash("a"), byHash("b"), byHash("c")}}
	caller := s.TokenWithPolicy(mayImport + `
path "auth/token/create/keys" { capabilities = ["update"] }
path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }`)
	s.Post(root, "sys/quotas/rate-limit/creations", obj{"path": "auth/token/", "rate": 2, "interval": "1h"}).Want(204)
	results := s.Post(caller, importPath, body).Want(200).At("data.results").([]any)
	if got := results[2].(obj)["status"]; got != "deferred" {
		t.Errorf("the third key is %v, want deferred", got)
	}
	s.Post(caller, importPath, body).Refused(429, "each new key counts")
	s.Post(caller, "sys/grove/keys/rotate", obj{"accessor": results[0].(obj)["accessor"]}).Refused(429, "rate limit quota")
}
