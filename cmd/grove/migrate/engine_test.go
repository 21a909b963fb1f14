package migrate_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func (p *pair) writeNew(path string, body obj) *apitest.Response {
	p.Helper()
	r := p.Post(root, path, body)
	if r.Status >= 300 {
		p.Fatalf("POST %s in Grove: status %d: %s", path, r.Status, r.Raw)
	}
	return r
}

func (p *pair) copyKeepingExisting() *migrate.Report {
	p.Helper()
	return p.run(func(c *migrate.Config) { c.KeepExisting = true })
}

func TestTransitKeys(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/transit", obj{"type": "transit"})
	p.writeOld("transit/config/keys", obj{"disable_upsert": true})
	for name, keyType := range map[string]string{"data": "aes256-gcm96", "sign": "ed25519", "mac": "hmac"} {
		key := obj{"type": keyType, "exportable": true, "allow_plaintext_backup": true}
		if keyType == "hmac" {
			key["key_size"] = 32
		}
		p.writeOld("transit/keys/"+name, key)
	}
	p.writeOld("transit/keys/locked", obj{"exportable": true})
	const plain = "c2VjcmV0"
	rotateAndEncrypt := func(s *apitest.Server) obj {
		s.Post(root, "transit/keys/data/rotate", nil).Want(200)
		return obj{"ciphertext": s.Post(root, "transit/encrypt/data", obj{"plaintext": plain}).Want(200).At("data.ciphertext")}
	}
	wantReadable := func(ciphertext obj) {
		t.Helper()
		p.Post(root, "transit/decrypt/data", ciphertext).Want(200).Is("data.plaintext", plain)
	}
	first := rotateAndEncrypt(p.old)

	// Vault records a backup in the key, so a comparison must not ask for one.
	p.edits["transit/backup/data"] = func(obj) { t.Error("a plan has read a backup") }
	wantMention(t, p.plan().Manual, "transit/keys/locked", "allow_plaintext_backup")
	clear(p.edits)
	p.wantDifferences(p.copyKeepingExisting())
	p.wantEqual("transit/config/keys", "data")
	p.Get(root, "transit/keys/locked").Want(404)
	wantReadable(first)

	second := rotateAndEncrypt(p.old)
	p.writeOld("transit/keys/data/config", obj{"min_encryption_version": 2, "deletion_allowed": true})
	p.wantDifferences(p.verify(), "outdated transit/keys/data")
	p.copyExactly()
	wantReadable(second)
	p.wantEqual("transit/keys/data", "data.keys", "data.min_encryption_version", "data.deletion_allowed")

	p.writeOld("transit/keys/sign/config", obj{"auto_rotate_period": "24h"})
	p.writeOld("transit/keys/sign/rotate", nil)
	own := rotateAndEncrypt(p.Server)
	p.wantDifferences(p.copy(), "kept transit/keys/data", "changed-field transit/keys/sign")
	p.Get(root, "transit/keys/sign").Is("data.auto_rotate_period", 0).Is("data.latest_version", 2)

	rotateAndEncrypt(p.old) // now the servers have different keys under one version, and the old server has a later one
	rotateAndEncrypt(p.old)
	wantMention(t, p.copy().Failures, "transit/keys/data", "both servers have rotated")
	wantReadable(own)
}

func TestKeepExistingAddsKeyVersions(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/transit", obj{"type": "transit"})
	p.writeOld("transit/keys/k", obj{"exportable": true, "allow_plaintext_backup": true})
	encrypt := func() obj {
		return obj{"ciphertext": p.writeOld("transit/encrypt/k", obj{"plaintext": "YQ=="}).At("data.ciphertext")}
	}
	first := encrypt()
	p.writeOld("transit/keys/k/rotate", nil)
	p.copyExactly()
	p.writeOld("transit/keys/k/rotate", nil)
	p.writeOld("transit/keys/k/config", obj{"min_decryption_version": 2, "min_encryption_version": 3, "deletion_allowed": true})
	p.writeOld("transit/keys/k/trim", obj{"min_available_version": 2})
	third := encrypt()

	verify := func(c *migrate.Config) { c.KeepExisting, c.Verify = true, true }
	p.wantDifferences(p.run(verify), "outdated transit/keys/k", "kept transit/keys/k")
	// No run repeats a trim, so Grove's additional version is a difference too.
	p.wantDifferences(p.copyKeepingExisting(), "kept transit/keys/k", "changed-field transit/keys/k", "warning transit/keys/k")
	for _, ciphertext := range []obj{first, third} {
		p.Post(root, "transit/decrypt/k", ciphertext).Want(200)
	}
	p.Get(root, "transit/keys/k").Is("data.deletion_allowed", false).Is("data.min_encryption_version", 0)
}

func TestUncopiedKeyKeepsItsName(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/transit", obj{"type": "transit"})
	p.writeOld("transit/keys/locked", obj{})
	wantMention(t, p.copyExactly().Manual, "transit/config/keys", "disable_upsert")
	p.Post(root, "transit/encrypt/locked", obj{"plaintext": ""}).Want(400)

	p.writeNew("transit/keys/locked", obj{})
	p.wantDifferences(p.copyKeepingExisting(), "other-key transit/keys/locked", "kept transit/config/keys")
}

func TestPKIAuthority(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/pki", obj{"type": "pki"})
	ca := p.writeOld("pki/root/generate/exported", obj{"common_name": "Root", "key_type": "ec", "issuer_name": "first", "key_name": "signer"})
	p.writeOld("pki/issuer/first", obj{"issuer_name": "first", "leaf_not_after_behavior": "truncate"})
	p.writeOld("pki/config/crl", obj{"expiry": "24h"})
	role := obj{"allowed_domains": "example.com", "allow_subdomains": true, "key_type": "ec", "key_usage": []string{}, "ttl": "1h"}
	p.writeOld("pki/roles/web", role)
	p.writeOld("pki/roles/strict", role)
	serial := p.writeOld("pki/issue/web", obj{"common_name": "a.example.com"}).At("data.serial_number")
	p.writeOld("pki/revoke", obj{"serial_number": serial})

	p.set("pki/roles/strict", "required_attestation", "tpm")
	p.set("pki/config/acme", "enabled", true)
	p.wantDifferences(p.plan(), "restriction pki/roles/strict", "not-copied pki/config/acme")
	p.wantDifferences(p.copy(), "restriction pki/roles/strict", "not-copied pki/config/acme")
	p.Get(root, "pki/roles/strict").Want(404)
	clear(p.edits)
	wantMention(t, p.copyExactly().Manual, "pki/key/", "(signer)", "keys/import")
	p.wantEqual("pki/roles/web", "data")
	p.wantEqual("pki/config/crl", "data")
	p.wantEqual("pki/issuer/first", "data.certificate", "data.leaf_not_after_behavior")
	if status := p.Get(root, fmt.Sprint("pki/cert/", serial)).Want(200); status.At("data.revocation_time_rfc3339") == "" {
		t.Errorf("the certificate is not revoked in Grove: %s", status.Raw)
	}

	p.writeNew("pki/keys/import", obj{"pem_bundle": ca.At("data.private_key")})
	if notes := fmt.Sprint(p.copyExactly().Manual); strings.Contains(notes, "pki/") {
		t.Errorf("the report names a key that Grove has: %s", notes)
	}
	p.Post(root, "pki/issue/web", obj{"common_name": "b.example.com"}).Want(200)

	// Grove has the key, and must not answer for a certificate that the old server can still revoke.
	serial = p.writeOld("pki/issue/web", obj{"common_name": "c.example.com"}).At("data.serial_number")
	p.wantDifferences(p.copy(), "live-certificates pki/certs/")
	p.writeOld("pki/revoke", obj{"serial_number": serial})
	p.copyExactly()
	p.writeOld("pki/roles/unstored", obj{"no_store": true})
	last := p.copy()
	p.wantDifferences(last, "live-certificates pki/certs/")
	if got := fmt.Sprint(last); !strings.Contains(got, "roles with no_store") {
		t.Errorf("got %s, want advice for no_store", got)
	}
}

func TestLeasedCertificatesAreADifference(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/pki", obj{"type": "pki"})
	p.writeOld("pki/root/generate/internal", obj{"common_name": "Root", "key_type": "ec"})
	p.writeOld("pki/roles/web", obj{"key_type": "ec", "ttl": "1h", "generate_lease": true})
	p.copyExactly()
	p.writeOld("pki/issue/web", obj{"common_name": "localhost"})
	p.wantDifferences(p.copy(), "live-certificates pki/certs/")
}

func TestPKIIssuersByID(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/pki", obj{"type": "pki"})
	first := p.writeOld("pki/root/generate/internal", obj{"common_name": "First", "key_type": "ec"}).Text("data.issuer_id")
	ca := p.writeOld("pki/root/generate/exported", obj{"common_name": "Second", "key_type": "ec"})
	second := ca.Text("data.issuer_id")
	// Two Groves derive the same ID from a certificate, and Vault does not.
	issuer := p.old.Get(root, "pki/issuer/"+second).At("data").(map[string]any)
	p.set("pki/issuers", "keys", []string{first, "old-id"})
	p.edits["pki/issuer/old-id"] = func(data obj) { maps.Copy(data, issuer); data["issuer_id"] = "old-id" }
	p.writeOld("pki/roles/web", obj{"key_type": "ec", "ttl": "1h", "issuer_ref": "old-id"})
	p.copyExactly()
	p.Get(root, "pki/roles/web").Is("data.issuer_ref", second)

	p.writeNew("pki/keys/import", obj{"pem_bundle": ca.At("data.private_key")})
	p.wantDifferences(p.copyKeepingExisting(), "changed-field pki/config/issuers")
	p.writeNew("pki/config/issuers", obj{"default": first})
	p.copyExactly()
}

func TestSSHIssuersByID(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/ssh", obj{"type": "ssh"})
	p.writeOld("ssh/roles/web", obj{"key_type": "ca", "allow_user_certificates": true, "issuer_ref": "old-id"})
	oldKey := func(key string) {
		p.edits["ssh/issuers"] = func(data obj) {
			data["keys"], data["key_info"] = []string{"old-id"}, obj{"old-id": obj{"public_key": key, "is_default": true}}
		}
	}
	oldKey("ssh-ed25519 AAAA")
	p.wantDifferences(p.copy(), "changed-field ssh/roles/web")
	p.writeNew("ssh/issuers/import/own", obj{"key_type": "ed25519"})
	p.writeNew("ssh/issuers/import/copy", obj{"key_type": "ed25519"})
	imported := p.Get(root, "ssh/issuer/copy").Want(200)
	oldKey(imported.Text("data.public_key"))
	p.writeNew("ssh/config/issuers", obj{"default": "own"})
	p.wantDifferences(p.copy(), "kept ssh/config/issuers")
	p.Get(root, "ssh/roles/web").Is("data.issuer_ref", imported.Text("data.issuer_id"))
}

func TestChangesOfEngineRolesAreWithheld(t *testing.T) {
	p := newOwnTextPair(t)
	p.writeOld("sys/mounts/pki", obj{"type": "pki"})
	p.writeOld("sys/mounts/ssh", obj{"type": "ssh"})
	p.writeOld("pki/roles/web", obj{"max_ttl": "2h"})
	p.writeOld("ssh/roles/wider", obj{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "a"})
	p.writeOld("ssh/roles/tighter", obj{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "a,b"})
	p.writeOld("ssh/roles/jump", obj{"key_type": "otp", "default_user": "a", "cidr_list": "10.0.0.0/8"})
	accept := func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} }
	p.run(accept)
	p.writeOld("pki/roles/web", obj{"max_ttl": "1h", "allow_any_name": true, "allowed_uri_sans": "*", "allow_localhost": false})
	p.writeOld("ssh/roles/wider", obj{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "a,root"})
	p.writeOld("ssh/roles/tighter", obj{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "b"})
	p.writeOld("ssh/config/zeroaddress", obj{"roles": "jump"})
	differences := fmt.Sprint(p.copy().Differences)
	for _, path := range []string{"pki/roles/web", "ssh/roles/wider", "ssh/config/zeroaddress"} {
		if !strings.Contains(differences, path) {
			t.Errorf("got the differences %s, want one for %s", differences, path)
		}
	}
	role := p.Get(root, "pki/roles/web").Is("data.allow_any_name", false).Is("data.allow_localhost", false).Is("data.max_ttl", 3600)
	if uris := fmt.Sprint(role.At("data.allowed_uri_sans")); uris != "[]" {
		t.Errorf("got the allowed_uri_sans %s, want none", uris)
	}
	p.Get(root, "ssh/roles/wider").Is("data.allowed_users", "a")
	p.Get(root, "ssh/roles/tighter").Is("data.allowed_users", "b")

	p.run(accept)
	p.Get(root, "ssh/roles/wider").Is("data.allowed_users", "a,root")
}

func TestEngineObjectsOnlyTightenWhileGrantsAreWithheld(t *testing.T) {
	p := newOwnTextPair(t)
	for _, kind := range []string{"pki", "ssh", "transit"} {
		p.writeOld("sys/mounts/"+kind, obj{"type": kind})
	}
	p.writeOld("pki/root/generate/internal", obj{"common_name": "Root", "key_type": "ec", "issuer_name": "ca"})
	p.writeOld("transit/keys/k", obj{"exportable": true, "allow_plaintext_backup": true})
	p.writeOld("transit/keys/k/rotate", nil)
	ca, otp := obj{"key_type": "ca", "allow_user_certificates": true}, obj{"key_type": "otp", "default_user": "a"}
	cases := []struct {
		path, field         string
		fixed               obj
		before, after, want any
	}{
		{"ssh/roles/replaced", "allowed_users", ca, "a,b", "b,root", "b"},
		{"ssh/roles/star", "allowed_users", ca, "*", "a", "a"},
		{"ssh/roles/to-star", "allowed_users", ca, "a,*", "*", "a,*"},
		{"ssh/roles/fewer", "allowed_critical_options", ca, "force-command,source-address", "force-command", "force-command"},
		{"ssh/roles/any", "allowed_critical_options", ca, "force-command", "", "force-command"},
		{"ssh/roles/a", "cidr_list", otp, "10.0.0.0/8,192.0.2.0/24", "10.0.0.0/8", "10.0.0.0/8"},
		{"ssh/roles/b", "exclude_cidr_list", otp, "", "10.0.0.0/8", "10.0.0.0/8"},
		{"ssh/roles/c", "exclude_cidr_list", otp, "10.0.0.0/8", "", "10.0.0.0/8"},
		{"ssh/config/zeroaddress", "roles", nil, "a,b", "b,c", apitest.Arr{"b"}},
		{"pki/roles/client", "server_flag", nil, true, false, false},
		{"pki/roles/web", "allowed_domains", nil, "a.example,b.example", "b.example,c.example", apitest.Arr{"b.example"}},
		{"pki/issuer/ca", "leaf_not_after_behavior", obj{"issuer_name": "ca"}, "err", "permit", "err"},
		{"pki/config/crl", "disable", nil, false, true, false},
		{"transit/keys/k/config", "min_decryption_version", nil, 2, 1, 2},
		{"transit/config/keys", "disable_upsert", nil, true, false, true},
	}
	for _, c := range cases {
		p.writeOld(c.path, apitest.Merged(obj{c.field: c.before}, c.fixed))
	}
	p.run(func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} })
	for _, c := range cases {
		p.writeOld(c.path, apitest.Merged(obj{c.field: c.after}, c.fixed))
	}
	p.writeOld("pki/roles/new", obj{"allow_any_name": true})
	if differences := fmt.Sprint(p.copy().Differences); !strings.Contains(differences, "pki/roles/new") {
		t.Errorf("got the differences %s, want one for the new role", differences)
	}
	p.Get(root, "pki/roles/new").Want(404)
	for _, c := range cases {
		p.Get(root, strings.TrimSuffix(c.path, "/config")).Is("data."+c.field, c.want)
	}

	p.writeOld("ssh/config/zeroaddress", obj{"roles": "c"})
	p.copy()
	p.Get(root, "ssh/config/zeroaddress").Want(404)
}

func TestSSHRoles(t *testing.T) {
	p := newPair(t)
	p.pretendVault()
	p.writeOld("sys/mounts/ssh", obj{"type": "ssh"})
	p.writeOld("ssh/issuers/import/first", obj{"key_type": "ed25519"})
	role := obj{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "a, b", "not_before_duration": 0,
		"default_critical_options": obj{"force-command": "backup"}, "allowed_user_key_lengths": obj{"rsa": 4096},
	}
	p.writeOld("ssh/roles/web", role)
	p.edits["ssh/roles/web"] = func(data obj) { delete(data, "revoke_with_token") }
	p.writeOld("ssh/roles/jump", obj{"key_type": "otp", "default_user": "a"})
	p.writeOld("ssh/config/zeroaddress", obj{"roles": "jump"})
	wantMention(t, p.copyExactly().Manual, "ssh/issuer/", "(first)", "every host")
	for _, path := range []string{"ssh/roles/web", "ssh/roles/jump", "ssh/config/zeroaddress"} {
		p.wantEqual(path, "data")
	}

	// An update keeps the restriction that only Grove has.
	role["revoke_with_token"] = true
	p.writeNew("ssh/roles/web", role)
	p.writeOld("ssh/roles/web", obj{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "a"})
	p.copyExactly()
	p.Get(root, "ssh/roles/web").Is("data.allowed_users", "a").Is("data.revoke_with_token", true)

	p.old.Delete(root, "ssh/config/zeroaddress").Want(204)
	p.wantDifferences(p.verify(), "deleted ssh/config/zeroaddress")
}

func TestOldCertificatesCanBeRevokedBySerial(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/pki", obj{"type": "pki"})
	p.writeOld("pki/root/generate/internal", obj{"common_name": "Root", "key_type": "ec"})
	p.writeOld("pki/roles/web", obj{"key_type": "ec", "ttl": "1h"})
	issue := func() string {
		return p.writeOld("pki/issue/web", obj{"common_name": "localhost"}).Text("data.serial_number")
	}
	here, there := issue(), issue()
	wantMention(t, p.copyExactly().Advice, "pki/certs/", "at the old server too")
	p.Post(root, "pki/revoke", obj{"serial_number": here}).Want(200).Is("data.state", "revoked")
	p.writeOld("pki/revoke", obj{"serial_number": there})
	p.copyExactly()
	wantMention(t, p.Get(root, "pki/certs/revoked?list=true").Raw, here, there)
}

func TestRolesThatRefuseMoreAreNamed(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/ssh", obj{"type": "ssh"})
	p.writeOld("sys/mounts/pki", obj{"type": "pki"})
	for name, role := range map[string]obj{
		"empty":   {"allow_empty_principals": true},
		"pattern": {"allowed_domains": "*.example.com", "allow_bare_domains": true},
		"all":     {"allowed_domains": "*"},
		"forced":  {"default_critical_options": obj{"force-command": "backup"}},
		"plain":   {"allowed_domains": "example.com", "allow_bare_domains": true},
	} {
		p.writeOld("ssh/roles/"+name, apitest.Merged(role, obj{"key_type": "ca", "allow_host_certificates": true}))
	}
	p.writeOld("pki/roles/glob", obj{"allowed_domains": "web-*", "allow_glob_domains": true})
	r := p.plan()
	p.wantDifferences(r, "warning ssh/roles/empty", "warning ssh/roles/pattern")
	wantMention(t, r.Manual, "ssh/roles/all", "ssh/roles/forced", "pki/roles/glob")
	if notes := fmt.Sprint(r.Manual); strings.Contains(notes, "roles/plain") {
		t.Errorf("got %s, want no note for a role that works as before", notes)
	}
}
