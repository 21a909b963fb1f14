package pki

import (
	"context"
	"crypto/x509"
	"maps"
	"math"
	"net/netip"
	"slices"

	"github.com/tokengrove/grove/engine"
)

// recordOf describes a certificate for the table of the cluster.
func recordOf(c *x509.Certificate, signer signerID, n *names) engine.Certificate {
	return engine.Certificate{
		Serial: engine.SerialOf(c.SerialNumber), Issuer: string(signer), CommonName: n.common, Names: n.alternatives(),
		NotAfter: notAfter(c.NotAfter), Bytes: c.Raw,
	}
}

// namesOf returns the names of a parsed certificate, for searches.
func namesOf(c *x509.Certificate) *names {
	n := &names{common: c.Subject.CommonName, dns: c.DNSNames, emails: c.EmailAddresses, uris: textsOf(c.URIs)}
	for _, ip := range c.IPAddresses {
		address, _ := netip.AddrFromSlice(ip)
		n.ips = append(n.ips, address)
	}
	return n
}

// latestCertificates returns for each signer the certificate that ends last and is not revoked.
func (a *authority) latestCertificates() map[signerID]*x509.Certificate {
	latest := map[signerID]*x509.Certificate{}
	for _, i := range a.Issuers {
		if other := latest[i.signer]; i.RevokedAt == 0 && (other == nil || i.cert.NotAfter.After(other.NotAfter)) {
			latest[i.signer] = i.cert
		}
	}
	return latest
}

// watchedCertificates is latestCertificates, with the default issuer's own certificate for its signer:
// issuing stops when that one expires.
func (a *authority) watchedCertificates() map[signerID]*x509.Certificate {
	watched := a.latestCertificates()
	for _, i := range a.Issuers {
		if i.ID == a.DefaultIssuer && i.RevokedAt == 0 {
			watched[i.signer] = i.cert
		}
	}
	return watched
}

// describeIssuers tells the cluster of the changes in watchedCertificates, for its notices of expiry.
func describeIssuers(rq *engine.Request, before, after map[signerID]*x509.Certificate) {
	for _, signer := range slices.Sorted(maps.Keys(before)) {
		if after[signer] == nil {
			rq.Certificates.RemoveIssuer(string(signer))
		}
	}
	for _, signer := range slices.Sorted(maps.Keys(after)) {
		if c := after[signer]; c != before[signer] {
			rq.Certificates.PutIssuer(recordOf(c, signer, namesOf(c)))
		}
	}
}

// certificateView renders the stored certificate with the serial number in the path.
type certificateView func(engine.StoredCertificate) *engine.Response

func (view certificateView) serve(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	serial, err := engine.ParseSerial(rq.Text("serial"))
	if err != nil {
		return nil, err
	}
	c, found := rq.Certificates.Find(serial)
	if !found {
		return nil, engine.ErrNotFound
	}
	return view(c), nil
}

func certificateAsJSON(c engine.StoredCertificate) *engine.Response {
	rs := certificateResponse(toPEM(pemCertificate, c.Bytes))
	if rs.Data["issuer_id"] = c.Issuer; c.RevokedAt != 0 {
		addRevocationTime(rs.Data, c.RevokedAt.Time())
	}
	return rs
}

func certificateAsDER(c engine.StoredCertificate) *engine.Response {
	return rawResponse(mediaCertificate, c.Bytes)
}

func certificateAsPEM(c engine.StoredCertificate) *engine.Response {
	return rawResponse(mediaPEMChain, []byte(toPEM(pemCertificate, c.Bytes)))
}

// listSerials returns the handler for a list of the table.
func listSerials(list func(engine.CertificateTable, engine.Serial, int) []engine.Serial) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (rs *engine.Response, err error) {
		var after engine.Serial
		if text := rq.Text("after"); text != "" {
			if after, err = engine.ParseSerial(text); err != nil {
				return nil, err
			}
		}
		rs = &engine.Response{}
		for _, serial := range list(rq.Certificates, after, int(min(rq.Integer("limit"), math.MaxInt32))) {
			rs.Keys = append(rs.Keys, serial.String())
		}
		return rs, nil
	}
}
