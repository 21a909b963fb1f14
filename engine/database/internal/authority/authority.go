// Package authority checks the certificate of a database server without its name, as sslmode=verify-ca does.
package authority

import (
	"crypto/tls"
	"crypto/x509"
)

// Require makes settings that skip the verification accept only servers that their RootCAs have certified.
func Require(settings *tls.Config) {
	if !settings.InsecureSkipVerify {
		return
	}
	roots := settings.RootCAs
	settings.VerifyPeerCertificate = nil
	settings.VerifyConnection = func(state tls.ConnectionState) error {
		chain := state.PeerCertificates // never empty for a client
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, cert := range chain[1:] {
			options.Intermediates.AddCert(cert)
		}
		if _, err := chain[0].Verify(options); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
		return nil
	}
}
