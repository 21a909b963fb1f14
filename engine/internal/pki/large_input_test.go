package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// hostNames returns different names of 40 bytes.
func hostNames(count int) (hosts list) {
	for i := range count {
		hosts = append(hosts, fmt.Sprintf("service-%05d.production.eu1.example.com", i))
	}
	return hosts
}

func TestCertificateWithManyNames(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"allowed_domains": list{"example.com"}, "allow_subdomains": true, "no_store": true})
	hosts := hostNames(10_000)
	if got := m.certify("issue/r", values{"common_name": hosts[0], "alt_names": hosts}).DNSNames; !slices.Equal(got, hosts) {
		t.Errorf("got %d names, want the %d that were sent", len(got), len(hosts))
	}
	m.Refused(fsm.Invalid, "may have 524288 bytes", engine.Write, "issue/r",
		values{"common_name": hosts[0], "alt_names": hostNames(13_000)})
}

func TestRoleWithManyDomains(t *testing.T) {
	m := newMount(t)
	hosts := hostNames(20_000)
	m.setRole(values{"allowed_domains": hosts, "allow_bare_domains": true})
	m.certify("issue/r", values{"common_name": hosts[len(hosts)-1]})
	m.Refused(fsm.Invalid, "patterns may be 1073741824", engine.Write, "issue/r",
		values{"common_name": hosts[0], "alt_names": hosts[:2000]})
}

func TestBundleWithManyIssuers(t *testing.T) {
	m := newMount(t)
	const count = 200
	var bundle strings.Builder
	for i := range count {
		ca := &x509.Certificate{
			SerialNumber: big.NewInt(int64(i + 1)), Subject: pkix.Name{CommonName: fmt.Sprintf("Site %d", i)},
			NotAfter: m.Now.Time().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		}
		bundle.WriteString(toPEM(pemCertificate, must(x509.CreateCertificate(rand.Reader, ca, ca, testKey.Public(), testKey))))
	}
	imported := m.Write("issuers/import/bundle", values{"pem_bundle": bundle.String()})["imported_issuers"].([]issuerID)
	if len(imported) != count {
		t.Errorf("got %d issuers, want %d", len(imported), count)
	}
}

// namesakes returns CA certificates with one subject and different keys. parentOf gives the number of the
// key that signs each; the key with the number count has no certificate. keyID names a key.
func namesakes(m testMount, count int, parentOf func(int) int, keyID func(int) []byte) (pems []string) {
	var keys []*ecdsa.PrivateKey
	for range count + 1 {
		keys = append(keys, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)))
	}
	for i := range count {
		ca := &x509.Certificate{
			SerialNumber: big.NewInt(int64(i + 1)), Subject: pkix.Name{CommonName: "Site"},
			NotAfter: m.Now.Time().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
			SubjectKeyId: fmt.Append(nil, i), AuthorityKeyId: keyID(parentOf(i)),
		}
		der := must(x509.CreateCertificate(rand.Reader, ca, ca, keys[i].Public(), keys[parentOf(i)]))
		pems = append(pems, toPEM(pemCertificate, der))
	}
	return pems
}

func rightKeyID(key int) []byte { return fmt.Append(nil, key) }

// A search that checks each pair of 200 issuers is refused at maxFailedChecks.
func TestParentsAreFoundAmongIssuersWithOneSubject(t *testing.T) {
	for name, c := range map[string]struct {
		count, perBundle int
		keyID            func(int) []byte
	}{
		"children first in one bundle":  {200, 200, rightKeyID},
		"children first, one at a time": {5, 1, rightKeyID},
		"wrong key IDs":                 {6, 2, func(int) []byte { return []byte("0") }},
		"no key IDs":                    {6, 2, func(int) []byte { return nil }},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMount(t)
			pems := namesakes(m, c.count, func(i int) int { return min(i+1, c.count-1) }, c.keyID)
			var ids []issuerID
			for part := range slices.Chunk(pems, c.perBundle) {
				answer := m.Write("issuers/import/cert", values{"pem_bundle": strings.Join(part, "")})
				ids = append(ids, answer["imported_issuers"].([]issuerID)...)
			}
			if got := m.Must(engine.Read, "issuer/"+string(ids[0]), nil)["ca_chain"].([]string); !slices.Equal(got, pems) {
				t.Errorf("got a chain of %d, want all %d certificates in order", len(got), len(pems))
			}
		})
	}
}

func TestSearchForMissingParentsIsBounded(t *testing.T) {
	m := newMount(t)
	const count = 101
	pems := namesakes(m, count, func(int) int { return count }, rightKeyID)
	m.Refused(fsm.Invalid, "may check 10000 signatures in vain", engine.Write, "issuers/import/cert",
		values{"pem_bundle": strings.Join(pems, "")})
}
