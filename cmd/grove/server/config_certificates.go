package server

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// expiryNotice is how long before its end a certificate causes a warning. For a short-lived
// certificate it is a fifth of its life, because its renewal is due only shortly before.
const expiryNotice = 14 * 24 * time.Hour

// reviewCertificates warns of certificates that clients or members will refuse.
func (c *config) reviewCertificates(now time.Time) (warnings []string) {
	warn := func(option, file, problem string) {
		if problem != "" {
			warnings = append(warnings, strings.TrimSpace(option+" "+file)+": "+problem)
		}
	}
	for _, l := range c.Listeners {
		if !l.TLS.Disable {
			warn("tls_cert_file", l.TLS.CertFile, chainProblem(readCertificates(l.TLS.CertFile, ""), now))
			warn("tls_client_ca_file", l.TLS.ClientCAFile,
				authoritiesProblem(readCertificates(l.TLS.ClientCAFile, ""), now))
		}
	}
	for _, j := range c.Storage.Joins {
		warn("leader_client_cert", j.CertFile, chainProblem(readCertificates(j.CertFile, j.CertText), now))
		warn("leader_ca_cert", j.CAFile, authoritiesProblem(readCertificates(j.CAFile, j.CAText), now))
	}
	return append(slices.Compact(warnings), c.reviewNames()...)
}

// reviewNames warns of certificates without a name, and if none of the API's certificates is valid
// for the address that the node advertises.
func (c *config) reviewNames() (warnings []string) {
	host := c.advertisedTLSHost()
	var mismatches []string
	for _, l := range c.Listeners {
		chain := readCertificates(l.TLS.CertFile, "")
		switch {
		case l.TLS.Disable || len(chain) == 0:
		case len(chain[0].DNSNames)+len(chain[0].IPAddresses)+len(chain[0].URIs) == 0:
			warnings = append(warnings,
				fmt.Sprintf("tls_cert_file %s: the certificate has no subject alternative name, "+
					"so clients refuse it for every host name", l.TLS.CertFile))
		case l.ExtAuthz == nil && host != "":
			if err := chain[0].VerifyHostname(host); err != nil {
				mismatches = append(mismatches,
					fmt.Sprintf("tls_cert_file %s does not match the name in this node's api_addr: %v",
						l.TLS.CertFile, err))
			} else {
				host, mismatches = "", nil
			}
		}
	}
	return append(warnings, mismatches...)
}

// advertisedTLSHost returns the host for which clients expect a certificate, "" if it is unknown.
func (c *config) advertisedTLSHost() string {
	if c.APIAddr != "" {
		if u, err := url.Parse(c.APIAddr); err == nil && u.Scheme == "https" {
			return u.Hostname()
		}
		return ""
	}
	host, _, _ := net.SplitHostPort(c.Listeners[0].Address)
	if c.Listeners[0].TLS.Disable || net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return host
}

// readCertificates returns the certificates of a PEM file, or of text if file is "". Loading the
// configuration reports the errors.
func readCertificates(file, text string) (certificates []*x509.Certificate) {
	if file != "" {
		text, _ = textfile.Read(file)
	}
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, cert)
		}
	}
	return certificates
}

// chainProblem describes the first certificate that is invalid or ends soon, "" if there is none.
func chainProblem(chain []*x509.Certificate, now time.Time) string {
	for _, cert := range chain {
		name, end := cert.Subject.String(), cert.NotAfter.UTC().Format(time.RFC3339)
		switch {
		case now.After(cert.NotAfter):
			return fmt.Sprintf("the certificate %q expired at %s", name, end)
		case now.Before(cert.NotBefore):
			return fmt.Sprintf("the certificate %q is not valid before %s",
				name, cert.NotBefore.UTC().Format(time.RFC3339))
		case cert.NotAfter.Sub(now) < min(expiryNotice, cert.NotAfter.Sub(cert.NotBefore)/5):
			return fmt.Sprintf("the certificate %q expires at %s", name, end)
		}
	}
	return ""
}

// authoritiesProblem is like chainProblem for a set of authorities, of which one has to be good.
func authoritiesProblem(authorities []*x509.Certificate, now time.Time) (first string) {
	for i := range authorities {
		problem := chainProblem(authorities[i:i+1], now)
		if problem == "" {
			return ""
		}
		first = cmp.Or(first, problem)
	}
	return first
}

// certificateEnds returns the ends of the certificates that the node presents now, by their use.
func (in *instance) certificateEnds() map[string]time.Time {
	ends := in.node.CertificateEnds()
	maps.Copy(ends, earliestEnds(in.allTLSListeners()))
	return ends
}

func (in *instance) allTLSListeners() []*listenerTLS {
	listeners := in.tlsListeners
	if in.gate != nil {
		listeners = slices.Concat(listeners, in.gate.front.tlsListeners)
	}
	return listeners
}

// earliestEnds returns the earliest end in each file of certificates.
func earliestEnds(listeners []*listenerTLS) map[string]time.Time {
	ends := map[string]time.Time{}
	for _, l := range listeners {
		for _, der := range l.current.Load().Certificates[0].Certificate {
			cert, err := x509.ParseCertificate(der)
			if end, seen := ends[l.options.CertFile]; err == nil && (!seen || cert.NotAfter.Before(end)) {
				ends[l.options.CertFile] = cert.NotAfter
			}
		}
	}
	return ends
}
