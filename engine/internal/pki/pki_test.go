package pki

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

type (
	values = engine.Values
	list   = []string
)

// testMount has an EC root that lasts for 20 hours.
type testMount struct {
	*enginetest.TestMount
	root *x509.Certificate
}

func newMount(t *testing.T) testMount {
	m := testMount{TestMount: enginetest.New(t, New())}
	m.root = m.certify("root/generate/internal", values{"common_name": "Root", "key_type": "ec", "ttl": 20 * time.Hour})
	return m
}

func with(base, more values) values {
	all := maps.Clone(base)
	maps.Copy(all, more)
	return all
}

// setRole writes the role "r", which has EC keys.
func (m testMount) setRole(fields values) {
	m.Helper()
	m.Write("roles/r", with(values{"key_type": "ec"}, fields))
}

// certify writes to a path that answers with a certificate.
func (m testMount) certify(path string, v values) *x509.Certificate {
	m.Helper()
	block, _ := pem.Decode([]byte(m.Write(path, v)["certificate"].(string)))
	return must(x509.ParseCertificate(block.Bytes))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var testKey = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))

func csrOf(template x509.CertificateRequest) string {
	return toPEM(pemCSR, must(x509.CreateCertificateRequest(rand.Reader, &template, testKey)))
}

func pemOf(c *x509.Certificate) string { return toPEM(pemCertificate, c.Raw) }

func serialOf(c *x509.Certificate) string { return engine.SerialOf(c.SerialNumber).String() }

func TestEveryTypeOfIssuerSignsValidCertificates(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"allow_any_name": true, "use_pss": true, "policy_identifiers": list{
		`[{"oid":"1.2.3","cps":"https://example.com/cps","notice":"a, b"},{"oid":"1.2.4"}]`,
	}})
	for name, key := range map[string]values{
		"p256": {"key_type": "ec"}, "p384": {"key_type": "ec", "key_bits": int64(384)}, "ed25519": {"key_type": "ed25519"}, "rsa": {},
	} {
		root := m.certify("root/generate/internal", with(key, values{"common_name": "Same", "issuer_name": name}))
		c := m.certify("issuer/"+name+"/issue/r", values{"common_name": "Same", "other_sans": list{}})
		if err := c.CheckSignatureFrom(root); err != nil || !slices.Equal(c.AuthorityKeyId, root.SubjectKeyId) || len(c.Policies) != 2 {
			t.Errorf("%s: got %v, the key ID %x and the policies %v", name, err, c.AuthorityKeyId, c.Policies)
		}
		if want := x509.KeyUsageDigitalSignature | x509.KeyUsageKeyAgreement; c.KeyUsage != want {
			t.Errorf("%s: got the usage %b for an EC key, want %b", name, c.KeyUsage, want)
		}
	}
}

func TestKeysAreSealed(t *testing.T) {
	m := newMount(t)
	data := m.Write("root/generate/exported", values{"common_name": "Other", "key_type": "ec", "private_key_format": "pkcs8"})
	block, _ := pem.Decode([]byte(data["private_key"].(string)))
	m.NotStored(base64.StdEncoding.EncodeToString(block.Bytes))
	m.NotStored("PRIVATE KEY")
	m.Sealer = nil
	m.Refused(fsm.Unavailable, "no key", engine.Write, "keys/generate/internal", values{"key_type": "ec"})
}

func TestRoleReadsBack(t *testing.T) {
	m := newMount(t)
	special := values{
		"allow_token_displayname": false, "allow_globs_in_identity_templates": false, "no_store": false,
		"allowed_ip_sans_cidr": list{"10.0.0.0/8"}, "allowed_other_sans": list{"1.2.3;UTF8:*"}, "cn_validations": list{"email"},
		"key_usage": list{"digitalsignature"}, "ext_key_usage": list{"TimeStamping"}, "ext_key_usage_oids": list{"1.2.3"},
		"policy_identifiers": list{"1.2.4"}, "key_bits": int64(384), "signature_bits": int64(512),
		"not_before": "2020-01-01T00:00:00Z", "not_after": "2040-01-01T00:00:00Z", "not_after_bound": "forbid",
	}
	sent, want := values{}, values{}
	for _, g := range roleSchema.Groups {
		for _, f := range g.Fields {
			v := map[engine.Kind]any{
				engine.Text: "text", engine.Strings: list{"A", "b"}, engine.Boolean: f.Default != "true", engine.Seconds: time.Minute,
			}[f.Kind]
			if len(f.Choices) > 0 {
				v = f.Choices[1]
			} else if special.Has(f.Name) {
				v = special[f.Name]
			}
			if sent[f.Name], want[f.Name] = v, v; f.Kind == engine.Seconds {
				want[f.Name] = 60
			}
		}
	}
	m.Write("roles/r", sent)
	m.Must(engine.Patch, "roles/r", values{"ou": list{"patched", ""}})
	want["ou"] = list{"patched"}
	if got, want := must(json.Marshal(m.Must(engine.Read, "roles/r", nil))), must(json.Marshal(want)); string(got) != string(want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestRolesThatCannotBeEnforcedAreRefused(t *testing.T) {
	m := newMount(t)
	for text, fields := range map[string]values{
		"ext_key_usage must be one of": {"ext_key_usage": list{"ServerAuthentication"}, "server_flag": false, "client_flag": false},
		"needs an OID":                 {"ext_key_usage_oids": list{"1.2.x"}},
		"policy_identifiers":           {"policy_identifiers": list{"any"}},
		"no_store must be false":       {"no_store": true, "revoke_with_token": true},
		"key_bits of an RSA key":       {"key_bits": int64(1024)},
		"10.0.0.0/8":                   {"allowed_ip_sans_cidr": list{"10.0.0"}},
		"OID;UTF8:VALUE":               {"allowed_other_sans": list{"1.2.3:x"}},
		"cn_validations":               {"cn_validations": list{"disabled", "email"}},
		"not_after_bound":              {"not_after_bound": "never"},
		"longer than max_ttl":          {"ttl": 2 * time.Hour, "max_ttl": time.Hour},
	} {
		m.Refused(fsm.Invalid, text, engine.Write, "roles/r", fields)
	}
}

func TestLifetimes(t *testing.T) {
	m := newMount(t)
	in := func(d time.Duration) string { return m.Now.Time().Add(d).Format(time.RFC3339) }
	for _, tc := range []struct {
		role, request values
		want          time.Duration
		refusal       string
	}{
		{want: time.Hour},
		{role: values{"max_ttl": time.Minute}, want: time.Minute},
		{role: values{"max_ttl": 2 * time.Hour}, request: values{"ttl": 3 * time.Hour}, want: 2 * time.Hour},
		{role: values{"max_ttl": 2 * time.Hour}, request: values{"not_after": in(2 * time.Hour)}, want: 2 * time.Hour},
		{role: values{"max_ttl": 2 * time.Hour}, request: values{"not_after": in(3 * time.Hour)}, want: 2 * time.Hour},
		{role: values{"not_after_bound": "ttl-limited"}, request: values{"not_after": in(3 * time.Hour)}, refusal: "at most 1h"},
		{role: values{"not_after": in(5 * time.Hour)}, request: values{"not_after": in(9 * time.Hour)}, want: 5 * time.Hour},
		{role: values{"not_after_bound": "forbid"}, request: values{"not_after": in(time.Minute)}, refusal: "use ttl"},
		{role: values{"not_after_bound": in(time.Minute)}, refusal: "not_after_bound"},
		{role: values{"not_before_bound": "duration"}, request: values{"not_before": in(-time.Hour)}, refusal: "not_before_bound"},
		{request: values{"not_after": in(-time.Second)}, refusal: "past"},
		{request: values{"not_after": in(time.Hour), "ttl": time.Hour}, refusal: "cannot be combined"},
		{request: values{"ttl": 21 * time.Hour}, refusal: "beyond the expiration"},
	} {
		m.setRole(tc.role)
		request := with(values{"common_name": "localhost"}, tc.request)
		if tc.refusal != "" {
			m.Refused(fsm.Invalid, tc.refusal, engine.Write, "issue/r", request)
		} else if got := m.certify("issue/r", request).NotAfter.Sub(m.Now.Time()); got != tc.want {
			t.Errorf("role %v, request %v: got %v, want %v", tc.role, tc.request, got, tc.want)
		}
	}
}

func TestCSRGrantsNoPowerOfACA(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	extension := func(id asn1.ObjectIdentifier, v any) pkix.Extension {
		return pkix.Extension{Id: id, Value: must(asn1.Marshal(v))}
	}
	request := func(e pkix.Extension) values {
		subject := pkix.Name{CommonName: "localhost", Organization: list{"system:masters"}}
		return values{"csr": csrOf(x509.CertificateRequest{Subject: subject, ExtraExtensions: []pkix.Extension{e}})}
	}
	certSign := extension(oidKeyUsage, asn1.BitString{Bytes: []byte{4}, BitLength: 6})
	ocspSigning := extension(oidExtKeyUsage, []asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 9}})
	for _, e := range []pkix.Extension{caBasicConstraints, certSign, ocspSigning} {
		if c := m.certify("sign/r", request(e)); speaksForIssuer(c) || c.Subject.String() != "CN=localhost" {
			t.Errorf("sign with extension %v: got a certificate for %s that speaks for its issuer, or has more names", e.Id, c.Subject)
		}
	}
	if m.certify("sign-verbatim", with(request(caBasicConstraints), values{"issuer_ref": "default"})).IsCA {
		t.Error("sign-verbatim has made a CA")
	}
	m.Refused(fsm.Invalid, "speak for the issuer", engine.Write, "sign-verbatim", request(certSign))
	m.Refused(fsm.Invalid, "speak for the issuer", engine.Write, "sign-verbatim", request(ocspSigning))

	noConstraints := request(extension(oidNameConstraints, struct{}{}))
	ca := m.certify("root/sign-intermediate", with(noConstraints, values{"use_csr_values": true, "permitted_dns_domains": list{"example.com"}}))
	if !slices.Equal(ca.PermittedDNSDomains, list{"example.com"}) {
		t.Errorf("got the permitted domains %q, want those of the request", ca.PermittedDNSDomains)
	}
	m.Refused(fsm.Invalid, "excluded_dns_domains", engine.Write, "root/sign-intermediate",
		with(noConstraints, values{"excluded_dns_domains": list{"*.example.com"}}))

	block, _ := pem.Decode([]byte(request(certSign)["csr"].(string)))
	block.Bytes[len(block.Bytes)-1] ^= 1
	m.Refused(fsm.Invalid, "signature", engine.Write, "sign/r", values{"csr": toPEM(pemCSR, block.Bytes)})
	m.setRole(values{"key_bits": int64(384)})
	m.Refused(fsm.Invalid, "at least 384 bits", engine.Write, "sign/r", request(certSign))
}

// addIntermediate creates the issuer "sub" below the default one.
func (m testMount) addIntermediate(fields values) *x509.Certificate {
	m.Helper()
	csr := m.Write("intermediate/generate/internal", values{"common_name": "Sub", "key_type": "ec"})["csr"]
	c := m.certify("root/sign-intermediate", with(values{"csr": csr, "ttl": 24 * time.Hour}, fields))
	id := m.Write("intermediate/set-signed", values{"certificate": pemOf(c)})["imported_issuers"].([]issuerID)[0]
	m.Must(engine.Patch, "issuer/"+string(id), values{"issuer_name": "sub"})
	return c
}

func TestIntermediate(t *testing.T) {
	m := newMount(t)
	sub := m.addIntermediate(values{"max_path_length": int64(0)})
	if !sub.NotAfter.Equal(m.root.NotAfter) {
		t.Errorf("got the end %v, want that of the root", sub.NotAfter)
	}
	m.Is(m.Must(engine.Read, "issuer/sub/json", nil), "ca_chain", list{pemOf(sub), pemOf(m.root)})
	csr := csrOf(x509.CertificateRequest{Subject: pkix.Name{CommonName: "Below"}})
	m.Refused(fsm.Invalid, "cannot sign a CA", engine.Write, "issuer/sub/sign-intermediate", values{"csr": csr})
	m.Refused(fsm.Invalid, "already in use", engine.Write, "root/generate/internal", values{"common_name": "X", "issuer_name": "sub"})
	m.Refused(fsm.Invalid, "delete the issuer first", engine.Delete, "key/default", nil)
	if got := len(m.Certificates.Issuers); got != 2 {
		t.Errorf("got %d issuers for the notices of expiry, want 2", got)
	}

	m.Refused(fsm.Invalid, "not the default issuer", engine.Write, "sign-verbatim", values{"csr": csr, "issuer_ref": "sub"})
	m.Refused(fsm.Invalid, "/revoke", engine.Write, "revoke", values{"serial_number": serialOf(sub)})
	m.Write("issuer/sub/revoke", nil)
	m.wantCRL("crl", m.root, sub)
	m.Write("issuer/sub", values{"issuer_name": "sub"})
	m.Refused(fsm.Invalid, "revoked", engine.Write, "issuer/sub/sign-verbatim", values{"csr": csr})
	m.Refused(fsm.Invalid, "revoked", engine.Patch, "issuer/sub", values{"usage": list{usageIssuing}})
}

func TestImportRefusesWhatItCannotUse(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	key := string(pem.EncodeToMemory(must(marshalPrivateKey(crypto.Signer(testKey), false))))
	for text, bundle := range map[string]string{
		"PEM block":         "",
		"damaged":           pemOf(m.root) + pemOf(m.root)[:100],
		"not that of a CA":  pemOf(m.certify("issue/r", values{"common_name": "localhost"})),
		"only certificates": key,
		"unencrypted":       toPEM("ENCRYPTED PRIVATE KEY", []byte("x")),
	} {
		m.Refused(fsm.Invalid, text, engine.Write, "issuers/import/cert", values{"pem_bundle": bundle})
	}
}

func TestRSAKeyIsGeneratedOnceInACPUSlot(t *testing.T) {
	t.Parallel()
	slots := 0
	rq := &engine.Request{Rand: rand.Reader, Memo: &engine.Memo{}}
	rq.Client.WaitForCPU = func(context.Context) (func(), error) { slots++; return func() {}, nil }
	spec := keySpec{keyRSA, minRSABits}
	if first, retry := must(newPrivateKey(t.Context(), rq, spec)), must(newPrivateKey(t.Context(), rq, spec)); first != retry || slots != 1 {
		t.Errorf("got the same key: %t, in %d slots, want true and 1", first == retry, slots)
	}
}

// BenchmarkCreateCertificate shows what createCertificate saves.
func BenchmarkCreateCertificate(b *testing.B) {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "a.example.com"}, DNSNames: list{"a.example.com"}}
	b.Run("x509", func(b *testing.B) {
		for b.Loop() {
			must(x509.CreateCertificate(rand.Reader, c, c, testKey.Public(), testKey))
		}
	})
	b.Run("unverified", func(b *testing.B) {
		for b.Loop() {
			must(createCertificate(rand.Reader, c, c, testKey.Public(), testKey))
		}
	})
}

func TestRepeatedRootIsRefused(t *testing.T) {
	m := newMount(t)
	again := values{"common_name": "Root", "key_type": "ec"}
	for _, path := range []string{"root/generate/internal", "root/generate/exported", "issuers/generate/root/internal"} {
		m.Refused(fsm.Invalid, "root/rotate", engine.Write, path, with(again, nil))
	}
	for _, name := range []string{"ROOT", "Root ", "\u00a0Root", "\uff32oot"} {
		m.Refused(fsm.Invalid, "root/rotate", engine.Write, "root/generate/existing", values{"common_name": name})
	}
	if issuers, keys := m.Keys(issuerPrefix), m.Keys(keyPrefix); issuers != 1 || keys != 1 {
		t.Errorf("got %d issuers and %d keys, want one of each", issuers, keys)
	}

	unit := with(again, values{"ou": list{"b c", "a a"}, "country": list{"NO"}, "serial_number": "1"})
	m.Write("root/generate/internal", with(unit, nil))
	m.Refused(fsm.Invalid, "root/rotate", engine.Write, "root/generate/internal", with(unit, nil))
	m.Refused(fsm.Invalid, "root/rotate", engine.Write, "root/generate/internal", with(unit, values{"ou": list{"a  a", "B C"}}))
	m.Write("root/generate/internal", with(unit, values{"ou": list{"bc", "aa"}}))
	m.Write("root/generate/internal", with(again, values{"issuer_name": "second"}))
	m.Refused(fsm.Invalid, "already in use", engine.Write, "root/generate/internal", with(again, values{"issuer_name": "second"}))
	m.Is(m.Write("root/rotate/internal", with(again, nil)), "issuer_name", nextIssuer)
}

func TestRootThatHasEndedCanBeGeneratedAgain(t *testing.T) {
	m := newMount(t)
	again := values{"common_name": "Root", "key_type": "ec", "ttl": time.Hour}
	m.Write("issuer/default/revoke", nil)
	m.wantDefault(m.Write("root/generate/internal", with(again, nil))["issuer_id"])
	m.Now = m.Now.Add(2 * time.Hour)
	m.wantDefault(m.Write("root/generate/internal", with(again, nil))["issuer_id"])
}

func (m testMount) wantDefault(id any) {
	m.Helper()
	m.Is(m.Must(engine.Read, "config/issuers", nil), "default", id)
}

func TestRootWithoutAKeyCanBeGeneratedAgain(t *testing.T) {
	m := newMount(t)
	m.Must(engine.Delete, "root", nil)
	id := m.Write("issuers/import/cert", values{"pem_bundle": pemOf(m.root)})["imported_issuers"].([]issuerID)[0]
	m.Write("config/issuers", values{"default": string(id)})
	m.wantDefault(m.Write("root/generate/internal", values{"common_name": "Root", "key_type": "ec"})["issuer_id"])
}

func TestNewIssuerThatDoesNotSignSaysSo(t *testing.T) {
	m := newMount(t)
	m.Warns("root/generate/internal", values{"common_name": "Root", "key_type": "ec", "issuer_name": "again", "ttl": time.Hour},
		"does not sign yet")
	signed := func() values {
		csr := m.Write("intermediate/generate/internal", values{"common_name": "Sub", "key_type": "ec"})["csr"]
		return values{"certificate": pemOf(m.certify("root/sign-intermediate", values{"csr": csr, "ttl": time.Hour}))}
	}
	m.Warns("intermediate/set-signed", signed(), "config/issuers")
	m.Write("config/issuers", values{"default_follows_latest_issuer": true})
	m.Warns("intermediate/set-signed", signed())
}

func TestRepeatedImportDoesNotUndoARotation(t *testing.T) {
	m := newMount(t)
	m.Write("config/issuers", values{"default_follows_latest_issuer": true})
	old := m.Write("root/generate/exported", values{"common_name": "Old", "key_type": "ec", "format": "pem_bundle"})
	bundle, key := values{"pem_bundle": old["certificate"]}, values{"pem_bundle": old["private_key"]}
	issuerPath, id := "issuer/"+string(old["issuer_id"].(issuerID)), string(old["key_id"].(keyID))
	next := m.Write("root/rotate/internal", values{"common_name": "Next", "key_type": "ec"})["issuer_id"]

	m.Must(engine.Delete, issuerPath, nil)
	m.Write("config/ca", with(bundle, nil))
	m.wantDefault(next)

	m.Must(engine.Delete, issuerPath, nil)
	m.Must(engine.Delete, "key/"+id, nil)
	m.Refused(fsm.Invalid, "was deleted", engine.Write, "config/ca", with(bundle, nil))
	m.Refused(fsm.Invalid, "was deleted", engine.Write, "issuers/import/bundle", with(bundle, nil))
	m.Refused(fsm.Invalid, "key_name=restored-"+id, engine.Write, "keys/import", with(key, values{"key_name": "old"}))
	m.Write("keys/import", with(key, values{"key_name": "restored-" + id}))
	m.Write("config/ca", with(bundle, nil))
	m.wantDefault(next)

	m.Must(engine.Delete, "root", nil)
	other := m.Write("root/generate/exported", values{"common_name": "Other", "key_type": "ec", "format": "pem_bundle"})
	m.Refused(fsm.Invalid, "was deleted", engine.Write, "config/ca", with(bundle, nil))
	m.Must(engine.Delete, "root", nil)
	m.Write("config/ca", values{"pem_bundle": other["certificate"]})
	m.Write("config/ca", with(bundle, nil))
	m.wantDefault(old["issuer_id"])
}

func TestRepeatedImportOfARevokedIssuerKeepsTheDefault(t *testing.T) {
	m := newMount(t)
	m.Write("config/issuers", values{"default_follows_latest_issuer": true})
	old := m.Write("root/generate/exported", values{"common_name": "Old", "key_type": "ec", "format": "pem_bundle"})
	m.Write("issuer/default/revoke", nil)
	m.Must(engine.Delete, "issuer/default", nil)
	next := m.Write("root/rotate/internal", values{"common_name": "Next", "key_type": "ec"})
	m.Write("config/ca", values{"pem_bundle": old["certificate"]})
	m.Is(m.Must(engine.Read, "config/issuers", nil), "default", next["issuer_id"])
}
