package main

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"path"
	"strings"
	"time"
)

const day = 24 * time.Hour

var pkiScenarios = []scenario{
	{"pki/issue-names", []draw{
		{"role", 0, 4, roleNameRules}, {"role", 0, 2, openRole}, {"request", 0, 1, commonNames},
		{"request", 0, 2, requestNames},
	}, playIssue},
	{"pki/issue-options", []draw{
		{"role", 0, 3, roleProfile}, {"role", 0, 1, usages}, {"role", 0, 2, subjectFields},
		{"request", 0, 2, requestOptions}, {"path", 0, 1, issuers},
	}, playIssue},
	{"pki/sign-names", []draw{
		{"role", 0, 4, roleNameRules}, {"role", 0, 2, openRole}, {"csr", 0, 1, commonNames}, {"csr", 0, 2, csrFields},
		{"request", 0, 2, requestNames}, {"request", 0, 1, choices{"common_name": {"api.example.com"}}},
	}, playSign},
	{"pki/sign-options", []draw{
		{"role", 0, 3, roleProfile}, {"role", 0, 1, usages},
		{"role", 0, 1, choices{"key_type": {"any", "any", "any", "rsa"}}},
		{"csr", 0, 2, csrFields}, {"request", 0, 2, requestOptions}, {"path", 0, 1, issuers},
	}, playSign},
	{"pki/sign-verbatim", []draw{
		{"role", 0, 1, roleProfile}, {"csr", 0, 1, commonNames}, {"csr", 0, 3, csrFields}, {"path", 0, 1, issuers},
		{"request", 0, 1, requestOptions}, {"request", 0, 1, usages}, {"request", 0, 1, requestNames},
	}, playSignVerbatim},
	{"pki/root", caDraws(draw{"request", 0, 1, caKeys}, draw{"path", 0, 2, caMounts}), playRoot},
	{"pki/intermediate", caDraws(
		draw{"request", 0, 1, caKeys}, draw{"path", 0, 2, caMounts},
		draw{"request", 0, 1, choices{"add_basic_constraints": {true}}},
	), playIntermediate},
	{"pki/sign-intermediate", caDraws(
		draw{"csr", 0, 2, csrFields}, draw{"path", 0, 1, issuers},
		draw{"request", 0, 1, choices{"use_csr_values": {true}, "skid": {"01:02:03", ""}}},
	), playSignIntermediate},
	{"pki/revoke", []draw{{"revoke", 0, 4, revocations}}, playRevoke},
}

func caDraws(more ...draw) []draw {
	return append([]draw{
		{"request", 0, 1, commonNames}, {"request", 0, 1, requestNames}, {"request", 0, 1, requestOptions},
		{"request", 0, 2, subjectFields}, {"request", 0, 1, usages}, {"request", 0, 2, caOptions},
	}, more...)
}

// pkiIDs are the random fields of PKI's answers.
var pkiIDs = []string{"serial_number", "issuer_id", "key_id"}

func (s *session) rootAuthority() authority {
	return newAuthority("root", s.keys.get("p256 root"), 3650*day, nil)
}

func (s *session) setUpPKI() {
	for _, name := range []string{"pki", "revoke", "ca", "ca-urls"} {
		s.mount(name, "pki")
	}
	root := s.rootAuthority()
	s.importAuthority("revoke", root)
	s.importAuthority("pki", root)
	s.importAuthority("pki", newAuthority("intermediate", s.keys.get("p384 issuer"), 1000*day, &root))
	s.importAuthority("pki", newAuthority("short", s.keys.get("p256 short"), 4*day, nil))
	s.importAuthority("pki", newAuthority("ed25519", s.keys.get("ed25519 issuer"), 1000*day, nil))
	s.importAuthority("pki", newAuthority("rsa", s.keys.get("rsa issuer"), 1000*day, nil))
	for _, mount := range []string{"pki", "ca-urls"} {
		s.prepare(post(mount+"/config/urls", object{
			"issuing_certificates": "http://example.com/ca", "crl_distribution_points": "http://example.com/crl",
			"ocsp_servers": "http://example.com/ocsp",
		}))
	}
}

// importAuthority adds an issuer, which gets its common name as its name.
func (s *session) importAuthority(mount string, a authority) {
	bundle := encodePEM("CERTIFICATE", a.certificate.Raw) + privateKeyPEM(a.key)
	for _, to := range []server{s.grove, s.peer} {
		answer := s.require(to, post(mount+"/issuers/import/bundle", object{"pem_bundle": bundle}))
		ids, _ := answer.Data["imported_issuers"].([]any)
		for _, id := range ids {
			s.require(to, post(fmt.Sprint(mount, "/issuer/", id), object{"issuer_name": a.certificate.Subject.CommonName}))
		}
	}
}

// withDates returns a part of the inputs, in which relative dates have become absolute.
func (t *trial) withDates(part string, defaults object) object {
	fields := t.inputs.part(part, defaults)
	for _, name := range []string{"not_before", "not_after", "not_after_bound"} {
		if offset, err := time.ParseDuration(fmt.Sprint(fields[name])); err == nil {
			fields[name] = t.start.Add(offset).UTC().Format(time.RFC3339)
		}
	}
	return fields
}

// writePKIRole returns the name of the case's role, and whether both servers have accepted it.
func (t *trial) writePKIRole() (string, bool) {
	name := t.newName()
	return name, t.step("pki role", post("pki/roles/"+name, t.withDates("role", object{
		"key_type": "ec", "allowed_domains": "example.com", "allow_subdomains": true, "allow_ip_sans": true,
		"allowed_uri_sans": "*", "allowed_other_sans": "*", "allowed_serial_numbers": "*", "allowed_user_ids": "*",
	}))).accepted()
}

// issuerPath returns the start of the paths of the case's issuer, or fallback if the case names none.
func (t *trial) issuerPath(fallback string) string {
	if issuer := t.inputs.text("path.issuer"); issuer != "" {
		return "pki/issuer/" + issuer
	}
	return fallback
}

func playIssue(t *trial) {
	if role, ok := t.writePKIRole(); ok {
		body := t.withDates("request", object{"common_name": usualName})
		t.step("pki issue", post(t.issuerPath("pki")+"/issue/"+role, body), pkiIDs...)
	}
}

func playSign(t *trial) {
	if role, ok := t.writePKIRole(); ok {
		body := t.withDates("request", object{"csr": t.keys.csr(t.inputs)})
		t.step("pki sign", post(t.issuerPath("pki")+"/sign/"+role, body), pkiIDs...)
	}
}

func playSignVerbatim(t *trial) {
	route := t.issuerPath("pki") + "/sign-verbatim"
	if len(t.inputs.part("role", nil)) > 0 {
		role, ok := t.writePKIRole()
		if !ok {
			return
		}
		route += "/" + role
	}
	t.step("pki sign-verbatim", post(route, t.withDates("request", object{"csr": t.keys.csr(t.inputs)})), pkiIDs...)
}

func playSignIntermediate(t *trial) {
	body := t.withDates("request", object{"csr": t.keys.csr(t.inputs), "common_name": "Example CA"})
	t.step("pki sign-intermediate", post(t.issuerPath("pki/root")+"/sign-intermediate", body), pkiIDs...)
}

// generateCA generates a root or an intermediate in an empty mount, and returns that mount.
func (t *trial) generateCA(kind string) (string, pair) {
	mount := "ca"
	if t.inputs["path.urls"] == true {
		mount = "ca-urls"
	}
	t.prepare(remove(path.Join(mount, "root")))
	route := path.Join(mount, kind, "generate", cmp.Or(t.inputs.text("path.type"), "internal"))
	body := t.withDates("request", object{"common_name": "Example CA", "key_type": "ec"})
	return mount, t.step("pki "+kind, post(route, body), pkiIDs...)
}

func playRoot(t *trial) { t.generateCA("root") }

// playIntermediate takes an intermediate from its CSR to its first certificate.
func playIntermediate(t *trial) {
	mount, generated := t.generateCA("intermediate")
	if !generated.accepted() || len(t.differences) > 0 {
		return // the later steps would repeat the differences
	}
	signed := t.followUp("pki sign-intermediate", generated, func(own response) request {
		_, der := decodeFile(own.text("csr"), "CERTIFICATE REQUEST")
		return post("pki/root/sign-intermediate", object{
			"csr": encodePEM("CERTIFICATE REQUEST", der), "common_name": "Example CA", "format": "pem_bundle", "ttl": "100h",
		})
	}, pkiIDs...)
	if signed.accepted() {
		t.require(t.grove, post(mount+"/intermediate/set-signed", object{"certificate": signed.grove.text("certificate")}))
		t.require(t.peer, post(mount+"/intermediate/set-signed", object{"certificate": signed.peer.text("certificate")}))
		t.step("pki sign-verbatim", post(mount+"/sign-verbatim", object{"csr": t.keys.csr(nil)}), pkiIDs...)
	}
}

func playRevoke(t *trial) {
	issued := t.certificateToRevoke()
	revoked := t.followUp("pki revoke", issued, t.revocation)
	if t.inputs["revoke.twice"] == true {
		revoked = t.followUp("pki revoke", issued, t.revocation)
	}
	if revoked.accepted() {
		t.compare("pki revoke", t.crlFacts(t.grove, issued.grove), t.crlFacts(t.peer, issued.peer))
	}
}

// certificateToRevoke lets each server sign a certificate, or signs one that neither has seen.
func (t *trial) certificateToRevoke() pair {
	issuer, template := t.rootAuthority(), &x509.Certificate{NotBefore: t.start.Add(-2 * day), NotAfter: t.start.Add(day)}
	switch origin := t.inputs.text("revoke.origin"); origin {
	case "imported":
	case "expired":
		template.NotAfter = t.start.Add(-day)
	case "foreign":
		issuer = newAuthority("foreign", t.keys.get("p256 foreign"), day, nil)
	default:
		t.prepare(post("revoke/roles/any", object{
			"key_type": "ec", "allow_any_name": true, "no_store": origin == "unstored", "generate_lease": origin == "leased",
		}))
		return t.prepare(post("revoke/sign/any", object{"csr": t.keys.csr(nil)}))
	}
	template.Subject.CommonName = usualName
	certificate := issuer.sign(template, t.keys.get(""))
	answer := response{Data: object{"certificate": encodePEM("CERTIFICATE", certificate.Raw),
		"serial_number": serialText(certificate.SerialNumber)}}
	return pair{answer, answer}
}

func (t *trial) revocation(issued response) request {
	serial, certificate := issued.text("serial_number"), issued.text("certificate")
	body := object{"serial_number": serial}
	switch t.inputs.text("revoke.by") {
	case "hyphens":
		body["serial_number"] = strings.ReplaceAll(serial, ":", "-")
	case "capitals":
		body["serial_number"] = strings.ToUpper(serial)
	case "plain hex":
		body["serial_number"] = strings.ReplaceAll(serial, ":", "")
	case "both":
		body["certificate"] = certificate
	case "certificate":
		body = object{"certificate": certificate}
	case "nothing":
		body = object{}
	}
	switch t.inputs.text("revoke.key") {
	case "own":
		body["private_key"] = privateKeyPEM(t.keys.get(""))
	case "other":
		body["private_key"] = privateKeyPEM(t.keys.get("p256 other"))
	default:
		return post("revoke/revoke", body)
	}
	return post("revoke/revoke-with-key", body)
}

// crlFacts tells whether a server's CRL is authentic and lists a certificate.
func (t *trial) crlFacts(from server, issued response) facts {
	_, der := decodeFile(t.require(from, get("revoke/issuer/default/crl")).text("crl"), "CRL")
	crl, err := x509.ParseRevocationList(der)
	if err != nil {
		return facts{"crl": err.Error()}
	}
	listed := false
	for _, entry := range crl.RevokedCertificateEntries {
		listed = listed || serialText(entry.SerialNumber) == issued.text("serial_number")
	}
	return facts{"crl.lists_certificate": listed,
		"crl.verifies": crl.CheckSignatureFrom(t.rootAuthority().certificate) == nil}
}
