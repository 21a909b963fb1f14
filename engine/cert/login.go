package cert

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// Login errors, with Vault's texts. None reveals whether the entry that the client names exists.
var (
	errNoTLS     = engine.Invalid("tls connection required")
	errUntrusted = engine.Invalid("invalid certificate or no client certificate supplied")
	errNoMatch   = engine.Invalid("no chain matching all constraints could be found for this login certificate")
)

// ErrNoCertificate refuses a TLS connection without a client certificate, with Vault's text.
var ErrNoCertificate = engine.Invalid("client certificate must be supplied")

// ErrForwarded refuses a request whose connection may be that of a proxy.
var ErrForwarded = engine.Invalid("a request through a proxy cannot log in with a certificate at this listener: " +
	"use a listener without proxies. Only if the proxy ends TLS and replaces the header for certificates in every " +
	"request, set x_forwarded_for_client_cert_header and x_forwarded_for_client_cert_login, and list the proxy, " +
	"without the PROXY protocol, in x_forwarded_for_authorized_addrs")

// login authenticates the client's certificate. It uses the entry that the client names, or else
// the first entry that matches.
func (m method) login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := m.authenticate(ctx, rq, nameOf(rq))
	if err != nil {
		return nil, err
	}
	e, c := a.entry, a.chain[0]
	if !engine.AddressAllowed(e.BoundCIDRs, rq.Client.Address) {
		return nil, engine.ErrForbidden
	}
	rs := &engine.Response{Login: &engine.Login{
		TokenParams: e.TokenParams, Alias: aliasOf(c), DisplayName: e.DisplayName, Metadata: e.metadata(c),
		Data: e.name + " " + fingerprint(c), Chain: engine.CertificateRefs(a.chain), TrustedFrom: a.trustedFrom,
	}}
	settings, err := loadConfig(rq.Storage)
	if err != nil {
		return nil, err
	}
	if settings.AliasMetadata {
		rs.Login.AliasData = rs.Login.Metadata
	}
	if a.ocspErr != nil {
		rs.Warnings = []string{"the revocation status of the certificate is unknown: " + a.ocspErr.Error()}
	}
	return rs, nil
}

// authResult is a verified client certificate and the entry that it matches.
type authResult struct {
	entry       *entry
	chain       []*x509.Certificate // starts with the client's certificate
	trustedFrom int                 // see engine.Login
	// ocspErr is the OCSP failure that was ignored because of ocsp_fail_open, if any.
	ocspErr error
}

// authenticate verifies the client's certificate and its revocation status, and finds the entry that
// matches it. If name is not empty, only that entry can match.
func (m method) authenticate(ctx context.Context, rq *engine.Request, name string) (*authResult, error) {
	leave, err := rq.AwaitTeamCPU(ctx)
	if err != nil {
		return nil, err
	}
	a, chains, err := func() (*authResult, [][]*x509.Certificate, error) {
		defer leave()
		return m.matchEntry(rq, name)
	}()
	if err != nil {
		return nil, err
	}
	sent := rq.Client.TLS.PeerCertificates
	a.ocspErr, err = m.checkOCSP(ctx, rq, a.entry, chains, sent)
	if err != nil {
		return nil, err
	}
	return a, nil
}

// ResolveRole implements engine.RoleResolver. The role is the entry that matches the certificate.
func (m method) ResolveRole(rq *engine.Request) string {
	a, _, err := m.matchEntry(rq, nameOf(rq))
	if err != nil {
		return ""
	}
	return a.entry.name
}

// matchEntry is authenticate without OCSP. The TLS handshake has already proven that the client
// holds the private key.
func (m method) matchEntry(rq *engine.Request, name string) (*authResult, [][]*x509.Certificate, error) {
	switch {
	case rq.Client.TLS == nil && rq.Client.Forwarded:
		return nil, nil, ErrForwarded
	case rq.Client.TLS == nil:
		return nil, nil, errNoTLS
	case len(rq.Client.TLS.PeerCertificates) == 0:
		return nil, nil, ErrNoCertificate
	}
	all, err := m.loadTrustStore(rq)
	if err != nil {
		return nil, nil, err
	}
	chains, err := all.chains(rq.Client.TLS.PeerCertificates, rq.RealNow())
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)): // its text would reveal the trusted CAs
		return nil, nil, errUntrusted
	case err != nil:
		return nil, nil, engine.Invalid("failed to verify client's certificate: %v", err)
	}
	chains = withoutRevoked(all.revoked, chains)
	var digests [][]digest
	for _, chain := range chains {
		digests = append(digests, digestsOf(chain))
	}
	client := rq.Client.TLS.PeerCertificates[0]
	names, extensions, budget := namesOf(client), extensionsOf(client), rq.MatchBudget()
	err = errNoMatch
	for _, t := range all.candidates(name, names, digests) {
		if allowed, err := t.constraints.allows(budget, names, extensions); err != nil {
			return nil, nil, err
		} else if !allowed {
			continue
		}
		for i, chain := range chains {
			trustedFrom := slices.IndexFunc(digests[i], t.contains)
			if trustedFrom < 0 {
				continue
			}
			if err = checkOwnCertificates(rq, chain, trustedFrom); err == nil {
				e, err := loadEntry(rq.Storage, t.name)
				return &authResult{entry: e, chain: chain, trustedFrom: trustedFrom}, chains, err
			}
		}
	}
	return nil, nil, err
}

// checkOwnCertificates refuses a matching chain for what the PKI engine has done to its certificates.
// The server checks the bar of a single entity, which it knows only later.
func checkOwnCertificates(rq *engine.Request, chain []*x509.Certificate, trustedFrom int) error {
	if rq.ChainRevoked != nil && rq.ChainRevoked(engine.CertificateRefs(chain)) {
		return engine.ErrCertificateRevoked
	}
	for _, c := range chain[:trustedFrom] {
		if engine.SerialOf(c.SerialNumber).HasBar(engine.BarAll) {
			return engine.ErrLoginBarred
		}
	}
	return nil
}

// aliasOf returns the name of the certificate's holder. It falls back to the SANs and then to the
// fingerprint, because workload certificates often have no common name.
func aliasOf(c *x509.Certificate) string {
	if name := cmp.Or(slices.Concat(commonName(c), uris(c), c.DNSNames, c.EmailAddresses)...); name != "" {
		return name
	}
	return fingerprint(c)
}

func fingerprint(c *x509.Certificate) string {
	h := sha256.Sum256(c.Raw)
	return hex.EncodeToString(h[:])
}

// Renew implements engine.Method. The entry must still exist and have the same policies. Unless
// disable_binding is set, the client must also present the certificate of the login, and that
// certificate must still match the entry.
func (m method) Renew(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	name, rest, _ := strings.Cut(rec.Login.Data, " ")
	loginFingerprint, _, _ := strings.Cut(rest, " ") // the server appends Login.Chain
	c, err := loadConfig(rq.Storage)
	if err != nil {
		return engine.RenewalTTLs{}, err
	}
	if !c.DisableBinding {
		a, err := m.authenticate(ctx, rq, name)
		if err != nil {
			return engine.RenewalTTLs{}, err
		}
		if fingerprint(a.chain[0]) != loginFingerprint {
			return engine.RenewalTTLs{}, engine.Invalid(
				"client identity during renewal not matching client identity used during login")
		}
	}
	e, err := loadEntry(rq.Storage, name)
	switch {
	case err != nil:
		return engine.RenewalTTLs{}, err
	case e == nil:
		return engine.RenewalTTLs{}, engine.Invalid("certificate entry %q no longer exists, not renewing", name)
	case !engine.SamePolicies(e.Policies, rec.Policies):
		return engine.RenewalTTLs{}, engine.Invalid("policies have changed, not renewing")
	}
	return e.RenewalTTLs(), nil
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (method) StoredTTLs(_ context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	e, err := loadEntry(rq.Storage, rec.Login.Role())
	if e == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.ErrNotFound)
	}
	return e.RenewalTTLs(), nil
}
