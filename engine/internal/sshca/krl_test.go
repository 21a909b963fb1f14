package sshca

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// wantRevoked asks ssh-keygen whether the mount's revocation list has a certificate.
func (m testMount) wantRevoked(cert *ssh.Certificate, want bool) {
	m.Helper()
	if _, err := exec.LookPath("ssh-keygen"); err != nil {
		m.Skip("NO SSH-KEYGEN: THE REVOCATION LIST IS NOT TESTED")
	}
	list := filepath.Join(m.TempDir(), "krl")
	if err := os.WriteFile(list, []byte(m.file("krl")), 0o600); err != nil {
		m.Fatal(err)
	}
	if err := os.WriteFile(list+"-cert.pub", []byte(line(cert)), 0o600); err != nil {
		m.Fatal(err)
	}
	out, _ := exec.Command("ssh-keygen", "-Q", "-f", list, list+"-cert.pub").CombinedOutput()
	if verdict := map[bool]string{true: ": REVOKED\n", false: ": ok\n"}[want]; !strings.HasSuffix(string(out), verdict) {
		m.Errorf("ssh-keygen says %q, want %q", out, verdict)
	}
}

func TestRevocationList(t *testing.T) {
	m := newMount(t, nil)
	first, second := m.mustSign(nil), m.mustSign(nil)
	m.Write("roles/r", values{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*", "default_user": "app", "revoke_with_token": true,
	})
	tied, serial := m.mustSign(nil), fmt.Sprintf("%x", first.Serial)
	empty := m.file("krl")
	m.wantRevoked(first, false)

	m.Write("revoke", values{"serial_number": serial})
	m.Has(m.Must(engine.Read, "cert/"+serial, nil), values{"signed_key": line(first), "revocation_time": m.Now.Time().Unix()})
	m.wantRevoked(first, true)
	m.wantRevoked(tied, false)

	m.Must(engine.Delete, "config/ca", nil) // hosts may still trust the key
	m.wantRevoked(first, true)
	m.Certificates.EndToken()
	m.wantRevoked(tied, true)
	m.wantRevoked(second, false)
	m.Write("revoke", values{"signed_key": line(second)})
	m.wantRevoked(second, true)

	m.Now = m.Now.Add(2 * time.Hour)
	if got := m.file("krl"); len(got) != len(empty) {
		t.Errorf("the list has %d bytes after the certificates have expired, want %d", len(got), len(empty))
	}
	m.Refused(fsm.Invalid, "no unexpired certificate", engine.Write, "revoke", values{"serial_number": serial})
}

func TestRevokeCertificateOfAnotherServer(t *testing.T) {
	m := newMount(t, nil)
	signer, pair := newKeyPair(t)
	signed := func(serial, end uint64) *ssh.Certificate {
		cert := &ssh.Certificate{
			Key: signer.PublicKey(), CertType: ssh.UserCert, Serial: serial, ValidPrincipals: []string{"app"}, ValidBefore: end,
		}
		if err := cert.SignCert(rand.Reader, signer); err != nil {
			t.Fatal(err)
		}
		return cert
	}
	refused := func(text string, key ssh.PublicKey) {
		t.Helper()
		m.Refused(fsm.Invalid, text, engine.Write, "revoke", values{"signed_key": line(key)})
	}
	cert := signed(1<<40, ssh.CertTimeInfinity)
	refused("no issuer of this mount", cert)
	m.Write("issuers/import", pair)
	altered := *cert
	altered.Serial++
	refused("no issuer of this mount", &altered)
	refused("only random numbers", signed(7, ssh.CertTimeInfinity))
	refused("has expired", signed(1<<41, 1))
	refused("is a plain key", signer.PublicKey())
	m.Refused(fsm.Invalid, "send either", engine.Write, "revoke", nil)
	m.Write("revoke", values{"signed_key": line(cert)})
	m.wantRevoked(cert, true)
}
