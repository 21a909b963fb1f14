package testservices

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/test/freeport"
)

// Slapd is a real OpenLDAP server with a few people and groups below dc=example,dc=org.
type Slapd struct {
	// URL accepts clear text and StartTLS. SecureURL accepts only TLS.
	URL, SecureURL string
	// Certificate and Key are the server's self-signed key pair, in PEM. The certificate is also
	// the CA for client certificates.
	Certificate, Key string
	// Reader and Password are the credentials of a search account. Anonymous searches are denied.
	Reader, Password string

	admin, log string
}

// Strange is a user name that needs escaping in DNs and filters. As for all users, the password is
// the uid followed by "-pw".
const Strange = `eve (*)\, cn=admin+x`

// baseLDIF holds the base entries and groups. Groups list amy by DN and bob by uid.
const baseLDIF = `dn: dc=example,dc=org
objectClass: domain
dc: example

dn: ou=people,dc=example,dc=org
objectClass: organizationalUnit
ou: people

dn: ou=groups,dc=example,dc=org
objectClass: organizationalUnit
ou: groups

dn: cn=reader,dc=example,dc=org
objectClass: applicationProcess
objectClass: simpleSecurityObject
cn: reader
userPassword: readers-pw

dn: cn=devs,ou=groups,dc=example,dc=org
objectClass: groupOfNames
cn: devs
member: uid=amy,ou=people,dc=example,dc=org
member: cn=reader,dc=example,dc=org

dn: cn=Site Reliability,ou=groups,dc=example,dc=org
objectClass: groupOfUniqueNames
cn: Site Reliability
uniqueMember: uid=amy,ou=people,dc=example,dc=org

dn: cn=unix,ou=groups,dc=example,dc=org
objectClass: posixGroup
cn: unix
gidNumber: 1000
memberUid: bob
`

const slapdConfig = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile %[1]s/pid
TLSCACertificateFile %[1]s/certificate
TLSCertificateFile %[1]s/certificate
TLSCertificateKeyFile %[1]s/key
%[3]s
database mdb
suffix "dc=example,dc=org"
rootdn "cn=admin,dc=example,dc=org"
rootpw %[2]s
directory %[1]s/data
maxsize 16777216
access to attrs=userPassword by anonymous auth by * none
access to * by dn="cn=reader,dc=example,dc=org" read by users read by * none
`

// NewSlapd runs slapd on loopback until the end of the test. options are additional configuration
// lines. It skips the test if slapd is not installed.
func NewSlapd(t testing.TB, options ...string) *Slapd {
	t.Helper()
	installed := "/usr/sbin/slapd"
	if _, err := os.Stat(installed); err != nil {
		t.Skip("NO SLAPD: LDAP LOGINS AT A REAL DIRECTORY ARE NOT TESTED (install the packages slapd and ldap-utils)")
	}
	dir := t.TempDir()
	// Run a copy: the AppArmor profile of the installed path denies access to the test's files.
	bin := filepath.Join(dir, "slapd")
	program, err := os.ReadFile(installed)
	s := &Slapd{Reader: "cn=reader,dc=example,dc=org", Password: "readers-pw", admin: rand.Text(), log: filepath.Join(dir, "log")}
	if err == nil {
		s.Certificate, s.Key, err = selfSignedCertificate()
	}
	if err == nil {
		err = os.Mkdir(filepath.Join(dir, "data"), 0o700)
	}
	for name, text := range map[string]string{ // order: the files are independent
		"slapd": string(program), "certificate": s.Certificate, "key": s.Key, "people": baseLDIF + userLDIF("amy") + userLDIF("bob") + userLDIF(Strange) + strangeGroup,
		"conf": fmt.Sprintf(slapdConfig, dir, s.admin, strings.Join(options, "\n")),
	} {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(dir, "conf")
	if out, err := exec.Command(bin, "-Tadd", "-f", conf, "-l", filepath.Join(dir, "people")).CombinedOutput(); err != nil {
		t.Fatalf("filling the directory: %v\n%s", err, out)
	}
	for range 5 { // another process may take a port before slapd binds it
		if s.start(t, bin, conf) {
			return s
		}
	}
	output, _ := os.ReadFile(s.log) // only for the failure message
	t.Fatalf("slapd does not start:\n%s", output)
	return nil
}

// strangeGroup is a group with the member Strange.
var strangeGroup = "\ndn: cn=odd,ou=groups,dc=example,dc=org\nobjectClass: groupOfNames\ncn: odd\nmember: " + dnOf(Strange) + "\n"

// dnOf does not use ldap.EscapeDN, which is under test.
func dnOf(uid string) string {
	return "uid=" + strings.NewReplacer(`\`, `\5c`, ",", `\2c`, "+", `\2b`, "=", `\3d`).Replace(uid) + ",ou=people,dc=example,dc=org"
}

func userLDIF(uid string) string {
	return fmt.Sprintf("\ndn: %s\nobjectClass: inetOrgPerson\nuid: %s\ncn: %[2]s\nsn: x\nuserPassword: %[2]s-pw\n", dnOf(uid), uid)
}

// start starts slapd and reports whether it accepts connections.
func (s *Slapd) start(t testing.TB, bin, conf string) bool {
	plain, secure := freeAddress(t), freeAddress(t)
	s.URL, s.SecureURL = "ldap://"+plain, "ldaps://"+secure
	log, err := os.Create(s.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(bin, "-d", "0", "-h", s.URL+" "+s.SecureURL, "-f", conf)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatalf("starting slapd: %v", err)
	}
	ended := make(chan struct{})
	go func() {
		cmd.Wait() // the exit status is irrelevant
		close(ended)
	}()
	stop := func() {
		cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-ended:
		case <-time.After(5 * time.Second):
			cmd.Process.Kill()
			<-ended
		}
	}
	for deadline := time.Now().Add(15 * time.Second); time.Now().Before(deadline); {
		select {
		case <-ended:
			return false
		default:
		}
		if c, err := net.Dial("tcp", secure); err == nil {
			c.Close()
			t.Cleanup(stop)
			return true
		}
		time.Sleep(10 * time.Millisecond) // polling interval
	}
	stop()
	return false
}

func freeAddress(t testing.TB) string {
	p, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("127.0.0.1:%d", p)
}

// Change calls do with a connection that is bound as the administrator.
func (s *Slapd) Change(t testing.TB, do func(*ldap.Conn) error) {
	t.Helper()
	c, err := ldap.DialURL(s.URL)
	if err == nil {
		defer c.Close()
		err = c.Bind("cn=admin,dc=example,dc=org", s.admin)
	}
	if err == nil {
		err = do(c)
	}
	if err != nil {
		t.Fatalf("changing the directory: %v", err)
	}
}

// selfSignedCertificate returns a certificate for 127.0.0.1 and its key, in PEM.
func selfSignedCertificate() (cert, key string, err error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", err
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "slapd"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	b, err := x509.CreateCertificate(rand.Reader, c, c, &k.PublicKey, k)
	if err != nil {
		return "", "", err
	}
	private, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		return "", "", err
	}
	var out [2]bytes.Buffer
	for i, block := range []*pem.Block{{Type: "CERTIFICATE", Bytes: b}, {Type: "PRIVATE KEY", Bytes: private}} {
		if err := pem.Encode(&out[i], block); err != nil {
			return "", "", err
		}
	}
	return out[0].String(), out[1].String(), nil
}
