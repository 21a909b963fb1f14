package pki

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
	"github.com/tokengrove/grove/internal/certparse"
)

var (
	outputFields = formatFields.With(engine.Fields{"remove_roots_from_chain": engine.Boolean})
	leafFields   = outputFields.With(nameFields, validityFields, engine.Fields{"user_ids": engine.Strings})
	issueFields  = leafFields.With(engine.Fields{"key_type": engine.Text, "key_bits": engine.Integer})
	signFields   = leafFields.With(engine.Fields{"csr": engine.Text})

	// verbatimFields has most fields for names only so that policies can judge the CSR by them.
	verbatimFields = leafFields.With(signatureFields, engine.Fields{
		"csr": engine.Text, "role": engine.Text, "key_usage": engine.Strings, "ext_key_usage": engine.Strings,
		"ext_key_usage_oids": engine.Strings, "basic_constraints_valid_for_non_ca": engine.Boolean,
	})
)

// leaf is the draft of a certificate that is no CA.
type leaf struct {
	*draft
	role  *role
	names *names
}

// newLeaf starts a certificate with the issuer and the lifetime of a role. Only the path can choose
// another issuer, because the fields declare no issuer_ref, or signByDefaultIssuer has checked it.
func (e *Engine) newLeaf(rq *engine.Request, r *role) (*leaf, error) {
	d, err := e.newDraft(rq, cmp.Or(rq.Text("issuer_ref"), r.IssuerRef))
	if err != nil {
		return nil, err
	}
	d.signature, d.unstored = r.signatureOptions, r.NoStore
	return &leaf{draft: d, role: r}, cmp.Or(d.setValidity(rq, &r.validityRules), d.fitIntoToken(rq, r))
}

// checkedLeaf prepares a certificate whose names the role allows. csr may be nil.
func (e *Engine) checkedLeaf(rq *engine.Request, r *role, csr *x509.CertificateRequest, keyType string) (*leaf, error) {
	l, err := e.newLeaf(rq, r)
	if err != nil {
		return nil, err
	}
	if l.names, err = requestedNames(rq, csr, r.nameSources); err != nil {
		return nil, err
	}
	if err := r.spendOnNames(rq.MatchBudget(), l.names); err != nil {
		return nil, err
	}
	if err := r.allow(&rq.Client, l.names); err != nil {
		return nil, err
	}
	if bar := loginBar(rq, true); bar != l.bar && r.namesOwner(rq.Client, *l.names) {
		l.bar = bar
	}
	return l, cmp.Or(l.setNames(l.names, r.subjectFields), r.apply(&l.Certificate, keyType))
}

// finish records the signed certificate and returns the response.
func (l *leaf) finish(rq *engine.Request) *engine.Response {
	rs := l.response(rq)
	if !l.unstored {
		c := recordOf(&l.Certificate, l.issuer.signer, l.names)
		c.Role, c.Tied, c.Leased = rq.Text("role"), l.role.RevokeWithToken, l.role.GenerateLease
		rq.Certificates.Add(c)
		certlife.MarkTied(rs, c.Tied)
	}
	return rs
}

func (e *Engine) issue(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := e.role(rq)
	if err != nil {
		return nil, err
	}
	spec, err := r.keyToGenerate(rq)
	if err != nil {
		return nil, err
	}
	l, err := e.checkedLeaf(rq, r, nil, spec.Type)
	if err != nil {
		return nil, err
	}
	if r.Type != keyAny && (rq.Has("key_type") || rq.Has("key_bits")) {
		l.warn("key_type and key_bits have no effect unless the key_type of the role is any.")
	}
	private, err := newPrivateKey(ctx, rq, spec)
	if err != nil {
		return nil, err
	}
	if err := l.sign(ctx, rq, private.Public()); err != nil {
		return nil, err
	}
	rs := l.finish(rq)
	return rs, l.format.addPrivateKey(rs.Data, "certificate", private)
}

func (r *role) keyToGenerate(rq *engine.Request) (keySpec, error) {
	if r.Type != keyAny {
		return r.keySpec, nil
	}
	if rq.Text("key_type") == "" {
		return keySpec{}, engine.Invalid("the key_type of the role is any, so the request needs a key_type")
	}
	spec, err := requestedKeySpec(rq)
	if sized, sizeErr := (keySpec{spec.Type, r.Bits}).complete(); sizeErr == nil && rq.Integer("key_bits") == 0 {
		spec.Bits = max(spec.Bits, sized.Bits)
	}
	return spec, cmp.Or(err, r.checkKey(spec))
}

func (e *Engine) sign(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := e.role(rq)
	if err != nil {
		return nil, err
	}
	csr, spec, err := requestedCSR(rq)
	if err != nil {
		return nil, err
	}
	if err := r.checkKey(spec); err != nil {
		return nil, err
	}
	l, err := e.checkedLeaf(rq, r, csr, spec.Type)
	if err != nil {
		return nil, err
	}
	l.warnOfUnusedNames(rq)
	if err := l.sign(ctx, rq, csr.PublicKey); err != nil {
		return nil, err
	}
	return l.finish(rq), nil
}

// warnOfUnusedNames tells the caller of the names in the request that the CSR has replaced.
func (l *leaf) warnOfUnusedNames(rq *engine.Request) {
	if name := rq.Text("common_name"); name != "" && name != l.names.common {
		l.warn("The common name is that of the CSR, because use_csr_common_name of the role is true.")
	}
	has := l.names.alternatives()
	isMissing := func(name string) bool {
		return !slices.Contains(has, name) && !slices.Contains(has, withoutFinalDot(engine.FoldDomain(name)))
	}
	sent := slices.Concat(rq.Strings("alt_names"), rq.Strings("ip_sans"), rq.Strings("uri_sans"))
	if l.role.CSRSANs && slices.ContainsFunc(withoutEmpty(sent), isMissing) {
		l.warn("The alternative names are those of the CSR, because use_csr_sans of the role is true.")
	}
}

// verbatimRole returns the role for sign-verbatim. A named role supplies the issuer, the lifetime and
// the way of revocation, and the request supplies the usages.
func (e *Engine) verbatimRole(rq *engine.Request) (*role, error) {
	var r role
	if rq.Text("role") != "" {
		named, err := e.role(rq)
		if err != nil {
			return nil, err
		}
		r = *named
	}
	r.signatureOptions = requestedSignature(rq)
	r.profile = profile{
		KeyUsage: strings.Split(defaultKeyUsage, ","), BasicConstraints: r.BasicConstraints,
		ExtKeyUsage:     withoutEmpty(rq.Strings("ext_key_usage")),
		ExtKeyUsageOIDs: withoutEmpty(rq.Strings("ext_key_usage_oids")),
	}
	if rq.Has("key_usage") {
		r.KeyUsage = withoutEmpty(rq.Strings("key_usage"))
	}
	engine.Set(rq.Values, "basic_constraints_valid_for_non_ca", &r.BasicConstraints)
	return &r, nil
}

// signByDefaultIssuer refuses the issuer_ref with which OpenBao's sign-verbatim chooses another issuer. Using
// it would widen every grant of this path to all issuers.
func (e *Engine) signByDefaultIssuer(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := e.authority(rq)
	if err != nil {
		return nil, err
	}
	if ref := rq.Text("issuer_ref"); ref != "" && a.findIssuer(ref) != a.findIssuer(defaultRef) {
		return nil, engine.Invalid("issuer_ref %.64q is not the default issuer: use issuer/{issuer_ref}/sign-verbatim", ref)
	}
	return e.signVerbatim(ctx, rq)
}

func (e *Engine) signVerbatim(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := e.verbatimRole(rq)
	if err != nil {
		return nil, err
	}
	csr, spec, err := requestedCSR(rq)
	if err != nil {
		return nil, err
	}
	l, err := e.newLeaf(rq, r)
	if err != nil {
		return nil, err
	}
	if err := r.apply(&l.Certificate, spec.Type); err != nil {
		return nil, err
	}
	for field := range nameFields.With(engine.Fields{"user_ids": engine.Strings}) { // order: one warning for all
		if field != "other_sans" && (rq.Text(field) != "" || len(withoutEmpty(rq.Strings(field))) > 0) {
			l.warn("sign-verbatim takes the names from the CSR, and only other_sans from the request.")
			break
		}
	}
	l.RawSubject = csr.RawSubject
	l.copyExtensions(csr.Extensions)
	l.warnings = append(l.warnings, r.profile.warnings(false)...)
	if err := l.addOtherNames(rq); err != nil {
		return nil, err
	}
	if err := l.sign(ctx, rq, csr.PublicKey); err != nil {
		return nil, err
	}
	signed, err := l.parse()
	if err != nil {
		return nil, err
	}
	if speaksForIssuer(signed) {
		return nil, engine.Invalid("sign-verbatim does not grant the usages CertSign, CRLSign and OCSPSigning, " +
			"with which the holder could speak for the issuer")
	}
	l.names = namesOf(signed)
	return l.finish(rq), nil
}

func speaksForIssuer(c *x509.Certificate) bool {
	return c.IsCA || c.KeyUsage&caUsages != 0 || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageOCSPSigning)
}

// parse checks a signed draft that has extensions of the caller.
func (d *draft) parse() (*x509.Certificate, error) {
	c, err := certparse.Certificate(d.Raw)
	if err != nil {
		return nil, engine.Invalid("the certificate would not be valid: %.200s", err)
	}
	return c, nil
}
