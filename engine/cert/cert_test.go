package cert

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"maps"
	"math/big"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/test/testservices"
)

type values = engine.Values

// testMount is a mount with an entry "web" that trusts ca.
type testMount struct {
	*enginetest.TestMount
	ca *testservices.Authority
}

func newTestMount(t *testing.T, more values) *testMount {
	t.Helper()
	w := &testMount{TestMount: enginetest.New(t, New())}
	w.ca = w.authority("root")
	v := values{"certificate": w.ca.PEM(), "token_policies": []string{"p"}, "token_ttl": time.Minute}
	maps.Copy(v, more)
	w.Write("certs/web", v)
	return w
}

func (w *testMount) authority(name string) *testservices.Authority {
	return testservices.NewAuthority(w.T, name, w.Now.Time())
}

// presentCert sets the client certificate of later requests. c may be nil.
func (w *testMount) presentCert(c *tls.Certificate) {
	w.Helper()
	w.TLS = new(tls.ConnectionState)
	if c != nil {
		w.TLS = testservices.State(w.T, c)
	}
}

// wantLogin asserts that a login with c matches the given entry. If entry is empty, it asserts an
// error that contains text.
func (w *testMount) wantLogin(entry, text string, c *tls.Certificate, v values) {
	w.Helper()
	w.presentCert(c)
	rs, err := w.Do(engine.Write, "login", v)
	if entry == "" {
		w.Fails(fsm.Invalid, text, err)
		return
	}
	if err != nil || rs.Login.Metadata["cert_name"] != entry {
		w.Errorf("%v: got %+v, %v, want a login by %s", v, rs, err, entry)
	}
}

const (
	untrusted = "invalid certificate or no client certificate supplied"
	noMatch   = "no chain matching all constraints could be found for this login certificate"
)

func TestLogin(t *testing.T) {
	w := newTestMount(t, values{"allowed_metadata_extensions": []string{"1.2.3.4"}, "display_name": "Web"})
	c := w.ca.Issue("bob", extension("blue"), func(c *x509.Certificate) { c.SerialNumber, c.SubjectKeyId = big.NewInt(77), []byte{10, 255} })
	w.presentCert(c)
	l := w.Login(nil)
	if l.Alias != "bob" || l.DisplayName != "Web" || l.TTL != time.Minute || l.Policies[0] != "p" {
		t.Errorf("login: %+v", l)
	}
	for name, want := range map[string]string{"cert_name": "web", "common_name": "bob", "serial_number": "77", "subject_key_id": "0a:ff", "1-2-3-4": "blue"} {
		if got := l.Metadata[name]; got != want {
			t.Errorf("metadata %s is %q, want %q", name, got, want)
		}
	}
	w.Write("config", values{"enable_identity_alias_metadata": true})
	if enabled := w.Login(nil); l.AliasData != nil || enabled.AliasData["1-2-3-4"] != "blue" {
		t.Errorf("the alias has the metadata %v by default and %v if enabled, want none and the certificate's", l.AliasData, enabled.AliasData)
	}
	workload := func(c *x509.Certificate) { c.URIs = []*url.URL{{Scheme: "spiffe", Host: "grove", Path: "/web"}} }
	w.presentCert(w.ca.Issue("", workload))
	if l := w.Login(nil); l.Alias != "spiffe://grove/web" {
		t.Errorf("without a common name the alias is %q", l.Alias)
	}
}

// extension returns an option that adds a string extension with OID 1.2.3.4 to a certificate.
func extension(text string) func(c *x509.Certificate) {
	return func(c *x509.Certificate) {
		b, err := asn1.Marshal(text)
		if err != nil {
			panic(err) // strings always marshal
		}
		c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: asn1.ObjectIdentifier{1, 2, 3, 4}, Value: b})
	}
}

// A rejected certificate gets the same error whether or not the named entry exists.
func TestRejectedCertificates(t *testing.T) {
	w := newTestMount(t, values{"allowed_common_names": []string{"bob"}})
	w.Write("certs/other", values{"certificate": w.authority("another root").PEM()})
	now := w.Now.Time()
	revoked := w.ca.Issue("bob")
	w.Write("crls/lost", values{"crl": w.ca.Revoke(w.ca.Issue("x").Leaf, revoked.Leaf, w.ca.Issue("y").Leaf)})
	limited := w.ca.Below("limited", func(c *x509.Certificate) {
		c.PermittedDNSDomains, c.PermittedDNSDomainsCritical = []string{"a.example"}, true
	})
	inDomain := func(name string) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.DNSNames = []string{name} }
	}
	bare := w.ca.Below("unsent").Issue("bob")
	bare.Certificate = bare.Certificate[:1]
	for desc, c := range map[string]struct {
		cert *tls.Certificate
		text string
	}{
		"valid":                      {w.ca.Issue("bob"), ""},
		"valid with an intermediate": {w.ca.Below("middle").Issue("bob"), ""},
		"in the domain":              {limited.Issue("bob", inDomain("x.a.example")), ""},
		"none":                       {nil, "client certificate must be supplied"},
		// same name, different key
		"unknown issuer":     {w.authority("root").Issue("bob"), untrusted},
		"missing link":       {bare, untrusted},
		"expired":            {w.ca.Issue("bob", func(c *x509.Certificate) { c.NotAfter = now.Add(-time.Second) }), "certificate has expired or is not yet valid"},
		"not yet":            {w.ca.Issue("bob", func(c *x509.Certificate) { c.NotBefore = now.Add(time.Second) }), "certificate has expired or is not yet valid"},
		"server certificate": {w.ca.Issue("bob", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }), "incompatible key usage"},
		"out of domain":      {limited.Issue("bob", inDomain("b.example")), "not permitted by any constraint"},
		"revoked":            {revoked, noMatch},
		"other common name":  {w.ca.Issue("eve"), noMatch},
	} {
		entry := "web"
		if c.text != "" {
			entry = ""
		}
		t.Log(desc)
		w.wantLogin(entry, c.text, c.cert, values{})
		w.wantLogin(entry, c.text, c.cert, values{"name": "WEB"})
		for _, name := range []string{"other", "none"} {
			w.wantLogin("", cmp.Or(c.text, noMatch), c.cert, values{"name": name})
		}
	}
	w.TLS = nil
	w.Refused(fsm.Invalid, "tls connection required", engine.Write, "login", nil)
	w.presentCert(w.ca.Issue("bob"))
	w.Write("certs/web", values{"token_bound_cidrs": []string{"10.0.0.0/8"}})
	w.Forbidden("login", nil)
}

// Each constraint accepts a matching certificate and rejects any other.
func TestConstraints(t *testing.T) {
	w := newTestMount(t, nil)
	c := w.ca.Issue("web-1.example", extension("blue"), func(c *x509.Certificate) {
		c.DNSNames, c.EmailAddresses, c.URIs = []string{"a.example", "b.example"}, []string{"ops@example"}, []*url.URL{{Scheme: "spiffe", Host: "grove", Path: "/web"}}
		c.Subject.OrganizationalUnit = []string{"dev", "ops"}
	})
	for field, patterns := range map[string][2]string{
		"allowed_names":                {"b.*", "spiffe://*"}, // allowed_names ignores URIs
		"allowed_common_names":         {"web-*.example", "a.example"},
		"allowed_dns_sans":             {"b.example", "web-1.example"},
		"allowed_email_sans":           {"ops@*", "*@other"},
		"allowed_uri_sans":             {"spiffe://grove/*", "spiffe://elm/*"},
		"allowed_organizational_units": {"ops", "op"},
		"required_extensions":          {"1.2.3.4:b*e", "1.2.3.4:red"},
	} {
		w.Write("certs/web", values{field: []string{patterns[0]}})
		w.wantLogin("web", "", c, nil)
		w.Write("certs/web", values{field: []string{patterns[1]}})
		w.wantLogin("", noMatch, c, nil)
		w.Write("certs/web", values{field: []string{}})
	}
	for text, entry := range map[string]string{"hex:1.2.3.4:*626C7565": "web", "hex:1.2.3.4:626c7565": "", "1.2.3.5:*": ""} {
		w.Write("certs/web", values{"required_extensions": []string{"1.2.3.4:*", text}})
		w.wantLogin(entry, noMatch, c, nil)
	}
	w.Refused(fsm.Invalid, "neither OID:PATTERN nor hex:OID:PATTERN", engine.Write, "certs/web", values{"required_extensions": []string{"1.2.3.4"}})
}

// If several entries match, a pinned entry wins, then the first by name. The order of creation does
// not matter.
func TestEntryPrecedence(t *testing.T) {
	w := newTestMount(t, nil)
	c := w.ca.Issue("bob")
	for _, name := range []string{"b", "z", "a"} {
		w.Write("certs/"+name, values{"certificate": w.ca.PEM()})
	}
	w.wantLogin("a", "", c, nil)
	w.wantLogin("z", "", c, values{"name": "z"})
	w.Write("certs/y", values{"certificate": testservices.PEM(c.Leaf)})
	w.wantLogin("y", "", c, nil)
	w.wantLogin("a", "", w.ca.Issue("bob"), nil)
	w.Lists("certs", "a", "b", "web", "y", "z")
}

// An entry with client certificates accepts exactly those, and no others from the same issuer.
func TestPinned(t *testing.T) {
	w := newTestMount(t, nil)
	w.Must(engine.Delete, "certs/web", nil)
	one, two := w.ca.Issue("one"), w.ca.Issue("two")
	w.Write("certs/pin", values{"certificate": testservices.PEM(one.Leaf, two.Leaf, w.ca.Cert)})
	w.wantLogin("pin", "", one, nil)
	w.wantLogin("pin", "", two, nil)
	w.wantLogin("", untrusted, w.ca.Issue("one"), nil)
	w.wantLogin("", untrusted, w.ca.Issue("one", func(c *x509.Certificate) { c.SerialNumber = one.Leaf.SerialNumber }), nil)
	w.Now = w.Now.Add(25 * time.Hour)
	w.wantLogin("", "expired", one, nil)
}

func TestEntries(t *testing.T) {
	w := newTestMount(t, values{"allowed_dns_sans": []string{"a"}, "policies": []string{"P"}})
	got := w.Must(engine.Read, "certs/WEB", nil)
	w.Is(got, "certificate", w.ca.PEM())
	w.Is(got, "display_name", "web")
	w.Is(got, "allowed_dns_sans", []string{"a"})
	w.Is(got, "allowed_names", []string{})
	w.Is(got, "token_ttl", int64(60))
	rs, err := w.Do(engine.Write, "certs/web", values{"token_max_ttl": 48 * time.Hour})
	if err != nil || !strings.Contains(strings.Join(rs.Warnings, "\n"), "Given max_ttl of 48h0m0s") {
		t.Errorf("TTL above the mount's maximum: %+v, %v", rs, err)
	}
	leaf := func(usage x509.ExtKeyUsage) string {
		return testservices.PEM(w.ca.Issue("x", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }).Leaf)
	}
	for text, v := range map[string]values{
		"failed to parse certificate: want":           {"certificate": "nonsense"},
		"failed to parse certificate: block 2":        {"certificate": w.ca.PEM() + w.ca.Revoke()},
		"should have TLS client authentication":       {"certificate": leaf(x509.ExtKeyUsageServerAuth)},
		"certificate 2 is not a CA":                   {"certificate": w.ca.PEM() + leaf(x509.ExtKeyUsageClientAuth)},
		"ocsp_servers_override: \"x\" is not an http": {"ocsp_servers_override": []string{"x"}},
		"ocsp_ca_certificates: want a PEM block":      {"ocsp_ca_certificates": "x"},
		"ocsp_max_retries: 11 is not between 0":       {"ocsp_max_retries": int64(11)},
		"'token_ttl' cannot be greater than 'token_":  {"token_ttl": 72 * time.Hour},
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "certs/web", v)
	}
	w.Write("certs/web", values{"ocsp_enabled": false, "ocsp_ca_certificates": ""})
	w.Refused(fsm.Invalid, "ttl should be shorter than max_ttl", engine.Write, "certs/web", values{"ttl": 2 * time.Hour, "max_ttl": time.Hour})
	w.Write("certs/web", values{"lease": time.Minute})
	w.Is(w.Must(engine.Read, "certs/web", nil), "token_ttl", int64(60))
	w.Write("certs/web", values{"lease": time.Hour, "token_ttl": time.Second})
	w.Is(w.Must(engine.Read, "certs/web", nil), "ttl", nil)
	w.Refused(fsm.Invalid, "failed to parse certificate", engine.Write, "certs/new", values{"token_ttl": time.Hour})
	w.Must(engine.Delete, "certs/web", nil)
	w.Refused(fsm.NotFound, "", engine.Read, "certs/web", nil)
}

// A login reads all entries in one transaction, which must also work in a full mount.
func TestFullMount(t *testing.T) {
	w := newTestMount(t, nil)
	web := w.Store.Find("cert/web").Value
	for i := range maxTrusted - 2 {
		w.Store = w.Store.Put(fmt.Sprintf("cert/x%d", i), storage.Entry{Value: web, Version: 1})
	}
	list := values{"crl": w.ca.Revoke()}
	w.Write("crls/one", list)
	w.Refused(fsm.Invalid, "at most 4000 entries and CRLs", engine.Write, "certs/new", values{"certificate": w.ca.PEM()})
	w.Refused(fsm.Invalid, "at most 4000 entries and CRLs", engine.Write, "crls/two", list)
	w.Write("crls/one", list)
	w.Write("certs/web", values{"token_policies": []string{"q"}})
	w.presentCert(w.ca.Issue("bob"))
	w.Login(nil)
	var c fsm.Transact
	if w.Last.Into(&c); len(c.Reads) > fsm.MaxTransactItems {
		t.Errorf("a login reads %d entries, a transaction has at most %d", len(c.Reads), fsm.MaxTransactItems)
	}
}

func TestCRLs(t *testing.T) {
	w := newTestMount(t, nil)
	middle := w.ca.Below("middle")
	bob, eve := w.ca.Issue("bob", func(c *x509.Certificate) { c.SerialNumber = big.NewInt(7) }), middle.Issue("eve")
	w.wantLogin("web", "", eve, nil)
	w.Write("crls/One", values{"crl": w.ca.Revoke(middle.Cert, bob.Leaf)})
	w.wantLogin("", noMatch, bob, nil)
	w.wantLogin("", noMatch, eve, nil) // its issuer is revoked
	serials, _ := w.Must(engine.Read, "crls/one", nil)["serials"].(map[string]any)
	if len(serials) != 2 || serials["7"] == nil {
		t.Errorf("serials: %v", serials)
	}
	w.Write("crls/one", values{"crl": w.ca.Revoke()})
	w.wantLogin("web", "", bob, nil)
	w.Lists("crls", "one")
	w.Must(engine.Delete, "crls/one", nil)
	for text, v := range map[string]values{
		"failed to parse CRL": {"crl": w.ca.PEM()}, "one of 'crl' or 'url' must be provided": {}, "url is not supported": {"url": "http://x"},
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "crls/one", v)
	}
	w.Refused(fsm.Invalid, "no such CRL one", engine.Read, "crls/one", nil)
	w.Refused(fsm.Invalid, "no such CRL one", engine.Delete, "crls/one", nil)
}

// A renewal needs the certificate of the login, unless disable_binding is set.
func TestRenew(t *testing.T) {
	w := newTestMount(t, nil)
	bob := w.ca.Issue("bob")
	w.presentCert(bob)
	l := w.Login(nil)
	renews := func(text string) {
		t.Helper()
		ttls, err := w.Renew(l)
		if text != "" {
			w.Fails(fsm.Invalid, text, err)
		} else if err != nil || ttls.TTL != time.Minute {
			t.Errorf("renewing: %+v, %v", ttls, err)
		}
	}
	renews("")
	w.presentCert(w.ca.Issue("bob"))
	renews("client identity during renewal not matching")
	w.presentCert(nil)
	renews("client certificate must be supplied")
	w.Write("config", values{"disable_binding": true})
	renews("")
	w.Write("config", values{"disable_binding": false})
	w.presentCert(bob)
	renews("")
	w.Write("crls/x", values{"crl": w.ca.Revoke(bob.Leaf)})
	renews(noMatch)
	w.Must(engine.Delete, "crls/x", nil)
	w.Write("certs/web", values{"token_policies": []string{"q"}})
	renews("policies have changed")
	w.Write("config", values{"disable_binding": true})
	w.Must(engine.Delete, "certs/web", nil)
	renews(`certificate entry "web" no longer exists`)
}

func TestConfig(t *testing.T) {
	w := newTestMount(t, nil)
	w.Is(w.Must(engine.Read, "config", nil), "disable_binding", false)
	w.Write("config", values{"enable_identity_alias_metadata": true})
	w.Is(w.Must(engine.Read, "config", nil), "enable_identity_alias_metadata", true)
	w.Warns("config", values{"enable_identity_alias_metadata": false, "ocsp_cache_size": int64(100)}, "ocsp_cache_size")
}

func TestSavedFilesAreStoredAsRegularPEM(t *testing.T) {
	w := newTestMount(t, nil)
	w.Write("certs/saved", values{"certificate": "\ufeff  " + w.ca.PEM()})
	w.Is(w.Must(engine.Read, "certs/saved", nil), "certificate", w.ca.PEM())
	w.Write("crls/saved", values{"crl": "\ufeff" + w.ca.PEM() + w.ca.Revoke()})
}
