// Package certlife tells the PKI and SSH engines what ends a certificate before its date: the end of its
// token, or that of an authority.
//
// Contract: the answers come from the local replica and cause no conflict. They only shorten or refuse
// certificates and add warnings, so an engine also works on a table that cannot give them.
package certlife

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// cluster is what the server's engine.CertificateTable knows beyond its mount.
type cluster interface {
	CallerEnd() token.Instant
	Dependents(issuers []string) string
	HasSerialInAnyMount(engine.Serial) bool
	StatusOf(c engine.CertificateRef, signedBy func(mount *engine.Request, issuer string)) (revoked bool)
}

// FitIntoToken returns the end of a tied certificate, which is no later than the latest possible end
// of the caller's token. A shortened certificate has a warning.
func FitIntoToken(rq *engine.Request, start, end time.Time) (_ time.Time, warnings []string, _ error) {
	c, ok := rq.Certificates.CertificateTable.(cluster)
	if !ok {
		return end, nil, nil
	}
	latest := c.CallerEnd()
	if latest == 0 || !end.After(rq.Time(latest)) {
		return end, nil, nil
	}
	end = rq.Time(latest).Truncate(time.Second)
	if !end.After(start) || !end.After(rq.RealNow()) {
		return end, nil, engine.Invalid("the certificate would never be valid, because it is tied to a token "+
			"that ends by %s: use a token that lives longer", end.Format(time.RFC3339))
	}
	return end, []string{fmt.Sprintf("The certificate is shortened to end at %s, because it is tied to a token "+
		"that cannot live longer.", end.Format(time.RFC3339))}, nil
}

// MarkTied tells the reader of a tied certificate that it ends with its token. Nothing in the
// certificate shows that, and an agent must know whether it outlasts a login.
func MarkTied(rs *engine.Response, tied bool) {
	if tied {
		rs.Data["revoke_with_token"] = true
	}
}

// HasSerialInAnyMount reports whether a mount of the same type stores a serial number.
func HasSerialInAnyMount(rq *engine.Request, serial engine.Serial) bool {
	c, ok := rq.Certificates.CertificateTable.(cluster)
	return ok && c.HasSerialInAnyMount(serial)
}

// Signer is a mount that has stored a certificate while it had the key of its issuer.
type Signer struct {
	// Request reads the mount. That may belong to any namespace, so no response may show its content.
	Request *engine.Request
	Issuer  string // as in engine.Certificate
}

// StatusOf reports whether a mount of any namespace has revoked an X.509 certificate, with the key of
// the certificate or of its issuer. It also returns the signers of a certificate that is not revoked.
func StatusOf(rq *engine.Request, ref engine.CertificateRef) (revoked bool, signers []Signer) {
	if c, ok := rq.Certificates.CertificateTable.(cluster); ok {
		revoked = c.StatusOf(ref, func(mount *engine.Request, issuer string) {
			signers = append(signers, Signer{mount, issuer})
		})
	}
	return revoked, signers
}

// Issuers names the unrevoked issuers of a mount as engine.Certificate.Issuer does.
type Issuers struct {
	All     []string
	Default string
}

// WarnOfDependents adds to rs what depends on the issuers that a request has ended or replaced. A
// response without a body stays one.
func WarnOfDependents(rq *engine.Request, before, after Issuers, rs *engine.Response) *engine.Response {
	what := "A certificate authority has ended. "
	remains := map[string]bool{}
	for _, i := range after.All {
		remains[i] = true
	}
	affected := slices.DeleteFunc(slices.Clone(before.All), func(i string) bool { return remains[i] })
	if len(affected) == 0 && before.Default != "" && before.Default != after.Default {
		what, affected = "Clients must keep trusting the previous default issuer. ", []string{before.Default}
	}
	c, ok := rq.Certificates.CertificateTable.(cluster)
	if !ok || len(affected) == 0 {
		return rs
	}
	switch dependents := c.Dependents(affected); {
	case dependents == "":
	case rs == nil:
		return &engine.Response{Advice: []string{what + dependents}}
	case rs.Data == nil && len(rs.Warnings) == 0:
		rs.Advice = append(rs.Advice, what+dependents)
	default:
		rs.Warnings = append(rs.Warnings, what+dependents)
	}
	return rs
}
