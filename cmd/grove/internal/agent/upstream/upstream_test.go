package upstream

import (
	"crypto/tls"
	"fmt"
	"io"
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

func TestOwnRequestAvoidsAnIdleConnection(t *testing.T) {
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("From", r.RemoteAddr)
	}))
	defer peer.Close()
	s, err := New(Config{Address: peer.URL, LoadTLS: func() (*tls.Config, error) { return &tls.Config{}, nil }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	forwarded, err := (&http.Client{Transport: s}).Get(peer.URL)
	if err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, forwarded.Body)
	own, err := s.Client("").Logical().ReadRaw("x")
	if err != nil || own.Header.Get("From") == forwarded.Header.Get("From") {
		t.Errorf("got %v, %v, want an answer on a new connection", own, err)
	}
}
