package load

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/test/s3test"
)

// services are the external servers that the nodes use. They run in the process of the load.
type services struct {
	s3    *s3test.Memory
	s3URL string
	// archive is a second S3 server, with outages of its own.
	archive    *s3test.Memory
	archiveURL string
	old        *oldServer
	// oldURL and oldCA tell the nodes how to reach the old server. Beyond loopback they require TLS.
	oldURL, oldCA string
	servers       []*httptest.Server
}

// startServices starts the servers on free ports of an IP address.
func startServices(host string) (*services, error) {
	store, err := s3test.NewMemory()
	if err != nil {
		return nil, err
	}
	s := &services{s3: store, old: new(oldServer)}
	if s.archive, err = s3test.NewMemory(); err != nil {
		return nil, err
	}
	certificate, err := selfSigned(host)
	if err != nil {
		return nil, err
	}
	s.oldCA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}))
	if s.s3URL, err = s.serve(host, s.s3, nil); err == nil {
		s.archiveURL, err = s.serve(host, s.archive, nil)
	}
	if err == nil {
		s.oldURL, err = s.serve(host, s.old.handler(), &tls.Config{Certificates: []tls.Certificate{certificate}})
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("starting a server for the nodes: %w", err)
	}
	return s, nil
}

// serve starts a server, with TLS unless config is nil, and returns its URL.
func (s *services) serve(host string, h http.Handler, config *tls.Config) (string, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}
	quiet := log.New(io.Discard, "", 0) // killed nodes break their connections
	server := &httptest.Server{Listener: listener, TLS: config, Config: &http.Server{Handler: h, ErrorLog: quiet}}
	if config == nil {
		server.Start()
	} else {
		server.StartTLS()
	}
	s.servers = append(s.servers, server)
	return server.URL, nil
}

// s3Outages returns the switches with which S3 loses uploads, fails all requests, and changes downloads.
func (s *services) s3Outages() []*atomic.Bool {
	return []*atomic.Bool{&s.s3.Forgetful, &s.s3.Down, &s.s3.Corrupt}
}

func (s *services) close() {
	for _, server := range s.servers {
		server.CloseClientConnections() // Close would wait for the upload of a node that is gone
		server.Close()
	}
}

// selfSigned returns a certificate for an IP address.
func selfSigned(host string) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		IPAddresses: []net.IP{net.ParseIP(host)},
		NotBefore:   time.Now().Add(-time.Hour), NotAfter: time.Now().Add(adoptionTime),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
