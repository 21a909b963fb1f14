package testservices

import (
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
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

	admin string // the password of the administrator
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
directory %[1]s
dbnosync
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
	bin, conf, people := filepath.Join(dir, "slapd"), filepath.Join(dir, "conf"), filepath.Join(dir, "people")
	// Run a copy: the AppArmor profile of the installed path denies access to the test's files.
	// Another process writes it. A child that a parallel test forks would otherwise inherit the
	// open file, and starting the copy would fail with "text file busy".
	runToEnd(t, exec.Command("cp", installed, bin))
	server := &Database{Host: "127.0.0.1", Port: freePort(t)}
	s := &Slapd{
		URL: "ldap://" + server.Addr(), SecureURL: fmt.Sprintf("ldaps://%s:%d", server.Host, freePort(t)),
		Reader: "cn=reader,dc=example,dc=org", Password: "readers-pw", admin: rand.Text(),
	}
	s.Certificate, s.Key = selfSignedCertificate(t)
	writeFile(t, filepath.Join(dir, "certificate"), s.Certificate)
	writeFile(t, filepath.Join(dir, "key"), s.Key)
	writeFile(t, people, baseLDIF+userLDIF("amy")+userLDIF("bob")+userLDIF(Strange)+strangeGroup)
	writeFile(t, conf, fmt.Sprintf(slapdConfig, dir, s.admin, strings.Join(options, "\n")))
	runToEnd(t, exec.Command(bin, "-Tadd", "-f", conf, "-l", people))
	server.start(t, unbindRequest, exec.Command(bin, "-d", "0", "-h", s.URL+" "+s.SecureURL, "-f", conf))
	return s
}

// unbindRequest is the LDAP message that makes a server close the connection.
const unbindRequest = "\x30\x05\x02\x01\x01\x42\x00"

// strangeGroup is a group with the member Strange.
var strangeGroup = "\ndn: cn=odd,ou=groups,dc=example,dc=org\nobjectClass: groupOfNames\ncn: odd\nmember: " +
	dnOf(Strange) + "\n"

// dnOf does not use ldap.EscapeDN, which is under test.
func dnOf(uid string) string {
	return "uid=" + strings.NewReplacer(`\`, `\5c`, ",", `\2c`, "+", `\2b`, "=", `\3d`).Replace(uid) +
		",ou=people,dc=example,dc=org"
}

func userLDIF(uid string) string {
	return fmt.Sprintf("\ndn: %s\nobjectClass: inetOrgPerson\nuid: %s\ncn: %[2]s\nsn: x\nuserPassword: %[2]s-pw\n",
		dnOf(uid), uid)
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
func selfSignedCertificate(t testing.TB) (cert, key string) {
	c := caTemplate("slapd", time.Now())
	c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	c.KeyUsage |= x509.KeyUsageDigitalSignature
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	a := (&Authority{t: t}).sign(c)
	return a.PEM(), keyPEM(t, a.key)
}
