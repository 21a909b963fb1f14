package pki

import (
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
