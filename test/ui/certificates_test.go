package ui

import (
	"net/url"
	"strings"
	"testing"
)

func TestCertificatesAreFoundAndRevoked(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	u.get("/ui/certificates").want(200, "No certificates yet")
	s.api("POST", "sys/mounts/pki", obj{"type": "pki"})
	s.api("POST", "pki/root/generate/internal", obj{"common_name": "<b>Root</b>", "key_type": "ec", "ttl": "100h"})
	s.api("POST", "pki/roles/web", obj{"allow_any_name": true, "key_type": "ec", "ttl": "2h", "revoke_with_token": true})
	serial := s.api("POST", "pki/issue/web", obj{"common_name": "shop.example.com", "ttl": "1h"}).Text("data", "serial_number")
	for range 50 {
		s.api("POST", "pki/issue/web", obj{"common_name": "www.example.com"})
	}
	accessor := s.api("GET", "auth/token/lookup-self", nil).Text("data", "accessor")
	first := u.get(u.get("/ui/tokens/"+accessor).linkTo("Certificates of this token")).want(200, "52 certificates", "Showing 50")
	if last := u.get(first.linkTo("Next")).want(200, "Showing 2", "<b>Root</b>"); strings.Contains(last.Body, "<b>Root") {
		t.Error("the name of a certificate is markup, want text")
	}
	u.get("/ui/certificates?owner=nobody").want(400, "no entity")
	if typed := u.post("/ui/certificates", url.Values{"name": {s.Root}}).want(200, "No certificate matches"); strings.Contains(typed.Path, s.Root) {
		t.Errorf("a pasted token has reached the address %s", typed.Path)
	}
	u.post("/ui/certificates", url.Values{"name": {"SHOP"}, "status": {"tied"}}).want(200, "1 certificate", "shop.example.com")
	query := url.Values{"mount": {"pki/"}, "serial_number": {serial}}.Encode()
	details := u.get("/ui/certificates/certificate?"+query).want(200, serial, "BEGIN CERTIFICATE", "is revoked when the token")
	revoke := "/ui/certificates/revoke?" + query
	b := u.browse()
	for name, path := range map[string]string{"certificates": first.Path, "certificate": details.Path, "certificate-revoke": revoke} {
		b.open(path)
		b.audit(name)
	}
	u.post(revoke, nil).want(200, "Revoked the certificate")
	u.get("/ui/certificates?status=revoked").want(200, "1 certificate", "shop.example.com")
	s.api("POST", "sys/grove/notices/ca", obj{"subject": "issuers", "mount": "pki", "before": "1h"})
	u.get("/ui/notices").want(200, "The <bdi>issuers</bdi>", "pki/")
	u.get("/ui/certificates/certificate?mount=pki/&serial_number=01").want(404, "No unexpired certificate")
}
