package pki

import (
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"math/big"
	"time"

	"github.com/hashicorp/go-secure-stdlib/parseutil"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

const noEffect = "Has no effect, because the CRL is always current and is the same for the whole cluster."

var crlSchema = &engine.Schema{
	Noun:   "revocation settings",
	Help:   "How long CRLs and OCSP responses are valid.",
	Echoes: true,
	Groups: []engine.Group{{Title: "CRL and OCSP", Fields: []engine.Field{
		{Name: "expiry", Kind: engine.Text, Default: "72h", Help: "How long a CRL is valid."},
		{Name: "ocsp_expiry", Kind: engine.Text, Default: "12h",
			Help: "How long an OCSP response is valid. With 0, it names no end, so clients ask each time."},
		{Name: "disable", Kind: engine.Boolean, Help: "Makes the CRLs empty. OCSP still reports revocations."},
		{Name: "ocsp_disable", Kind: engine.Boolean, Help: "Refuses OCSP requests."},
	}}, {Title: "For Vault's clients", Advanced: true, Fields: []engine.Field{
		{Name: "auto_rebuild", Kind: engine.Boolean, Help: noEffect},
		{Name: "auto_rebuild_grace_period", Kind: engine.Text, Default: "12h", Help: noEffect},
		{Name: "enable_delta", Kind: engine.Boolean, Help: noEffect},
		{Name: "delta_rebuild_interval", Kind: engine.Text, Default: "15m", Help: noEffect},
		{Name: "allow_expired_cert_revocation", Kind: engine.Boolean,
			Help: "Has no effect, because a CRL lists no expired certificate."},
		{Name: "cross_cluster_revocation", Kind: engine.Boolean, Help: noEffect},
		{Name: "unified_crl", Kind: engine.Boolean, Help: noEffect},
		{Name: "unified_crl_on_existing_paths", Kind: engine.Boolean, Help: noEffect},
	}}},
}

// crlConfig holds the fields of crlSchema. Durations are texts, which read back as they were written.
type crlConfig struct {
	Expiry       string `json:"expiry"`
	OCSPExpiry   string `json:"ocsp_expiry"`
	Disabled     bool   `json:"disable"`
	OCSPDisabled bool   `json:"ocsp_disable"`

	AutoRebuild       bool   `json:"auto_rebuild"`
	GracePeriod       string `json:"auto_rebuild_grace_period"`
	Delta             bool   `json:"enable_delta"`
	DeltaInterval     string `json:"delta_rebuild_interval"`
	RevokeExpired     bool   `json:"allow_expired_cert_revocation"`
	CrossCluster      bool   `json:"cross_cluster_revocation"`
	Unified           bool   `json:"unified_crl"`
	UnifiedOnExisting bool   `json:"unified_crl_on_existing_paths"`
}

// lifetimes returns how long a CRL and an OCSP response are valid.
func (c *crlConfig) lifetimes() (crl, ocsp time.Duration, err error) {
	crl, crlErr := parseutil.ParseDurationSecond(c.Expiry)
	ocsp, ocspErr := parseutil.ParseDurationSecond(c.OCSPExpiry)
	switch {
	case crlErr != nil || crl < time.Second:
		err = engine.Invalid("expiry must be a duration of at least 1s, such as 72h, got %.100q", c.Expiry)
	case ocspErr != nil || ocsp < 0:
		err = engine.Invalid("ocsp_expiry must be 0 or a duration such as 12h, got %.100q", c.OCSPExpiry)
	}
	return crl, ocsp, err
}

func readCRLConfig(a *authority, _ *engine.Request) (*engine.Response, error) {
	return respondWith(&a.CRL, crlSchema)
}

func writeCRLConfig(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	if err := update(&a.CRL, crlSchema, rq); err != nil {
		return nil, err
	}
	if _, _, err := a.CRL.lifetimes(); err != nil {
		return nil, err
	}
	rs, err := readCRLConfig(a, rq)
	if a.CRL.Disabled {
		rs.Warnings = []string{"The CRLs are empty while disable is true, so their readers accept revoked certificates."}
	}
	return rs, err
}

// rotateCRLs needs to change nothing but authority.Changes.
func rotateCRLs(context.Context, *authority, *engine.Request) (*engine.Response, error) {
	return &engine.Response{Data: map[string]any{"success": true}}, nil
}

// crlWarnings tells why the revocations of a signer reach no CRL, if that is so.
func (a *authority) crlWarnings(signer signerID) []string {
	i := find(a.bySigner[signer], func(i *issuer) bool { return i.key != nil })
	var reason string
	switch {
	case find(a.bySigner[signer], func(i *issuer) bool { return i.can(usageCRL) }) != nil:
		return nil
	case i == nil:
		reason = "the mount lacks the issuer or its private key"
	case !i.allows(x509.KeyUsageCRLSign):
		reason = "its certificate lacks the key usage CRLSign"
	default:
		reason = "its usage does not include " + usageCRL
	}
	return []string{fmt.Sprintf("No CRL of this mount shows the revocations of issuer %s, because %s.", signer, reason)}
}

// statusBackdating makes a new CRL or OCSP response valid at a client whose clock is slow.
const statusBackdating = time.Minute

// statusPeriod returns the dates of a CRL or an OCSP response. They are lifetime apart, unless the
// backdating would use up a noticeable part of it.
func statusPeriod(now time.Time, lifetime time.Duration) (thisUpdate, nextUpdate time.Time) {
	thisUpdate = now.Add(-statusBackdating)
	if lifetime < time.Hour {
		return thisUpdate, now.Add(lifetime)
	}
	return thisUpdate, thisUpdate.Add(lifetime)
}

type crlKind int

const (
	completeCRL crlKind = iota
	// deltaCRL has all entries too, so it completes any earlier CRL, also one of another server.
	deltaCRL
	crlKinds
)

// deltaIndicator names the base CRL number 1.
var deltaIndicator = pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 27}, Critical: true, Value: []byte{2, 1, 1}}

// maxCRLAge is the longest time for which a node serves a CRL whose entries have not changed.
const maxCRLAge = time.Hour

// signedCRL is the CRL that a node keeps for an issuer.
type signedCRL struct {
	der, pem      []byte
	version       token.Instant // of the engine.RevocationList
	signed, stale token.Date
}

// serves reports whether c, which may be nil, has at least a version and is recent.
func (c *signedCRL) serves(version token.Instant, now token.Date) bool {
	return c != nil && c.version >= version && now < c.stale && c.signed.Sub(now) < time.Minute
}

// currentCRL returns a CRL with all revocations before the request. It signs one only if it must.
func (e *Engine) currentCRL(
	ctx context.Context, a *authority, i *issuer, kind crlKind, rq *engine.Request,
) (*signedCRL, error) {
	if !i.can(usageCRL) {
		return nil, engine.Missing("issuer %s has no CRL: that needs its key and the usage %s", i.ID, usageCRL)
	}
	version := rq.Certificates.Revocations(string(i.signer)).Version
	if c := i.crls[kind].Load(); c.serves(version, rq.NowDate()) {
		return c, nil
	}
	leave, err := rq.AwaitCPU(ctx, engine.PublicList)
	if err != nil {
		return nil, errBusy
	}
	defer leave()
	e.crlMu.Lock()
	defer e.crlMu.Unlock()
	if c := i.crls[kind].Load(); c.serves(version, rq.NowDate()) { // an earlier request has signed it meanwhile
		return c, nil
	}
	c, err := a.signCRL(i, kind, rq)
	if err == nil {
		i.crls[kind].Store(c)
	}
	return c, err
}

func (a *authority) signCRL(i *issuer, kind crlKind, rq *engine.Request) (*signedCRL, error) {
	lifetime, _, lifetimeErr := a.CRL.lifetimes()
	algorithm, algorithmErr := i.crlAlgorithm()
	private, keyErr := i.key.open(rq)
	signer, signerErr := i.crlSigner()
	if err := cmp.Or(lifetimeErr, algorithmErr, keyErr, signerErr); err != nil {
		return nil, err
	}
	list := rq.Certificates.Revocations(string(i.signer))
	now := max(rq.Now, list.Version)
	template := &x509.RevocationList{SignatureAlgorithm: algorithm, Number: crlNumber(list.Version, now)}
	template.ThisUpdate, template.NextUpdate = statusPeriod(rq.Time(now), lifetime)
	if kind == deltaCRL {
		template.ExtraExtensions = []pkix.Extension{deltaIndicator}
	}
	if !a.CRL.Disabled {
		template.RevokedCertificateEntries = make([]x509.RevocationListEntry, 0, list.Len)
		for r := range list.All {
			template.RevokedCertificateEntries = append(template.RevokedCertificateEntries,
				x509.RevocationListEntry{SerialNumber: r.Serial.Int(), RevocationTime: rq.Time(r.RevokedAt)})
		}
	}
	der, err := x509.CreateRevocationList(rq.Rand, template, signer, private)
	if err != nil {
		return nil, fmt.Errorf("signing the CRL of issuer %s: %w", i.ID, err)
	}
	return &signedCRL{
		der: der, pem: []byte(toPEM(pemCRL, der)), version: list.Version,
		signed: rq.NowDate(), stale: rq.NowDate().Add(min(lifetime/10, maxCRLAge)),
	}, nil
}

// crlSigner returns the certificate with the two extensions that package x509 demands, and that CAs
// from OpenSSL often lack.
func (i *issuer) crlSigner() (_ *x509.Certificate, err error) {
	c := *i.cert
	c.KeyUsage |= x509.KeyUsageCRLSign
	if len(c.SubjectKeyId) == 0 {
		c.SubjectKeyId, err = subjectKeyID(c.RawSubjectPublicKeyInfo)
	}
	return &c, err
}

// crlNumber orders the CRLs of all nodes without a write: by their entries, and then by their age.
func crlNumber(version, signed token.Instant) *big.Int {
	n := big.NewInt(int64(version))
	return n.Add(n.Lsh(n, 64), big.NewInt(int64(signed)))
}

// readCRL returns the handler for the CRL of the issuer in the path, or else of the default one.
func (e *Engine) readCRL(kind crlKind, view func(*signedCRL) *engine.Response) engine.Handler {
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		a, err := e.authority(rq)
		if err != nil {
			return nil, err
		}
		i, err := a.issuerInPath(rq)
		if err != nil {
			return nil, err
		}
		c, err := e.currentCRL(ctx, a, i, kind, rq)
		if err != nil {
			return nil, err
		}
		return ifModified(rq, max(c.signed, rq.Calendar.Date(c.version)), view(c)), nil
	}
}

func crlAsDER(c *signedCRL) *engine.Response { return rawResponse("application/pkix-crl", c.der) }

func crlAsPEM(c *signedCRL) *engine.Response { return rawResponse("application/x-pem-file", c.pem) }

func crlAsJSON(c *signedCRL) *engine.Response {
	return &engine.Response{Data: map[string]any{"crl": string(c.pem)}}
}

func crlAsCertificate(c *signedCRL) *engine.Response { return certificateResponse(string(c.pem)) }
