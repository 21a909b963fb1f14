package httpapi_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/crypto/ocsp"
	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/totptest"
)

// clockError is how far the clock of these tests was ahead. It is no whole number of days or seconds.
const clockError = 40*365*24*time.Hour + 7*time.Hour + 1500*time.Millisecond

// wrongTime matches the dates and Unix times from 2065 to 2069, which are cluster time, and the dates
// around 1987, which are translated twice. Real time is January 2027.
var wrongTime = regexp.MustCompile(`\b(206[5-9]|198[6-8])-\d\d(-\d\d(T|\b)|")|\b3[01]\d{8}(\d{3}|\d{9})?\b| 206[5-9] `)

// correctedServer returns a server whose clock was decades ahead, and has been corrected. whileAhead may be nil.
func correctedServer(t *testing.T, whileAhead func(*apitest.Server), change ...func(*httpapi.Config)) *apitest.Server {
	t.Helper()
	t.Parallel()
	s, _ := accessServer(t, change...)
	if s.Clock = s.Clock.Add(clockError); whileAhead != nil {
		whileAhead(s)
	}
	s.SetClockBack(clockError)
	return s
}

// succeed sends a request such as "POST sys/mounts/kv" with the root token.
func succeed(s *apitest.Server, request string, body obj) *apitest.Response {
	s.Helper()
	method, path, _ := strings.Cut(request, " ")
	got := s.Call(method, rootID, path, body)
	if got.Status >= 300 {
		s.Errorf("%s: got %d %s, want a success", request, got.Status, got.Raw)
	}
	return got
}

func wantRealTimes(t *testing.T, what, text string) {
	t.Helper()
	if at := wrongTime.FindStringIndex(text); at != nil {
		t.Errorf("%s: got ...%s..., want real time", what, text[max(0, at[0]-60):min(len(text), at[1]+20)])
	}
}

func rfc3339(t time.Time) string { return t.Format(time.RFC3339) }

// timedObjects are requests that make one object of each kind that has a time.
var timedObjects = [][2]string{
	{"POST sys/mounts/kv", `{"type":"kv-v2"}`},
	{"POST kv/metadata/x", `{"delete_version_after":"1h"}`},
	{"POST kv/data/x", `{"data":{"a":"b"}}`},
	{"POST sys/mounts/transit", `{"type":"transit"}`},
	{"POST transit/keys/x", `{"exportable":true,"allow_plaintext_backup":true}`},
	{"POST transit/keys/signing", `{"type":"ed25519"}`},
	{"POST sys/auth/approle", `{"type":"approle"}`},
	{"POST auth/approle/role/x", `{"role_id":"x","secret_id_ttl":"1h"}`},
	{"POST auth/approle/role/x/custom-secret-id", `{"secret_id":"x"}`},
	{"POST auth/approle/login", `{"role_id":"x","secret_id":"x"}`},
	{"POST identity/entity", `{"name":"x"}`},
	{"POST identity/group", `{"name":"x"}`},
	{"POST identity/oidc/key/x", `{"algorithm":"EdDSA","allowed_client_ids":"*"}`},
	{"POST identity/oidc/role/x", `{"key":"x"}`},
	{"POST sys/policies/acl/timed", `{"ttl":"1h","policy":"path \"x\" { capabilities = [\"read\"] }"}`},
	{"POST sys/grove/plans/x", `{"requests":100}`},
	{"POST sys/grove/customers/x", `{"plan":"x"}`},
	{"POST sys/grove/locks/x", `{"filter":"meta.team == \"x\"","ttl":"1h"}`},
	{"POST sys/grove/notices/x", `{"before":"1h"}`},
	{"POST auth/token/create", `{"ttl":"1h","budget_requests":9,"budget_refill":"day","track_usage":true}`},
	{"POST sys/rotate", ``},
}

// readsOfTimedObjects complete accesses, which has no route below a mount.
var readsOfTimedObjects = []access{
	{request: "GET kv/data/x"}, {request: "GET kv/metadata/x"}, {request: "GET kv/subkeys/x"},
	{request: "POST kv/data/x", body: `{"data":{"a":"c"}}`},
	{request: "GET transit/keys/x"}, {request: "GET transit/keys/signing"},
	{request: "POST auth/approle/role/x/secret-id/lookup", body: `{"secret_id":"x"}`},
	{request: "POST auth/approle/login", body: `{"role_id":"x","secret_id":"x"}`},
	{request: "GET sys/policies/acl/timed"},
	{request: "POST sys/grove/descendants", body: `{"method":"approle","since":"1h"}`},
	{request: "POST sys/grove/incidents/y", body: `{"method":"approle","since":"1h"}`},
	{request: "POST sys/grove/keys/rotate", body: `{"accessor":"ACCESSOR"}`},
	{request: "POST sys/grove/tokens/revoke", body: `{"filter":"meta.team == \"a\""}`},
	{request: "GET sys/grove/events?follow=false&after=START"},
	{request: "POST pki/issue/x", body: `{"common_name":"b.example","ttl":"1h"}`},
	{request: "GET pki/cert/SERIAL"}, {request: "POST pki/revoke", body: `{"serial_number":"SERIAL"}`},
	{request: "GET pki/issuer/default"}, {request: "GET pki/tidy-status"}, {request: "GET pki/cert/crl"},
	{request: "POST sys/leases/lookup", body: `{"lease_id":"LEASE"}`},
}

// TestAnswersCarryRealTime sends every request of accesses as root, and searches the responses and audit
// records for cluster time. The objects are from before or after the correction of the clock.
func TestAnswersCarryRealTime(t *testing.T) {
	t.Parallel()
	create := func(s *apitest.Server) {
		for _, r := range timedObjects {
			method, path, _ := strings.Cut(r[0], " ")
			if got := s.Call(method, rootID, path, r[1]); got.Status >= 300 {
				s.Errorf("%s: got %d %s, want a success", r[0], got.Status, got.Raw)
			}
		}
	}
	t.Run("made with the wrong clock", func(t *testing.T) { walkRoutes(t, create, func(*apitest.Server) {}) })
	t.Run("made with the right clock", func(t *testing.T) { walkRoutes(t, nil, create) })
}

func walkRoutes(t *testing.T, whileAhead, afterwards func(*apitest.Server)) {
	broker, events := audit.New(audit.Config{}), event.NewBuffer(4096)
	t.Cleanup(broker.Close)
	s := correctedServer(t, whileAhead, func(c *httpapi.Config) {
		c.Audit, c.Events = broker, events
		c.SlowRequest = time.Hour // like a line of the log, a slow request keeps the time that the clock showed
	})
	file, first := filepath.Join(t.TempDir(), "audit.log"), s.Store.Index
	events.Reset(first)
	s.Store.Events = events
	succeed(s, "PUT sys/audit/f", obj{"type": "file", "options": obj{"file_path": file, "log_raw": "true", "write_timeout": "30s"}})
	afterwards(s)
	made := succeed(s, "POST auth/token/create", obj{
		"ttl": "1h", "policies": "root", "meta": obj{"team": "a"}, "track_usage": true, "budget_requests": 9999, "budget_refill": "month",
	})
	caller := made.Text("auth.client_token")
	mountPKI(s, obj{"generate_lease": true})
	leaf := s.Post(caller, "pki/issue/x", obj{"common_name": "a.example", "ttl": "30m"}).Want(200)
	wrapped := s.Call("GET", caller, "auth/token/lookup-self", nil, apitest.WrapHeader, "60").Want(200)
	wantRealTimes(t, "a wrapped response", wrapped.Raw)
	succeed(s, "POST auth/token/revoke", obj{"token": s.Token(obj{"ttl": "1h"})})
	if err := s.Store.FlushUsage(); err != nil {
		t.Fatal(err)
	}
	names := strings.NewReplacer(
		"TOKEN", caller, "ACCESSOR", made.Text("auth.accessor"), "WRAPPING", wrapped.Text("wrap_info.token"),
		"SERIAL", leaf.Text("data.serial_number"), "LEASE", leaf.Text("lease_id"), "START", fmt.Sprint(first),
	)
	s.Store.Events = nil
	start, withTime := s.Store.Index, 0
	for i, a := range slices.Concat(readsOfTimedObjects, accesses) {
		method, path, _ := strings.Cut(names.Replace(a.request), " ")
		if path == "sys/grove/events" || path == "sys/metrics" {
			continue // the stream has no end, and a heap of 3 GB looks like a Unix time
		}
		id := rootID
		if strings.Contains(path, "self") || strings.Contains(path, "/own/") || path == "sys/grove/usage" {
			id = caller
		}
		got := s.Call(method, id, path, names.Replace(a.body))
		if i < len(readsOfTimedObjects) && got.Status >= 300 {
			t.Errorf("%s: got %d %s, want a success", a.request, got.Status, got.Raw)
		}
		wantRealTimes(t, a.request, fmt.Sprint(got.Raw, got.Header))
		if strings.Contains(got.Raw, "2027-0") {
			withTime++
		}
		if s.Store.Index != start {
			s.Store.Truncate(start)
		}
	}
	if withTime < 40 {
		t.Errorf("got %d responses with a time, want at least 40", withTime)
	}
	(&apitest.AuditedServer{Server: s, Trail: broker, File: file}).RecordDeaths()
	trail, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(trail)) {
		wantRealTimes(t, "an audit record", line)
	}
}

// mountPKI mounts an authority with the role x, and returns its root.
func mountPKI(s *apitest.Server, role obj) *x509.Certificate {
	s.Helper()
	succeed(s, "POST sys/mounts/pki", obj{"type": "pki"})
	root := succeed(s, "POST pki/root/generate/internal", obj{"common_name": "root", "key_type": "ec", "ttl": "700h"})
	succeed(s, "POST pki/roles/x", apitest.Merged(obj{"allow_any_name": true, "key_type": "ec"}, role))
	return certificateOf(root)
}

func certificateOf(r *apitest.Response) *x509.Certificate {
	r.Helper()
	block, _ := pem.Decode([]byte(r.Text("data.certificate")))
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		r.Fatal(err)
	}
	return c
}

// wantCRL checks that the CRL is valid now, and has that many entries, none from the future.
func wantCRL(s *apitest.Server, entries int) {
	s.Helper()
	s.Apply(&fsm.Tick{})
	block, _ := pem.Decode([]byte(succeed(s, "GET pki/cert/crl", nil).Text("data.certificate")))
	l, err := x509.ParseRevocationList(block.Bytes)
	if err != nil {
		s.Fatal(err)
	}
	if len(l.RevokedCertificateEntries) != entries || l.ThisUpdate.After(s.Clock) || l.NextUpdate.Before(s.Clock) {
		s.Errorf("at %s: got %d entries from %s to %s, want %d", s.Clock, len(l.RevokedCertificateEntries), l.ThisUpdate, l.NextUpdate, entries)
	}
	for _, e := range l.RevokedCertificateEntries {
		if e.RevocationTime.After(s.Clock) {
			s.Errorf("at %s: got a revocation at %s", s.Clock, e.RevocationTime)
		}
	}
}

func TestCertificatesCarryRealTime(t *testing.T) {
	s := correctedServer(t, nil)
	root, roots := mountPKI(s, obj{"generate_lease": true}), x509.NewCertPool()
	roots.AddCert(root)
	issued := succeed(s, "POST pki/issue/x", obj{"common_name": "a.example", "ttl": "1h"}).Is("lease_duration", 3600)
	leaf := certificateOf(issued)
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: s.Clock}); err != nil || !leaf.NotAfter.Equal(s.Clock.Add(time.Hour)) {
		t.Errorf("got %v and the end %s, want a certificate for an hour from %s", err, leaf.NotAfter, s.Clock)
	}
	succeed(s, "GET sys/grove/certificates?expires_within=2h", nil).Is("data.count", 1)

	succeed(s, "POST sys/auth/cert", obj{"type": "cert"})
	succeed(s, "POST auth/cert/certs/x", obj{"certificate": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))})
	s.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}
	s.Post("", "auth/cert/login", nil).Want(200)

	succeed(s, "POST sys/leases/revoke", obj{"lease_id": issued.Text("lease_id")})
	wantCRL(s, 1)
	question, _ := ocsp.CreateRequest(leaf, root, nil)
	answer, err := ocsp.ParseResponse([]byte(s.Call("POST", "", "pki/ocsp", string(question), "Content-Type", "application/ocsp-request").Raw), root)
	if err != nil || answer.Status != ocsp.Revoked || !answer.RevokedAt.Equal(s.Clock) || answer.ThisUpdate.After(s.Clock) || answer.NextUpdate.Before(s.Clock) {
		t.Errorf("got the OCSP response %+v, %v, want a revocation at %s", answer, err, s.Clock)
	}
	s.Clock = s.Clock.Add(time.Hour)
	wantCRL(s, 1)
	s.Clock = s.Clock.Add(time.Second)
	wantCRL(s, 0)

	public, _ := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	succeed(s, "POST sys/mounts/ssh", obj{"type": "ssh"})
	succeed(s, "POST ssh/config/ca", obj{"generate_signing_key": true, "key_type": "ed25519"})
	succeed(s, "POST ssh/roles/x", obj{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "amy", "ttl": "1h"})
	signed := succeed(s, "POST ssh/sign/x", obj{"public_key": string(ssh.MarshalAuthorizedKey(public)), "valid_principals": "amy"})
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(signed.Text("data.signed_key")))
	if err != nil {
		t.Fatal(err)
	}
	if err := (&ssh.CertChecker{Clock: func() time.Time { return s.Clock }}).CheckCert("amy", key.(*ssh.Certificate)); err != nil {
		t.Errorf("the SSH certificate: %v", err)
	}
	succeed(s, "POST ssh/revoke", obj{"serial_number": signed.Text("data.serial_number")}).Is("data.revocation_time", s.Clock.Unix())
}

// TestRevocationOutlastsAWrongClock: cluster time passes the end of the certificate ten hours before real time does.
func TestRevocationOutlastsAWrongClock(t *testing.T) {
	t.Parallel()
	s, _ := accessServer(t)
	mountPKI(s, nil)
	issued := succeed(s, "POST pki/issue/x", obj{"common_name": "a.example", "ttl": "12h"})
	s.Clock = s.Clock.Add(10 * time.Hour)
	succeed(s, "POST pki/revoke", obj{"serial_number": issued.Text("data.serial_number")})
	wantCRL(s, 1)
	s.SetClockBack(10 * time.Hour)
	wantCRL(s, 1)
	s.Clock = s.Clock.Add(12 * time.Hour)
	wantCRL(s, 1)
	s.Clock = s.Clock.Add(time.Second)
	wantCRL(s, 0)
}

func TestJWTsCarryRealTime(t *testing.T) {
	s := correctedServer(t, nil)
	succeed(s, "POST identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "*"})
	succeed(s, "POST identity/oidc/role/r", obj{"key": "k", "client_id": "shop", "ttl": "10m"})
	id := s.Token(obj{"ttl": "1h"})
	text := s.IdentityToken(id)
	var keys jose.JSONWebKeySet
	var claims jwt.Claims
	parsed, err := jwt.ParseSigned(text, []jose.SignatureAlgorithm{jose.EdDSA})
	if err != nil || json.Unmarshal([]byte(s.Get("", "identity/oidc/.well-known/keys").Raw), &keys) != nil || parsed.Claims(&keys, &claims) != nil {
		t.Fatalf("the published keys do not verify %s: %v", text, err)
	}
	if !claims.IssuedAt.Time().Equal(s.Clock) || !claims.Expiry.Time().Equal(s.Clock.Add(10*time.Minute)) {
		t.Errorf("got a JWT from %s to %s, want ten minutes from %s", claims.IssuedAt.Time(), claims.Expiry.Time(), s.Clock)
	}
	s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).Is("iat", s.Clock.Unix()).Is("exp", s.Clock.Add(time.Hour).Unix())

	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, _ := x509.MarshalPKIXPublicKey(private.Public())
	encode := base64.RawURLEncoding.EncodeToString
	foreign := encode([]byte(`{"alg":"EdDSA"}`)) + "." +
		encode(fmt.Appendf(nil, `{"sub":"amy","aud":"grove","nbf":%d,"exp":%d}`, s.Clock.Unix(), s.Clock.Unix()+60))
	login := obj{"role": "r", "jwt": foreign + "." + encode(ed25519.Sign(private, []byte(foreign)))}
	succeed(s, "POST sys/auth/jwt", obj{"type": "jwt"})
	succeed(s, "POST auth/jwt/config", obj{
		"jwt_validation_pubkeys": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})), "jwt_supported_algs": "EdDSA",
	})
	succeed(s, "POST auth/jwt/role/r", obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove", "bound_subject": "amy"})
	s.Post("", "auth/jwt/login", login).Want(200)

	s.Clock = s.Clock.Add(10*time.Minute - time.Second)
	s.Post(rootID, "identity/oidc/introspect", obj{"token": text}).Is("active", true)
	s.Clock = s.Clock.Add(time.Second)
	s.Post(rootID, "identity/oidc/introspect", obj{"token": text}).Is("active", false)
	s.Post("", "auth/jwt/login", login).Refused(400, "expired")
}

func TestPasscodesFollowRealTime(t *testing.T) {
	s := correctedServer(t, nil)
	s.CreateBob("people")
	entity := s.Login("people", "pw").Text("auth.entity_id")
	method := succeed(s, "POST identity/mfa/method/totp", obj{"issuer": "shop"}).Text("data.method_id")
	secret := succeed(s, "POST identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity})
	succeed(s, "POST identity/mfa/login-enforcement/x", obj{"mfa_method_ids": method, "identity_entity_ids": entity})
	code := totptest.Scan(t, secret.Text("data.url")).Code(s.Clock)
	s.Call("POST", "", "auth/people/login/bob", obj{"password": "pw"}, "X-Vault-MFA", method+":"+code).Want(200).Text("auth.client_token")
}

func TestNamedTimesAreRealTime(t *testing.T) {
	s := correctedServer(t, nil)
	start := s.Clock
	end := rfc3339(start.Add(time.Hour))
	succeed(s, "PUT sys/policies/acl/whole", obj{"policy": `path "sys/mounts" { capabilities = ["read"] }`, "expiration": end})
	succeed(s, "GET sys/policies/acl/whole", nil).Is("data.expiration", end)
	ofPolicy := s.Token(obj{"policies": "whole", "ttl": "2h"})
	ofRule := s.TokenWithPolicy(fmt.Sprintf("path \"sys/mounts\" {\ncapabilities = [\"read\"]\nexpiration = %q\n}", end), obj{"ttl": "2h"})
	locked := s.Token(obj{"ttl": "3h", "meta": obj{"team": "x"}})
	succeed(s, "POST sys/grove/locks/x", obj{"filter": fmt.Sprintf("expires > %q and meta.team == x", rfc3339(start.Add(150*time.Minute))), "until": end, "descendants": false})
	for filter, want := range map[string]int{
		`created == "today"`: 3, `created == "2027-01-15"`: 3, `created > "` + end + `"`: 0,
		`expires < "` + rfc3339(start.Add(150*time.Minute)) + `"`: 2, `expires == "today"`: 3, `expires == "tomorrow"`: 0,
	} {
		succeed(s, "GET sys/grove/tokens?filter="+url.QueryEscape(filter+" and expires is not empty"), nil).Is("data.count", want)
	}
	succeed(s, "POST sys/mounts/kv", obj{"type": "kv-v2"})
	succeed(s, "POST sys/grove/migration/secret", obj{
		"path": "kv/x", "version": 1, "data": obj{"a": "b"}, "version_created_time": "2020-01-02T03:04:05Z", "deletion_time": end,
	})

	s.Clock = start.Add(time.Hour - time.Second)
	s.Get(ofPolicy, "sys/mounts").Want(200)
	s.Get(ofRule, "sys/mounts").Want(200)
	s.Post(locked, "auth/token/renew-self", nil).Want(403)
	succeed(s, "GET kv/data/x", nil).Is("data.metadata.created_time", "2020-01-02T03:04:05Z").Is("data.metadata.deletion_time", end)
	s.Clock = start.Add(time.Hour)
	s.Get(ofPolicy, "sys/mounts").Want(403)
	s.Get(ofRule, "sys/mounts").Want(403)
	s.Post(locked, "auth/token/renew-self", nil).Want(200)
	s.Get(rootID, "kv/data/x").Want(404)
}

// TestCountsReturnToRealTime: what was spent under the wrong clock counts for the present day and month.
func TestCountsReturnToRealTime(t *testing.T) {
	t.Parallel()
	s, _ := accessServer(t)
	succeed(s, "POST sys/grove/plans/free", obj{"requests": 10})
	succeed(s, "POST auth/token/roles/keys", obj{"allowed_policies": "default", "orphan": true, "key_plan": "free", "key_ttl": "9000h", "key_max_ttl": "9000h"})
	key := succeed(s, "POST auth/token/create/keys", obj{"meta": obj{"customer": "acme"}}).Text("auth.client_token")
	spend := func(id string) *apitest.Response { return s.Post(id, "sys/tools/hash", obj{"input": ""}) }
	spend(key).Want(200)

	const ahead = 70*24*time.Hour + 7*time.Hour
	s.Clock = s.Clock.Add(ahead)
	daily := s.Token(obj{"policies": "default", "ttl": "100h", "budget_requests": 1, "budget_refill": "day", "track_usage": true})
	spend(key).Want(200)
	spend(daily).Want(200)
	if err := s.Store.FlushUsage(); err != nil {
		t.Fatal(err)
	}
	s.SetClockBack(ahead)

	succeed(s, "GET sys/grove/customers/acme", nil).Is("data.used", 2).Is("data.refill_time", "2027-02-01T00:00:00Z")
	succeed(s, "GET sys/grove/customer-usage", nil).Is("data.month", "2027-01").Is("data.requests", 2)
	s.Get(daily, "sys/grove/usage").Is("data.last_request", rfc3339(s.Clock))
	if got := spend(daily).Refused(429, "2027-01-16T00:00:00Z").Header.Get("Retry-After"); got != fmt.Sprint(16*3600) {
		t.Errorf("got Retry-After %s, want the 16 hours until midnight", got)
	}
	s.Clock = s.Clock.Add(16 * time.Hour)
	spend(daily).Want(200)
	s.Clock = time.Date(2027, 2, 1, 0, 0, 0, 0, time.UTC)
	spend(key).Want(200)
	succeed(s, "GET sys/grove/customers/acme", nil).Is("data.used", 1)
	succeed(s, "GET sys/grove/customer-usage?month=2027-01", nil).Is("data.requests", 2).Is("data.closed", true)
	if err := s.Store.Leader.Check(); err != nil {
		t.Error(err)
	}
}
