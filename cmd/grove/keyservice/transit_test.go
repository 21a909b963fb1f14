package keyservice

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// tlsService is a transit service with one self-signed certificate for itself and for its clients.
type tlsService struct {
	t       *testing.T
	config  atomic.Pointer[tls.Config]
	options map[string]string
	file    string // has the certificate and its key
	pem     []byte // the right content of file
	renewed atomic.Int32
}

func startTLSService(t *testing.T) *tlsService {
	s := &tlsService{t: t, file: filepath.Join(t.TempDir(), "tls.pem")}
	s.replaceCertificate()
	s.writeFile(s.pem)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "renew-self") {
			s.renewed.Add(1)
		}
		fmt.Fprint(w, `{"data": {"ciphertext": "vault:v1:a"}, "auth": {"renewable": true, "lease_duration": 90}}`)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.config.Load(), nil },
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	s.options = map[string]string{
		"address": server.URL, "token": "token", "mount_path": "transit", "key_name": "grove",
		"tls_ca_cert": s.file, "tls_client_cert": s.file, "tls_client_key": s.file,
	}
	return s
}

// replaceCertificate affects only new connections, as a reload of the service does.
func (s *tlsService) replaceCertificate() {
	public, private, keyErr := ed25519.GenerateKey(nil)
	template := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(time.Hour)}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(keyErr, certErr, err); err != nil {
		s.t.Fatal(err)
	}
	s.pem = append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(s.pem)
	s.config.Store(&tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}},
		ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: pool,
	})
}

func (s *tlsService) writeFile(content []byte) {
	if err := os.WriteFile(s.file, content, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func wantMaintained(t *testing.T, s *Service, summary string) {
	t.Helper()
	if _, err := s.Maintain(t.Context()); (err != nil) != (summary != "") || err != nil && Summarize(err) != summary {
		t.Errorf("maintaining: got %v, want the summary %q", err, summary)
	}
}

func TestServingNodeFollowsItsTLSFiles(t *testing.T) {
	t.Parallel()
	server := startTLSService(t)
	s := open(t, "transit", server.options)
	wantMaintained(t, s, "")
	server.replaceCertificate()
	wantMaintained(t, s, "has a certificate that this node does not trust")
	server.writeFile(server.pem)
	wantMaintained(t, s, "")
	wrap(t, s)
}

func TestDigestFollowsAFolderOfAuthorities(t *testing.T) {
	t.Parallel()
	dir, seen := t.TempDir(), map[string]bool{}
	for _, content := range []string{"first", "other"} {
		if err := os.WriteFile(filepath.Join(dir, "ca.pem"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		seen[digestFiles(providers["transit"].options, map[string]string{"tls_ca_path": dir})] = true
	}
	if len(seen) != 2 {
		t.Error("got one digest for two contents, want two")
	}
}

func TestDamagedTLSFileIsReportedAndTheTokenStaysAlive(t *testing.T) {
	t.Parallel()
	server := startTLSService(t)
	s := open(t, "transit", server.options)
	wantMaintained(t, s, "")
	server.writeFile([]byte("damaged"))
	wantMaintained(t, s, "needs a file that is now missing or invalid")
	if got := server.renewed.Load(); got != 2 {
		t.Errorf("got %d renewals, want 2", got)
	}
	wrap(t, s)
}
