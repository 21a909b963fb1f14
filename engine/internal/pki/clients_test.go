package pki

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

// wantWarning sends a write, which must succeed with a warning that contains text.
func (m testMount) wantWarning(text, path string, v values) {
	m.Helper()
	if rs, err := m.Do(engine.Write, path, v); err != nil || !strings.Contains(strings.Join(rs.Warnings, " "), text) {
		m.Errorf("%s with %v: got %v and %v, want a warning with %q", path, v, rs, err, text)
	}
}

func TestDoubtsAreWarnings(t *testing.T) {
	m := newMount(t)
	for text, fields := range map[string]values{
		"DigitalSignatur":         {"key_usage": list{"DigitalSignatur"}},
		"ServerAuthentication":    {"ext_key_usage": list{"ServerAuthentication"}},
		"Only a CA":               {"key_usage": list{"CertSign", "CRLSign"}},
		"allow_token_displayname": {"allow_token_displayname": true},
		"unbalanced":              {"allowed_domains": list{"{{identity.entity.name"}, "allowed_domains_template": true},
	} {
		m.wantWarning(text, "roles/r", with(fields, values{"key_type": "ec"}))
		if speaksForIssuer(m.certify("issue/r", values{"common_name": "localhost"})) {
			t.Errorf("role %v: the certificate speaks for its issuer", fields)
		}
	}
	m.setRole(values{"require_cn": false, "signature_bits": int64(521), "cn_validations": list{"Hostname"}})
	m.wantWarning("empty subject", "issue/r", values{"private_key_format": "pkcs1"})
	irregular := values{"alt_names": list{"localhost", "a b", "a_b.example", "w*.example"}}
	m.wantWarning("a b, a_b.example, w*.example", "issue/r", irregular)
	if got := m.certify("issue/r", irregular).DNSNames; !slices.Equal(got, list{"localhost"}) {
		t.Errorf("got %q, want only localhost", got)
	}
	m.wantWarning("permits no host", "root/generate/existing", values{"permitted_dns_domains": list{"*.example.com"}})
}

func TestEmptyCNValidationsReadBackAsTheDefault(t *testing.T) {
	data := newMount(t).Write("roles/r", values{"cn_validations": list{}})
	if got, want := string(must(json.Marshal(data["cn_validations"]))), `["email","hostname"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestUncheckedCommonNameMayHaveIrregularWildcard(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"cn_validations": list{"disabled"}})
	for _, name := range []string{"*", "w*.example.net"} {
		m.wantWarning("left out", "issue/r", values{"common_name": name})
		if c := m.certify("issue/r", values{"common_name": name}); c.Subject.CommonName != name || len(c.DNSNames) > 0 {
			t.Errorf("got %s with the DNS names %q, want %s without any", c.Subject, c.DNSNames, name)
		}
	}
}

func TestUnusualNames(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"allow_any_name": true, "enforce_hostnames": false, "require_cn": false, "allowed_uri_sans": list{"*"}})
	csr := csrOf(x509.CertificateRequest{DNSNames: list{"*.consul.", "*.consul", "host:1"}})
	if got, want := m.certify("sign/r", values{"csr": csr}).DNSNames, (list{"*.consul", "host:1"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, separator := range `,;=/"\ ` {
		joined := csrOf(x509.CertificateRequest{DNSNames: list{"a" + string(separator) + "b.example"}})
		m.Refused(fsm.Invalid, "neither a DNS name", engine.Write, "sign/r", values{"csr": joined})
	}
	c := m.certify("issue/r", values{"uri_sans": list{"job", "ssh://git@host", "HTTP://host/a b"}})
	if got, want := textsOf(c.URIs), (list{"job", "ssh://git@host", "http://host/a%20b"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOtherNamesBesideACSR(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"allowed_other_sans": list{"1.2.3;UTF8:ann@*"}, "require_cn": false})
	csr := csrOf(x509.CertificateRequest{DNSNames: list{"localhost"}})
	for _, path := range []string{"sign/r", "sign-verbatim", "root/sign-intermediate"} {
		c := m.certify(path, values{"csr": csr, "other_sans": list{"1.2.3;UTF8:ann@corp"}, "use_csr_values": true})
		if !bytes.Contains(c.Raw, []byte("ann@corp")) || len(c.DNSNames) != 1 {
			t.Errorf("%s: the certificate lacks a name", path)
		}
	}
	m.Refused(fsm.Invalid, "not allowed", engine.Write, "sign/r", values{"csr": csr, "other_sans": list{"1.2.3;UTF8:bob@corp"}})
}

func TestMissingIssuers(t *testing.T) {
	m := enginetest.New(t, New())
	for _, path := range []string{"ca", "ca/pem", "ca_chain", "crl", "crl/pem"} {
		if rs, err := m.Do(engine.Read, path, nil); err != nil || rs.Status != http.StatusNoContent {
			t.Errorf("%s: got %v and %v, want 204", path, rs, err)
		}
	}
	_, err := m.Do(engine.Read, "issuer/"+idOf()+"/pem", nil)
	if _, ok := errors.AsType[*engine.ServerError](err); !ok {
		t.Errorf("got %v for a deleted issuer, want a 500", err)
	}
}

func TestIntermediateWithoutCommonNameStartsItsChain(t *testing.T) {
	m := newMount(t)
	csr := m.Write("intermediate/generate/exported", values{"key_type": "ec", "format": "pem_bundle"})["csr"]
	for _, format := range []string{"pem", "der"} {
		data := m.Write("root/sign-intermediate", values{"csr": csr, "organization": list{"SPIFFE"}, "format": format})
		m.Is(data, "ca_chain", list{data["certificate"].(string), data["issuing_ca"].(string)})
	}
}

func TestRootHasTheURLsOfTheMount(t *testing.T) {
	m := newMount(t)
	address := list{"ldap://dc/CN=Public Key Services"}
	m.Write("config/urls", values{"crl_distribution_points": address, "delta_crl_distribution_points": address})
	c := m.certify("root/generate/existing", values{"common_name": "Next"})
	extensions := map[string]string{}
	for _, e := range c.Extensions {
		extensions[e.Id.String()] = string(e.Value)
	}
	if !slices.Equal(c.CRLDistributionPoints, address) || extensions[oidFreshestCRL.String()] != extensions[oidCRLPoints.String()] {
		t.Errorf("got the extensions %q, want %q for both kinds of CRL", extensions, address)
	}
	m.Write("config/urls", values{"ocsp_servers": list{"http://a/{{issuer_id}}"}, "enable_templating": true})
	m.wantWarning("no URLs", "root/generate/existing", values{"common_name": "Last"})
}

func TestRevokingAnExpiredSerialSucceeds(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	data := m.Write("issue/r", values{"common_name": "localhost"})
	m.Now = m.Now.Add(2 * time.Hour)
	for _, path := range []string{"revoke", "revoke-with-key"} {
		m.wantWarning("expired", path, values{"serial_number": data["serial_number"], "private_key": data["private_key"]})
	}
	m.Refused(fsm.Invalid, "not found", engine.Write, "revoke", values{"serial_number": "01:02"})
}

func TestRevokingAMistakenSerialFails(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	serial := serialOf(m.certify("issue/r", values{"common_name": "localhost"}))
	for end := 1; end < len(serial); end++ {
		m.Refused(fsm.Invalid, "not found", engine.Write, "revoke", values{"serial_number": serial[:end]})
	}
	for at := range serial {
		if serial[at] == ':' {
			continue
		}
		other := "1"
		if serial[at] == '1' {
			other = "2"
		}
		for _, digits := range []string{other, "", other + serial[at:at+1]} {
			m.Refused(fsm.Invalid, "not found", engine.Write, "revoke", values{"serial_number": serial[:at] + digits + serial[at+1:]})
		}
	}
	for _, invented := range []string{"12", "40", "7f"} {
		m.Refused(fsm.Invalid, "not found", engine.Write, "revoke", values{"serial_number": strings.Repeat(invented, 20)})
	}
	m.Must(engine.Delete, "root", nil)
	m.Refused(fsm.Invalid, "not found", engine.Write, "revoke", values{"serial_number": strings.Repeat("12", 20)})
}

func TestRevokingAnUnknownSerialOfAnImportedIssuerSucceeds(t *testing.T) {
	m := newMount(t)
	root := m.Write("root/generate/exported", values{"common_name": "Old", "key_type": "ec", "format": "pem_bundle", "ttl": 20 * time.Hour})
	m.Must(engine.Delete, "root", nil)
	m.Now = m.Now.Add(time.Hour)
	m.Write("config/ca", values{"pem_bundle": root["certificate"]})
	m.wantWarning("expired", "revoke", values{"serial_number": strings.Repeat("12", 20)})
}

func TestUnknownKeyUsagesStillRestrict(t *testing.T) {
	m := newMount(t)
	typo := values{"key_usage": list{"digital_signature"}}
	m.setRole(typo)
	csr := csrOf(x509.CertificateRequest{Subject: pkix.Name{CommonName: "localhost"}})
	for path, v := range map[string]values{"sign/r": {"csr": csr}, "sign-verbatim": with(typo, values{"csr": csr})} {
		if got := m.certify(path, v).KeyUsage; got != x509.KeyUsageDigitalSignature {
			t.Errorf("%s: got the usage %b, want only DigitalSignature", path, got)
		}
	}
}

func TestImportedCertificateIsRevokedByItsSerial(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"no_store": true})
	c := m.certify("issue/r", values{"common_name": "localhost"})
	m.Must(engine.Delete, "root", nil)
	m.Refused(fsm.Invalid, "no issuer", engine.Write, "certs/import", values{"certificate": pemOf(c)})
	m.Write("issuers/import/cert", values{"pem_bundle": pemOf(m.root)})
	m.Write("certs/import", values{"certificate": pemOf(c)})
	m.Is(m.Must(engine.List, "certs/detailed", nil)["key_info"].(map[string]map[string]any)[serialOf(c)], "common_name", "localhost")
	m.wantWarning("No CRL", "revoke", values{"serial_number": serialOf(c)})
	m.Write("certs/import", values{"certificate": pemOf(c)})
	m.Lists("certs/revoked", serialOf(c))
}

func TestImportedCAHasACRLOrAWarning(t *testing.T) {
	m := testMount{TestMount: enginetest.New(t, New())}
	create := func(name string, usage x509.KeyUsage) *x509.Certificate {
		c := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: usage,
			NotAfter: m.Now.Time().Add(time.Hour),
		}
		return must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, c, testKey.Public(), testKey))))
	}
	plain := create("Plain", 0)
	m.Write("config/ca", values{"pem_bundle": pemOf(plain) + string(pem.EncodeToMemory(must(marshalPrivateKey(testKey, true))))})
	m.wantCRL("crl", plain)
	m.wantWarning("CRLSign", "config/ca", values{"pem_bundle": pemOf(create("Narrow", x509.KeyUsageCertSign))})
}

func TestStatusIsValidAtASlowClock(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	c := m.certify("issue/r", values{"common_name": "localhost"})
	m.Write("revoke", values{"serial_number": serialOf(c)})
	for _, expiry := range []string{"30s", "72h"} {
		m.Write("config/crl", values{"expiry": expiry, "ocsp_expiry": expiry})
		crl, delta := m.wantCRL("crl", m.root, c), m.wantCRL("crl/delta", m.root, c)
		answer := must(ocsp.ParseResponse(m.askOCSP(c, m.root).Raw.Body, m.root))
		for _, period := range [][2]time.Time{
			{crl.ThisUpdate, crl.NextUpdate}, {delta.ThisUpdate, delta.NextUpdate}, {answer.ThisUpdate, answer.NextUpdate},
		} {
			if period[0].After(c.NotBefore) || period[1].Sub(m.Now.Time()) < 30*time.Second {
				t.Errorf("expiry %s: got %v at %v", expiry, period, m.Now.Time())
			}
		}
	}
}

func TestIfModifiedSinceHidesNoRevocation(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	handler, last := New().readCRL(completeCRL, crlAsDER), ""
	poll := func(want int) {
		t.Helper()
		rq := m.Request(engine.Read, "crl", nil)
		rq.Client.Header = func(string) string { return last }
		rs := must(handler(t.Context(), rq))
		if last = rs.Raw.Headers["Last-Modified"]; rs.Status != want {
			t.Errorf("got status %d, want %d", rs.Status, want)
		}
	}
	poll(0)
	m.Now = m.Now.Add(time.Second)
	poll(0)
	poll(http.StatusNotModified)
	last = m.Now.Add(time.Hour).Time().UTC().Format(http.TimeFormat)
	poll(0)
	for range 2 { // in the same second
		m.Write("revoke", values{"serial_number": serialOf(m.certify("issue/r", values{"common_name": "localhost"}))})
		poll(0)
	}
}

func TestSavedFiles(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	csr := csrOf(x509.CertificateRequest{Subject: pkix.Name{CommonName: "localhost"}})
	c := m.certify("sign/r", values{"csr": "\ufeff" + strings.ReplaceAll(csr, "\n", "\r\n  ")})
	m.Write("revoke", values{"certificate": base64.StdEncoding.EncodeToString(c.Raw)})
	bundle := m.Write("issue/r", values{"common_name": "localhost", "format": "pem_bundle"})["certificate"]
	m.Is(m.Write("revoke-with-key", values{"certificate": bundle, "private_key": bundle}), "state", "revoked")
	m.Refused(fsm.Invalid, "got a CERTIFICATE", engine.Write, "sign/r", values{"csr": pemOf(c)})
}
