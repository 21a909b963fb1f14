package upstream

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestRenewedClientCertificateReplacesOpenConnections(t *testing.T) {
	peer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"data":{"serial":"%s"}}`, r.TLS.PeerCertificates[0].SerialNumber)
	}))
	peer.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	peer.StartTLS()
	defer peer.Close()
	dir := t.TempDir()
	cert, key := cmdtest.WriteCert(t, dir, 1)
	s, err := New(Config{Address: peer.URL, Log: hclog.NewNullLogger(), LoadTLS: func() (*tls.Config, error) {
		pair, err := tls.LoadX509KeyPair(cert, key)
		return &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	wantSerial := func(want string) {
		t.Helper()
		s.loaded = time.Time{}
		if got, err := s.Client("").Logical().Read("x"); err != nil || got.Data["serial"] != want {
			t.Fatalf("got %v, %v, want the certificate %s", got, err, want)
		}
	}
	wantSerial("1")
	cmdtest.WriteFile(t, key, "half written")
	wantSerial("1")
	cert, key = cmdtest.WriteCert(t, dir, 2)
	wantSerial("2")
	if got := s.TLSChanges(); got != 1 {
		t.Errorf("got %d changes, want 1", got)
	}
}
