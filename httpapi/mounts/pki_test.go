package mounts_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestPKIParameterRules: neither another spelling nor a CSR escapes a policy's rules for names.
func TestPKIParameterRules(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/pki", obj{"type": "pki"}).Want(204)
	s.Post(rootID, "pki/root/generate/internal", obj{"common_name": "Root", "key_type": "ec", "not_after": "9999-12-31T23:59:59Z"}).Want(200)
	s.Post(rootID, "pki/roles/r", obj{
		"key_type": "ed25519", "allow_any_name": true, "enforce_hostnames": false, "allowed_uri_sans": "*",
	}).Want(200)
	csr := func(common string, dns ...string) string {
		template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: common}, DNSNames: dns}
		der, err := x509.CreateCertificateRequest(rand.Reader, template, ed25519.NewKeyFromSeed(make([]byte, 32)))
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
	}
	for i, tc := range []struct {
		rule             string
		allowed, refused []obj
	}{
		{
			rule: `denied_parameters = {
				common_name = ["admin.example", "*.bücher.example"], alt_names = ["admin.example"], ttl = []
				ip_sans = ["10.0.0.1"], uri_sans = ["spiffe://example/admin"]
			}`,
			allowed: []obj{
				{"common_name": "a.example", "alt_names": "b.example, c.example"}, {"csr": csr("a.example", "b.example")},
				{"common_name": "*.a.example", "alt_names": "w*.example"},
			},
			refused: []obj{
				{"common_name": "ADMIN.example"}, {"common_name": "admin.example."}, {"common_name": "a.xn--bcher-kva.example"},
				{"common_name": "a", "alt_names": "b, Admin.example"}, {"common_name": "a", "ip_sans": "::ffff:a00:1"},
				{"common_name": "a", "uri_sans": "spiffe://EXAMPLE/%61dmin"},
				{"common_name": "a", "not_after": time.Now().Add(time.Hour).Format(time.RFC3339)},
				{"csr": csr("Admin.example"), "common_name": "a"}, {"csr": csr("a", "admin.example")},
				{"common_name": "*.example."}, {"csr": csr("a", "*.example.")}, {"common_name": "a", "alt_names": "admin.example."},
				{"common_name": "*.example"}, {"common_name": "a", "alt_names": "b, ad*.Example"}, {"csr": csr("a", "*.example")},
			},
		},
		{
			rule:    `allowed_parameters = {csr = [], common_name = ["a.example"]}`,
			allowed: []obj{{"csr": csr("a.example", "a.example")}, {"csr": csr(""), "common_name": "a.example"}},
			refused: []obj{{"csr": csr("b.example"), "common_name": "a.example"}, {"csr": csr("a.example", "b.example")}},
		},
		{
			rule:    `denied_parameters = {common_name = ["*-db.example"]}`,
			allowed: []obj{{"common_name": "*.a.example"}}, refused: []obj{{"common_name": "*.example"}},
		},
		{rule: `allowed_parameters = {csr = []}`, allowed: []obj{{"csr": csr("a.example", "b.example")}}},
		{
			rule:    `denied_parameters = { common_name = ["admin", "Ann Lee", "a.example"], uri_sans = ["spiffe://example/admin*"] }`,
			allowed: []obj{{"common_name": "Bob\u00a0Lee", "uri_sans": "spiffe://x@example/web"}},
			refused: []obj{
				{"common_name": "ad\u200dmin"}, {"common_name": "\uff41dmin"}, {"common_name": "a\u3002example"},
				{"csr": csr("Ann\u00a0Lee")}, {"common_name": "web", "uri_sans": "spiffe://x@example/admin"},
			},
		},
	} {
		name := fmt.Sprint("p", i)
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": "path \"pki/*\" {\ncapabilities = [\"update\"]\n" + tc.rule + "\n}"})
		token := s.Post(rootID, "auth/token/create", obj{"policies": name}).Want(200).Text("auth.client_token")
		for want, bodies := range map[int][]obj{200: tc.allowed, 403: tc.refused} {
			for _, body := range bodies {
				paths := []string{"pki/issue/r"}
				if body["csr"] != nil {
					paths = []string{"pki/sign/r", "pki/sign-verbatim", "pki/issuer/default/sign-verbatim/r", "pki/root/sign-intermediate"}
				}
				for _, path := range paths {
					if got := s.Post(token, path, body); got.Status != want {
						t.Errorf("rule %d, %s, %v: got %d %.200s, want %d", i, path, body, got.Status, got.Raw, want)
					}
				}
			}
		}
	}
	// A name that sign would refuse as malformed does not hide the others.
	token := s.Post(rootID, "auth/token/create", obj{"policies": "p0"}).Want(200).Text("auth.client_token")
	s.Post(token, "pki/sign-verbatim", obj{"csr": csr("a", "not a name", "admin.example")}).Want(403)
}

func TestDenyOfOneIssuerHasAWarning(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/pki", obj{"type": "pki"}).Want(204)
	for path, want := range map[string]bool{
		"pki/issuer/root/*": true, "pki/issuer/default/sign/r": true, "pki/issuer/*": false, "pki/issuer/+/sign/r": false,
		"cubbyhole/issuer/root": false,
	} {
		r := s.Put(rootID, "sys/policies/acl/p", obj{"policy": fmt.Sprintf(`path %q { capabilities = ["deny"] }`, path)})
		if got := strings.Contains(string(r.Raw), "does not protect the issuer"); got != want {
			t.Errorf("%s: got %s, want a warning: %t", path, r.Raw, want)
		}
	}
}

func TestOCSPRequestKeepsItsDoubledSlashes(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	addNamespaces(s)
	for _, in := range []string{"", "red/", "red/dev/"} {
		s.Post(rootID, in+"sys/mounts/pki", obj{"type": "pki"}).Want(204)
		escaped := s.Get("", in+"pki/ocsp/MEIw%2F%2FAA")
		s.Get("", in+"pki/ocsp/MEIw//AA").Want(escaped.Status)
	}
	s.Post(rootID, "sys/mounts/one", obj{"type": "kv"}).Want(204)
	s.Post(rootID, "sys/mounts/two", obj{"type": "kv-v2"}).Want(204)
	for _, path := range []string{
		"pki//ca", "pki/cert//ca", "pki/ocsp/../ca", "pki/roles//r", "cubbyhole/a//b", "one/a//b", "two/data//a",
		"identity/entity//a", "auth/token//a", "nowhere//a", "red//pki/ocsp/MEIw", "red/pki//ca",
	} {
		s.Get(rootID, path).Want(301)
	}
}

func TestTemplatesThatShareNamesHaveAWarning(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/pki", obj{"type": "pki"}).Want(204)
	for domains, want := range map[string]bool{
		"N.example.com,N-x.example.com": true, "*-N-*.example.com": true,
		"N-x.example.com": false, "N.example.com,N.example.org,*.N.example.net": false,
	} {
		r := s.Post(rootID, "pki/roles/r", obj{
			"allowed_domains":          strings.ReplaceAll(domains, "N", "{{identity.entity.name}}"),
			"allowed_domains_template": true, "allow_glob_domains": true,
		}).Want(200)
		if got := strings.Contains(r.Raw, "two callers the same name"); got != want {
			t.Errorf("%s: got %s, want a warning: %t", domains, r.Raw, want)
		}
	}
}

func TestDenyThatAnOptionalSegmentEscapesHasAWarning(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/transit", obj{"type": "transit"}).Want(204)
	for denied, want := range map[string]bool{
		"sign/k": true, "hmac/k": true, "encrypt/k": false, "sign/k*": false, "sign/k sign/k/+": false,
	} {
		policy := `path "transit/*" { capabilities = ["update"] }`
		for path := range strings.FieldsSeq(denied) {
			policy += fmt.Sprintf("\npath %q { capabilities = [\"deny\"] }", "transit/"+path)
		}
		r := s.Put(rootID, "sys/policies/acl/p", obj{"policy": policy})
		if got := strings.Contains(r.Raw, "which does the same"); got != want {
			t.Errorf("%s: got %s, want a warning: %t", denied, r.Raw, want)
		}
	}
}
