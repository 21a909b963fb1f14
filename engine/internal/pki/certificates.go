package pki

import (
	"cmp"
	"context"
	"crypto/x509"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
	"github.com/tokengrove/grove/internal/certparse"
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

// certificateView renders the stored certificate with the serial number in the path. It gets the time of
// the revocation as a date.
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
	c.RevokedAt = rq.Calendar.Date(c.RevokedAt)
	return view(c), nil
}

func certificateAsJSON(c engine.StoredCertificate) *engine.Response {
	rs := certificateResponse(toPEM(pemCertificate, c.Bytes))
	if rs.Data["issuer_id"] = c.Issuer; c.RevokedAt != 0 {
		date := c.RevokedAt
		addRevocationTime(rs.Data, date.Time())
	}
	certlife.MarkTied(rs, c.Tied || c.Leased)
	return rs
}

func certificateAsDER(c engine.StoredCertificate) *engine.Response {
	return rawResponse(mediaCertificate, c.Bytes)
}

func certificateAsPEM(c engine.StoredCertificate) *engine.Response {
	return rawResponse(mediaPEMChain, []byte(toPEM(pemCertificate, c.Bytes)))
}

type serialList func(table engine.CertificateTable, after engine.Serial, limit int) []engine.Serial

// page returns the serial numbers that engine.PageFields select, but no more than most.
func (list serialList) page(rq *engine.Request, most int64) (_ []engine.Serial, err error) {
	var after engine.Serial
	if text := rq.Text("after"); text != "" {
		if after, err = engine.ParseSerial(text); err != nil {
			return nil, err
		}
	}
	if limit := rq.Integer("limit"); limit > 0 {
		most = min(most, limit)
	}
	return list(rq.Certificates, after, int(most)), nil
}

// listSerials returns the handler for a list of the table.
func listSerials(list serialList) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		serials, err := list.page(rq, math.MaxInt32)
		return &engine.Response{Keys: textsOf(serials)}, err
	}
}

// maxDetails bounds the certificates that one request parses, and so the memory of its response.
const maxDetails = 50_000

func listDetails(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	serials, err := serialList(engine.CertificateTable.Serials).page(rq, maxDetails+1)
	if err != nil || len(serials) == 0 {
		return &engine.Response{}, err
	}
	if len(serials) > maxDetails {
		return nil, engine.Invalid("a detailed list may have %d certificates: use limit and after", maxDetails)
	}
	keys, info := textsOf(serials), map[string]map[string]any{}
	for _, serial := range serials {
		if ctx.Err() != nil {
			return nil, engine.Unreachable("the detailed list needs too long: use limit and after")
		}
		stored, _ := rq.Certificates.Find(serial)
		if c, err := certparse.Certificate(stored.Bytes); err == nil { // or else it has just expired
			spec, _ := specOf(c.PublicKey)
			if spec.Type == keyEd25519 {
				spec.Bits = 256
			}
			info[serial.String()] = map[string]any{
				"common_name": c.Subject.CommonName, "dns_names": slices.Clone(c.DNSNames[:min(5, len(c.DNSNames))]),
				"issuer": distinguishedName(c.Issuer), "key_type": cmp.Or(spec.Type, "unknown"), "key_bits": spec.Bits,
				"not_before": c.NotBefore.Format(time.RFC3339), "not_after": c.NotAfter.Format(time.RFC3339),
			}
		}
	}
	return &engine.Response{Keys: keys, Data: map[string]any{"keys": keys, "key_info": info}}, nil
}
