package pki

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

func domains(flags string, allowed ...string) values {
	role := values{"allowed_domains": allowed, "allow_localhost": false}
	for flag := range strings.FieldsSeq(flags) {
		role[strings.TrimPrefix(flag, "!")] = flag[0] != '!'
	}
	return role
}

func TestCommonNames(t *testing.T) {
	m := newMount(t)
	const template = "allowed_domains_template allow_bare_domains "
	for _, tc := range []struct {
		role             values
		entity           string
		allowed, refused list
	}{
		{
			role:    domains("allow_subdomains", "Example.com", ""),
			allowed: list{"a.example.com", "A.EXAMPLE.com", "*.example.com", "w*.example.com", "bücher.example.com", "x@a.example.com"},
			refused: list{
				"example.com", "aexample.com", ".example.com", "a..example.com", "a.example.com.", "a.", "a.*.example.com",
				"**.example.com", "x@example.com", "x@*.example.com", "x@y@a.example.com", "@a.example.com", "a_b.example.com",
				"example.org\x00.example.com", "example.org/.example.com", " a.example.com", "a。example.com", "ａ.example.com",
				strings.Repeat("a", 64) + ".example.com",
			},
		},
		{
			role:    domains("allow_bare_domains", "bücher.example", "kelvin.example", "ann@example.com"),
			allowed: list{"xn--bcher-kva.example", "BüCHER.example", "x@kelvin.example", "ann@EXAMPLE.com"},
			refused: list{"\u212aelvin.example", "*.kelvin.example", "bob@example.com", "Ann@example.com", "example.com"},
		},
		{
			role:    domains("allow_glob_domains !allow_wildcard_certificates", "web-*.example.com", "*@example.org"),
			allowed: list{"WEB-1.example.com", "x@example.org"},
			refused: list{"web-*.example.com", "web-1@db.example.com", "example.org", "x@a.example.org"},
		},
		{
			role:    domains("allow_glob_domains !enforce_hostnames", "system:node:*", "*.example.com"),
			allowed: list{"system:node:a", "a_b.example.com"},
			refused: list{"System:node:a", "system:node:a\n", "a.example.com."},
		},
		{role: domains("allow_localhost"), allowed: list{"localhost", "*.localhost"}, refused: list{"*.localdomain", "a.localhost", ""}},
		{
			role:    domains("allow_glob_domains", "web-*", "db.*", "*.example.com"),
			allowed: list{"web-x.com", "web-x.com.", "x@a.example.com"}, refused: list{"ceo@web-x.com", "db."},
		},
		{role: domains("allow_subdomains", "example.com."), allowed: list{"a.example.com."}, refused: list{"a.example.com.."}},
		{role: domains("allow_any_name"), allowed: list{"*.ingress.consul.", "Émile", "見本\u3000太郎"}, refused: list{".", "a b"}},
		{
			role:    domains("allow_any_name !enforce_hostnames"),
			allowed: list{"Ann\u00a0B. Smith ", "علی\u200cرضا"}, refused: list{"a\u202eb", "a\nb"},
		},
		{role: domains(template, "{{identity.entity.name}}"), entity: "bob.", refused: list{"bob.", "bob"}},
		{role: domains(template+"!enforce_hostnames", "{{identity.entity.name}}"), entity: "bob ", refused: list{"bob "}},
		{role: domains(template, "{{identity.entity.name"), entity: "bob", refused: list{"bob"}},
		{role: domains("allow_any_name !allow_wildcard_certificates !enforce_hostnames"), refused: list{"*", "*.com", "*.example.com."}},
		{role: with(domains("allow_any_name"), values{"cn_validations": list{"email"}}), allowed: list{"a@b"}, refused: list{"b"}},
		{role: with(domains(""), values{"cn_validations": list{"disabled"}}), allowed: list{"Ann Smith"}, refused: list{"example.com"}},
		{
			role: domains(template, "{{identity.entity.name}}.example.com", "{{identity.entity.name}}"), entity: "ann",
			allowed: list{"ann.example.com", "Ann.example.com", "ann"}, refused: list{"bob.example.com", "Ann"},
		},
		{role: domains(template+"allow_glob_domains", "{{identity.entity.name}}.example.com"), entity: "*", refused: list{"*.example.com", "a.example.com"}},
		{
			role: domains(template+"allow_subdomains !enforce_hostnames", "{{identity.entity.name}}.example.com"), entity: "smith",
			allowed: list{"smith.example.com", "a.smith.example.com"},
			refused: list{"bob.example.com@smith.example.com", "bob.example.com@a b.smith.example.com"},
		},
		{role: domains(template, "{{identity.entity.name}}.example.com"), entity: "ann.smith", allowed: list{"ann.smith.example.com"}},
		{
			role: domains(template+"allow_subdomains", "{{identity.entity.name}}.example.com", "example.org"), entity: "ann.smith",
			allowed: list{"example.org"}, refused: list{"ann.smith.example.com", "a.ann.smith.example.com"},
		},
		{role: domains(template+"allow_subdomains", "{{identity.entity.name}}"), entity: "a.b@example.com", allowed: list{"a.b@example.com"}},
		{role: domains(template+"allow_glob_domains", "{{identity.entity.name}}-*.example.com"), entity: "web-a", refused: list{"web-a-1.example.com"}},
		{role: domains(template+"allow_glob_domains", "*.{{identity.entity.name}}.example.com"), entity: "web-a", allowed: list{"x.web-a.example.com"}},
		{role: domains(template, "{{identity.entity.name}}"), entity: "example.com", refused: list{"ann@example.com"}},
		{role: domains(template, "{{identity.entity.name}}"), entity: "ann@example.com", allowed: list{"ann@example.com"}},
		{role: domains(template, "{{identity.entity.name}}"), entity: "a.example,b.example", refused: list{"a.example", "b.example"}},
		{role: domains(template+"allow_glob_domains", "*{{identity.entity.name}}example.com"), refused: list{"example.com", "a.example.com"}},
	} {
		m.setRole(tc.role)
		m.Identity = enginetest.Identity{"identity.entity.name": tc.entity}
		for _, name := range slices.Concat(tc.allowed, tc.refused) {
			csr := csrOf(x509.CertificateRequest{Subject: pkix.Name{CommonName: name}})
			for path, request := range map[string]values{"issue/r": {"common_name": name}, "sign/r": {"csr": csr}} {
				if _, err := m.Do(engine.Write, path, request); (err == nil) != slices.Contains(tc.allowed, name) {
					t.Errorf("role %v, %s for %q: got the error %v, want the opposite", tc.role, path, name, err)
				}
			}
		}
	}
}

func TestNoPatternMatchesAnIrregularName(t *testing.T) {
	for uri, glob := range map[string]string{
		"//example.org/.example.com":     "*.example.com",
		"example.org/.example.com":       "*.example.com",
		"//example.org/://example.com/":  "*://example.com/*",
		"spiffe://a/?x, URI:spiffe://b/": "spiffe://a/*",
	} {
		for entry, want := range map[string]bool{glob: false, "*": true, uri: true} {
			if got := matchesURI(entry, uri); got != want {
				t.Errorf("%q for %q: got %t, want %t", entry, uri, got, want)
			}
		}
	}
	rules := nameRules{BareDomains: true, Subdomains: true, GlobDomains: true}
	for _, name := range []string{"example.org#.example.com", "example.org:.example.com", "a..example.com"} {
		for entry, want := range map[string]bool{"example.com": false, "*.example.com": false, "*": true, name: true} {
			if got := rules.allowsAltName([]allowedDomain{{pattern: pattern{text: entry}}}, name); got != want {
				t.Errorf("%q for %q: got %t, want %t", entry, name, got, want)
			}
		}
	}
}

func TestAlternativeNames(t *testing.T) {
	m := newMount(t)
	m.Identity = enginetest.Identity{"identity.entity.name": "ann"}
	m.setRole(with(domains("allow_subdomains allowed_uri_sans_template !require_cn", "example.com"), values{
		"allowed_uri_sans":     list{"spiffe://example.com/{{identity.entity.name}}/*", "https://*.example.com"},
		"allowed_ip_sans_cidr": list{"10.0.0.0/8"}, "allowed_other_sans": list{"1.2.3;utf8:*@example.com"},
		"allowed_user_ids": list{"u-*"},
	}))
	c := m.certify("issue/r", values{
		"alt_names": list{"Bücher.example.com", "", "x@a.example.com"}, "ip_sans": list{"::ffff:10.0.0.1"},
		"uri_sans": list{"spiffe://example.com/ann/job"}, "other_sans": list{"1.2.3;UTF8:ann@example.com"},
	})
	want := list{"xn--bcher-kva.example.com", "x@a.example.com", "spiffe://example.com/ann/job", "10.0.0.1"}
	if got := namesOf(c).alternatives(); !slices.Equal(got, want) {
		t.Errorf("got the names %q, want %q", got, want)
	}
	m.certify("sign/r", values{"csr": csrOf(x509.CertificateRequest{ExtraExtensions: c.Extensions})})

	otherName := func(value string) []pkix.Extension {
		_, extensions, _ := (&names{others: []otherName{must(parseOtherName("", value))}}).encode(subjectFields{})
		return extensions
	}
	for _, request := range []values{
		{"alt_names": list{"a.example.com", "example.org"}}, {"alt_names": list{"a b@a.example.com"}}, {"uri_sans": list{"https://a.example.com#"}},
		{"ip_sans": list{"::ffff:11.0.0.1"}}, {"ip_sans": list{"010.0.0.1"}},
		{"uri_sans": list{"spiffe://example.com/bob/job"}}, {"uri_sans": list{"spiffe://example.com/ann/../bob/job"}},
		{"uri_sans": list{"spiffe://example.com/ann/%2e%2e/bob"}}, {"uri_sans": list{"https://example.org/.example.com"}},
		{"uri_sans": list{"https://example.org#.example.com"}}, {"uri_sans": list{"https://example.org@a.example.com"}},
		{"other_sans": list{"1.2.4;UTF8:ann@example.com"}}, {"user_ids": list{"root"}}, {"serial_number": "1"},
		{"alt_names": slices.Repeat(list{"a.example.com"}, maxNames+1)},
	} {
		m.Refused(fsm.Invalid, "", engine.Write, "issue/r", request)
	}
	for _, csr := range []x509.CertificateRequest{
		{DNSNames: list{"example.org"}}, {EmailAddresses: list{"x@example.org"}}, {IPAddresses: []net.IP{{11, 0, 0, 1}}},
		{URIs: []*url.URL{{Scheme: "spiffe", Host: "example.org"}}}, {ExtraExtensions: otherName("1.2.3;UTF8:x@example.org")},
		{Subject: pkix.Name{SerialNumber: "1"}}, {Subject: pkix.Name{ExtraNames: []pkix.AttributeTypeAndValue{{Type: oidUserID, Value: "root"}}}},
	} {
		m.Refused(fsm.Invalid, "not allowed by this role", engine.Write, "sign/r", values{"csr": csrOf(csr)})
	}
}

func TestURIsOfOneCallerAreNotAmongThoseOfAnother(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"require_cn": false, "allowed_uri_sans_template": true, "allowed_uri_sans": list{
		"spiffe://example.com/{{identity.entity.name}}", "spiffe://example.com/{{identity.entity.name}}/*",
	}})
	m.Identity = enginetest.Identity{"identity.entity.name": "ann.smith"}
	m.certify("issue/r", values{"uri_sans": list{"spiffe://example.com/ann.smith/job"}})
	m.Identity = enginetest.Identity{"identity.entity.name": "ann/job"}
	for _, uri := range []string{"spiffe://example.com/ann/job", "spiffe://example.com/ann/job/1"} {
		m.Refused(fsm.Invalid, "contains a separator", engine.Write, "issue/r", values{"uri_sans": list{uri}})
	}
}

// FuzzParseHost checks that a parsed name is plain ASCII, and that it parses to itself.
func FuzzParseHost(f *testing.F) {
	for _, seed := range []string{"A.example.com", "*.bücher.example", "x@y", "xn--*.a", "a.", "\u212a"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		h, ok := parseHost(text)
		if again, valid := parseHost(h.String()); ok && (!valid || again != h || !isGraphicASCII(h.String())) {
			t.Errorf("%q: got %+v, and then %+v", text, h, again)
		}
	})
}

// FuzzCSRNames checks that no extension gives a certificate a name outside the role.
func FuzzCSRNames(f *testing.F) {
	_, seed, _ := (&names{dns: list{"a.example.com"}, others: []otherName{{oidUserID, "x"}}}).encode(subjectFields{})
	f.Add("a.example.com", seed[0].Value)
	rules := nameRules{nameSources: nameSources{true, true, ""}, Domains: list{"example.com"}, Subdomains: true, Hostnames: true}
	f.Fuzz(func(t *testing.T, common string, extension []byte) {
		der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
			Subject: pkix.Name{CommonName: common}, ExtraExtensions: []pkix.Extension{{Id: oidAltNames, Value: extension}},
		}, testKey)
		rq := &engine.Request{Values: values{"csr": toPEM(pemCSR, der)}}
		csr, _, parseErr := parseCSR(rq)
		if err != nil || parseErr != nil {
			return
		}
		if n, err := requestedNames(rq, csr, rules.nameSources); err == nil && rules.allow(&rq.Client, n) == nil {
			for _, name := range n.alternatives() {
				if !strings.HasSuffix(name, ".example.com") {
					t.Errorf("got the name %q", name)
				}
			}
		}
	})
}

func TestRemovingTheNetworksOfARoleOpensNoAddress(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"allowed_ip_sans_cidr": list{"10.0.0.0/8"}})
	m.Refused(fsm.Invalid, "allow_ip_sans=false", engine.Write, "roles/r", values{"allowed_domains": list{"example.com"}})
	m.setRole(values{"allow_ip_sans": false})
}

func TestRoleAllowsIPAddressesOnlyIfItSaysSo(t *testing.T) {
	for name, tc := range map[string]struct {
		writes []values
		want   bool
	}{
		"one domain":               {[]values{nil}, false},
		"asked for":                {[]values{{"allow_ip_sans": true}}, true},
		"networks":                 {[]values{{"allowed_ip_sans_cidr": list{"10.0.0.0/8"}}}, true},
		"any name":                 {[]values{{"allow_any_name": true}}, true},
		"any name, but no address": {[]values{{"allow_any_name": true, "allow_ip_sans": false}}, false},
		"a rewrite keeps true":     {[]values{{"allow_ip_sans": true}, nil}, true},
		"a rewrite keeps false":    {[]values{nil, {"allow_any_name": true}}, false},
		"a rewrite sets false":     {[]values{{"allow_ip_sans": true}, {"allow_ip_sans": false}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMount(t)
			for _, fields := range tc.writes {
				m.setRole(with(values{"allowed_domains": list{"example.com"}, "allow_bare_domains": true}, fields))
			}
			csr := csrOf(x509.CertificateRequest{IPAddresses: []net.IP{{10, 0, 0, 1}}})
			for path, v := range map[string]values{"issue/r": {"ip_sans": list{"10.0.0.1"}}, "sign/r": {"csr": csr}} {
				v["common_name"] = "example.com"
				if tc.want {
					m.Write(path, v)
				} else {
					m.Refused(fsm.Invalid, "allow_ip_sans=true", engine.Write, path, v)
				}
			}
		})
	}
}
