package cert

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/pemfile"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	defaultRetries  = 4
	maxRetries      = 10
	retryDelay      = 100 * time.Millisecond
	maxOCSPResponse = 64 << 10 // bytes
	// maxTeamOCSPResponse bounds the key of an embedded certificate, with which the parser verifies at once.
	maxTeamOCSPResponse = 8 << 10
	// ocspClockSkew is the tolerated error of a responder's clock.
	ocspClockSkew = 5 * time.Minute
)

// ocspConfig holds an entry's settings for the OCSP revocation check (RFC 6960), which runs at
// every login and renewal.
type ocspConfig struct {
	Enabled bool `json:"enabled,omitempty"`
	// Signers holds PEM certificates that, like the issuer, may sign responses or delegate signing.
	Signers string `json:"signers,omitempty"`
	// Servers overrides the responders that the certificate names.
	Servers []string `json:"servers,omitempty"`
	// FailOpen accepts a certificate if its status cannot be determined.
	FailOpen bool `json:"fail_open,omitempty"`
	// All requires a good status from every responder, not only from the first that responds.
	All bool `json:"all,omitempty"`
	// MaxAge limits the age of a response. If it is 0, only the response's NextUpdate applies.
	MaxAge  time.Duration `json:"max_age,omitempty"`
	Retries int64         `json:"retries,omitempty"`
}

func (s *ocspConfig) show(data map[string]any) {
	data["ocsp_enabled"], data["ocsp_ca_certificates"], data["ocsp_servers_override"] = s.Enabled, s.Signers,
		engine.OrEmpty(s.Servers)
	data["ocsp_fail_open"], data["ocsp_query_all_servers"] = s.FailOpen, s.All
	data["ocsp_this_update_max_age"], data["ocsp_max_retries"] = int64(s.MaxAge.Seconds()), s.Retries
}

// applyFields validates and applies the OCSP fields that are present in v.
func (s *ocspConfig) applyFields(v engine.Values) error {
	engine.Set(v, "ocsp_enabled", &s.Enabled)
	engine.Set(v, "ocsp_servers_override", &s.Servers)
	engine.Set(v, "ocsp_fail_open", &s.FailOpen)
	engine.Set(v, "ocsp_query_all_servers", &s.All)
	engine.Set(v, "ocsp_this_update_max_age", &s.MaxAge)
	engine.Set(v, "ocsp_max_retries", &s.Retries)
	if s.Retries < 0 || s.Retries > maxRetries {
		return engine.Invalid("ocsp_max_retries: %d is not between 0 and %d", s.Retries, maxRetries)
	}
	if text := v.Text("ocsp_ca_certificates"); v.Has("ocsp_ca_certificates") {
		if b, err := base64.StdEncoding.DecodeString(text); err == nil { // Vault expects base64
			text = string(b)
		}
		text = string(pemfile.Normalize(text))
		if _, err := parseCertificates(text); err != nil && text != "" {
			return engine.Invalid("ocsp_ca_certificates: %v", err)
		}
		s.Signers = text
	}
	for _, server := range s.Servers {
		if u, err := url.Parse(server); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return engine.Invalid("ocsp_servers_override: %q is not an http or https URL", server)
		}
	}
	return nil
}

// checkOCSP checks whether the client's certificate, sent[0], is revoked, if the entry enables
// OCSP. If the responders have failed and the entry fails open, ignored holds the failure and err is
// nil. A bound of Grove is no failure of a responder.
func (m method) checkOCSP(
	ctx context.Context, rq *engine.Request, e *entry, chains [][]*x509.Certificate, sent []*x509.Certificate,
) (ignored, err error) {
	if !e.OCSP.Enabled {
		return nil, nil
	}
	err = m.queryResponders(ctx, rq, &e.OCSP, sent[0], issuerOf(e, chains, sent))
	if errors.Is(err, errRevoked) {
		return nil, errNoMatch // the same error as for a certificate on a CRL
	}
	if e.OCSP.FailOpen && !remote.NotAsked(err) {
		return err, nil
	}
	return nil, err
}

// issuerOf returns the certificate that signed sent[0], or nil if it is not available. The chain of
// a pinned certificate lacks the issuer, so the certificates of the client and of the entry are
// searched too.
func issuerOf(e *entry, chains [][]*x509.Certificate, sent []*x509.Certificate) *x509.Certificate {
	written, _ := parseCertificates(e.Certificate) // validated by loadTrustStore
	for _, c := range slices.Concat(slices.Concat(chains...), sent, written) {
		if sent[0].CheckSignatureFrom(c) == nil {
			return c
		}
	}
	return nil
}

const responderName = "the OCSP responder"

var errRevoked = errors.New("the certificate is revoked")

// queryResponders returns nil if c is good and errRevoked if it is revoked. Any other error means
// that the status is unknown.
func (m method) queryResponders(
	ctx context.Context, rq *engine.Request, s *ocspConfig, c, issuer *x509.Certificate,
) error {
	pending := s.Servers
	if len(pending) == 0 {
		pending = c.OCSPServer
	}
	switch {
	case issuer == nil:
		return engine.Invalid("cannot check the revocation status of the certificate: " +
			"send the issuer's certificate, too")
	case len(pending) == 0:
		return engine.Invalid("cannot check the revocation status of the certificate: it names no OCSP responder, " +
			"and ocsp_servers_override is empty")
	}
	q := ocspQuery{config: s, cert: c, issuer: issuer, now: rq.RealNow()}
	var err error
	if q.body, err = ocsp.CreateRequest(c, issuer, nil); err != nil {
		return fmt.Errorf("creating an OCSP request: %w", err)
	}
	maxBody := int64(maxOCSPResponse)
	if !rq.Outside.AllowsAmbient() {
		maxBody = maxTeamOCSPResponse
	}
	if q.client, err = rq.Outside.NewClient(s.Signers,
		remote.Bounds{Silence: remote.OCSP, MaxBody: maxBody, AlsoSystem: true}); err != nil {
		return fmt.Errorf("creating the OCSP client: %w", err)
	}
	defer q.client.CloseIdleConnections()
	pending, err = q.tryServers(ctx, pending)
	// Each responder has had its time. Those that have failed quickly share that time once more.
	retrying, cancel := remote.OCSP.Start(ctx)
	defer cancel()
	for try := int64(0); try < s.Retries && len(pending) > 0; try++ {
		if !phase.Sleep(retrying, phase.Outside, retryDelay<<try) {
			break
		}
		var again error
		if pending, again = q.tryServers(retrying, pending); !remote.NotAsked(again) {
			err = again
		}
	}
	return err
}

// ocspQuery is a status request for one certificate. It may be sent to several responders.
type ocspQuery struct {
	config       *ocspConfig
	cert, issuer *x509.Certificate
	now          time.Time
	body         []byte
	client       *http.Client
	// These errors outlast the retries of other responders, because each concerns one that gets none.
	unasked, silent error
}

// tryServers sends the query to the servers in order. It returns no error if enough of them report
// a good status. Otherwise it returns the last error, and the servers that are worth another try.
func (q *ocspQuery) tryServers(ctx context.Context, servers []string) (pending []string, err error) {
	for _, server := range servers {
		switch failure := q.send(ctx, server); {
		case failure == nil && !q.config.All:
			return nil, nil
		case failure == nil:
		case errors.Is(failure, errRevoked):
			return nil, failure
		case ctx.Err() != nil, remote.NotAsked(failure), remote.IsTooLong(failure):
			q.unasked = &remote.CallError{Name: responderName, Reason: remote.Reason(failure)}
		case remote.IsTimeout(failure):
			q.silent = remote.Failure(responderName, failure)
		default:
			pending, err = append(pending, server), failure
		}
	}
	return pending, cmp.Or(q.unasked, q.silent, err)
}

// send queries one responder. It uses POST, because an HTTP cache could answer a GET with an
// outdated status.
func (q *ocspQuery) send(ctx context.Context, server string) error {
	rq, err := http.NewRequestWithContext(ctx, http.MethodPost, server, bytes.NewReader(q.body))
	if err != nil {
		return engine.Unreachable(responderName + " has an invalid URL")
	}
	rq.Header.Set("Content-Type", "application/ocsp-request")
	rq.Header.Set("Accept", "application/ocsp-response")
	rs, err := q.client.Do(rq)
	if err != nil {
		return connectionError{err}
	}
	defer rs.Body.Close()
	if rs.StatusCode != http.StatusOK {
		return engine.Unreachable("%s answers with status %d", responderName, rs.StatusCode)
	}
	b, err := io.ReadAll(rs.Body)
	if err != nil {
		return connectionError{err}
	}
	a, err := ocsp.ParseResponseForCert(b, q.cert, nil)
	if err != nil || !matchesIssuer(a.TBSResponseData, q.cert, q.issuer, a.IssuerHash) {
		return engine.Unreachable(responderName + " returned a response that is not the status of the certificate")
	}
	return q.checkResponse(a)
}

// connectionError keeps the cause of a failure, which the client does not see.
type connectionError struct{ cause error }

func (e connectionError) Error() string { return remote.Failure(responderName, e.cause).Error() }
func (e connectionError) Unwrap() []error {
	return []error{remote.Failure(responderName, e.cause), e.cause}
}

// checkResponse checks the signer, the validity period and the status of a response.
func (q *ocspQuery) checkResponse(a *ocsp.Response) error {
	switch {
	case !q.hasTrustedSigner(a):
		return engine.Unreachable(responderName + " answers with the signature of an unauthorized signer")
	case a.ThisUpdate.After(q.now.Add(ocspClockSkew)),
		!a.NextUpdate.IsZero() && a.NextUpdate.Before(q.now.Add(-ocspClockSkew)),
		q.config.MaxAge > 0 && a.ThisUpdate.Before(q.now.Add(-q.config.MaxAge)):
		return engine.Unreachable(responderName + " answers with a status that is outdated or not yet valid")
	case a.Status == ocsp.Revoked:
		return errRevoked
	case a.Status != ocsp.Good:
		return engine.Unreachable(responderName + " does not know the certificate")
	}
	return nil
}

// hasTrustedSigner reports whether a response is signed by the issuer, by one of the entry's
// signers, or by a delegate of either. A delegate needs the OCSP signing key usage (RFC 6960,
// 4.2.2.2). Otherwise a client could sign a response with its own certificate.
func (q *ocspQuery) hasTrustedSigner(a *ocsp.Response) bool {
	signers := []*x509.Certificate{q.issuer}
	if q.config.Signers != "" {
		more, _ := parseCertificates(q.config.Signers) // validated when the entry was written
		signers = append(signers, more...)
	}
	signer := a.Certificate // optional; the parser has verified that it signed the response
	return slices.ContainsFunc(signers, func(s *x509.Certificate) bool {
		if signer == nil || signer.Equal(s) {
			return a.CheckSignatureFrom(s) == nil
		}
		return signer.CheckSignatureFrom(s) == nil && slices.Contains(signer.ExtKeyUsage,
			x509.ExtKeyUsageOCSPSigning) && !q.now.Before(signer.NotBefore) && !q.now.After(signer.NotAfter)
	})
}
