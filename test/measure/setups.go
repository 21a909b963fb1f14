package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// startAudited starts three nodes with a file audit device.
func (l *lab) startAudited(ctx context.Context) (target, error) {
	dir, err := os.MkdirTemp(l.dir, "audit")
	if err != nil {
		return target{}, err
	}
	c, err := l.startClusterWith(ctx, l.grove, 3,
		grovetest.Options{Server: []string{fmt.Sprintf("audit_directory = %q", dir)}})
	l.stops = append(l.stops, func() { os.RemoveAll(dir) })
	if err != nil {
		return target{}, err
	}
	t := targetOf(c)
	t.auditFile = filepath.Join(dir, "audit.log")
	_, err = output(l.client(ctx, t, "audit", "enable", "file", "file_path="+t.auditFile))
	return t, err
}

// startWithTLS starts three nodes whose clients use TLS.
func (l *lab) startWithTLS(ctx context.Context) (target, error) {
	o, err := tlsOptions(l.dir)
	if err != nil {
		return target{}, err
	}
	c, err := l.startClusterWith(ctx, l.grove, 3, o)
	if err != nil {
		return target{}, err
	}
	t := target{token: c.Root, flags: []string{"-ca-cert=" + o.CertificateFile}, unprofiled: true}
	for _, n := range c.Nodes {
		t.addresses = append(t.addresses, n.TLSURL())
	}
	return t, nil
}

// tlsOptions writes a certificate to dir, and returns the options of a listener that uses it.
func tlsOptions(dir string) (grovetest.Options, error) {
	o := grovetest.Options{CertificateFile: filepath.Join(dir, "server.pem"), KeyFile: filepath.Join(dir, "server.key")}
	return o, writeLoopbackCertificate(o.CertificateFile, o.KeyFile)
}

func writeLoopbackCertificate(certificateFile, keyFile string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
	return errors.Join(err,
		os.WriteFile(certificateFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey}), 0o600))
}
