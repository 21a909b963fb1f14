package pki

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/tokengrove/grove/engine"
)

var (
	caSubjectFields = nameFields.With(formatFields, signatureFields, engine.Fields{
		"organization": engine.Strings, "ou": engine.Strings, "country": engine.Strings, "province": engine.Strings,
		"locality": engine.Strings, "street_address": engine.Strings, "postal_code": engine.Strings,
	})
	caKeyFields = newKeyFields.With(engine.Fields{"key_ref": engine.Text})
	caFields    = caSubjectFields.With(validityFields, engine.Fields{
		"not_before_duration": engine.Seconds, "max_path_length": engine.Integer,
		"key_usage": engine.Strings, "ext_key_usage": engine.Strings, "ext_key_usage_oids": engine.Strings,
		"permitted_dns_domains": engine.Strings, "excluded_dns_domains": engine.Strings,
		"permitted_ip_ranges": engine.Strings, "excluded_ip_ranges": engine.Strings,
		"permitted_email_addresses": engine.Strings, "excluded_email_addresses": engine.Strings,
		"permitted_uri_domains": engine.Strings, "excluded_uri_domains": engine.Strings,
	})

	rootFields         = caFields.With(caKeyFields, engine.Fields{"issuer_name": engine.Text})
	intermediateFields = caSubjectFields.With(caKeyFields, engine.Fields{"add_basic_constraints": engine.Boolean})
	signCAFields       = caFields.With(engine.Fields{
		"csr": engine.Text, "issuer_ref": engine.Text, "use_csr_values": engine.Boolean, "skid": engine.Text,
		"enforce_leaf_not_after_behavior": engine.Boolean,
	})
	selfIssuedFields = engine.Fields{
		"certificate": engine.Text, "issuer_ref": engine.Text, "require_matching_certificate_algorithms": engine.Boolean,
	}
)

// requestedCANames returns the names of a new CA. The common name of csr, which may be nil, applies if
// the request has none.
func requestedCANames(rq *engine.Request, csr *x509.CertificateRequest) (n *names, s subjectFields, err error) {
	if n, err = requestedNames(rq, csr, nameSources{CSRCommonName: rq.Text("common_name") == ""}); err != nil {
		return nil, s, err
	}
	list := func(field string) []string { return withoutEmpty(rq.Strings(field)) }
	return n, subjectFields{
		Organization: list("organization"), Unit: list("ou"), Country: list("country"), Province: list("province"),
		Locality: list("locality"), StreetAddress: list("street_address"), PostalCode: list("postal_code"),
	}, nil
}

func (d *draft) setCANames(rq *engine.Request, csr *x509.CertificateRequest) error {
	n, subject, err := requestedCANames(rq, csr)
	if err != nil {
		return err
	}
	return d.setNames(n, subject)
}

// makeCA gives a draft the lifetime, the usages and the constraints of a CA.
func (d *draft) makeCA(rq *engine.Request) error {
	d.IsCA, d.KeyUsage = true, caUsages
	p := profile{
		KeyUsage: withoutEmpty(rq.Strings("key_usage")), ExtKeyUsage: withoutEmpty(rq.Strings("ext_key_usage")),
		ExtKeyUsageOIDs: withoutEmpty(rq.Strings("ext_key_usage_oids")),
	}
	d.warnings = append(d.warnings, p.warnings(true)...)
	length := int64(-1)
	engine.Set(rq.Values, "max_path_length", &length)
	return cmp.Or(p.apply(&d.Certificate, ""), d.setPathLength(length), d.setNameConstraints(rq),
		d.setValidity(rq, &validityRules{Backdating: rq.Seconds("not_before_duration")}))
}

// setPathLength limits the number of CAs below the draft. A negative length asks for as many as the
// chain of the issuer allows.
func (d *draft) setPathLength(length int64) error {
	if length < 0 || length > math.MaxInt32 {
		length = math.MaxInt32
	}
	if d.issuer != nil {
		if limit := d.issuer.cert.MaxPathLen; limit == 0 {
			return engine.Invalid("the max_path_length of issuer %s is 0, so it cannot sign a CA", d.issuer.ID)
		} else if limit > 0 {
			length = min(length, int64(limit-1))
		}
	}
	if d.MaxPathLen, d.MaxPathLenZero = int(length), length == 0; length == math.MaxInt32 {
		d.MaxPathLen = -1
	}
	return nil
}

func (d *draft) setNameConstraints(rq *engine.Request) error {
	d.PermittedDNSDomainsCritical = true // for all kinds of names, as RFC 5280 demands
	for field, to := range map[string]*[]string{
		"permitted_dns_domains": &d.PermittedDNSDomains, "excluded_dns_domains": &d.ExcludedDNSDomains,
		"permitted_uri_domains": &d.PermittedURIDomains, "excluded_uri_domains": &d.ExcludedURIDomains,
		"permitted_email_addresses": &d.PermittedEmailAddresses, "excluded_email_addresses": &d.ExcludedEmailAddresses,
	} {
		for _, text := range withoutEmpty(rq.Strings(field)) {
			// A constraint has no wildcards, so an excluded *.example.com would exclude nothing.
			h, ok := parseHost(strings.TrimPrefix(text, "."))
			if !ok || !isGraphicASCII(text) || strings.Contains(text, "*") || h.isAbsolute() ||
				h.mailbox != "" && !strings.HasSuffix(field, "addresses") {
				if field != "permitted_dns_domains" {
					return engine.Invalid("%s needs names such as example.com or .example.com, got %.100q", field, text)
				}
				d.warn("%.100q in %s permits no host: write example.com or .example.com.", text, field)
			}
			*to = append(*to, text)
		}
	}
	for field, to := range map[string]*[]*net.IPNet{
		"permitted_ip_ranges": &d.PermittedIPRanges, "excluded_ip_ranges": &d.ExcludedIPRanges,
	} {
		for _, text := range withoutEmpty(rq.Strings(field)) {
			_, block, err := net.ParseCIDR(text)
			if err != nil {
				return engine.Invalid("%s needs blocks such as 10.0.0.0/8, got %.100q", field, text)
			}
			*to = append(*to, block)
		}
	}
	return nil
}

// generateRoot returns the handler that creates a root. Only a rotation may repeat the subject of a valid
// root without an issuer_name. Its root then gets the name nextIssuer, if that is free.
func (e *Engine) generateRoot(isRotation bool) changeHandler {
	return func(ctx context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
		d := &draft{authority: a, signature: requestedSignature(rq)}
		var err error
		d.format, err = requestedFormat(rq)
		if err := cmp.Or(err, d.makeCA(rq), d.setCANames(rq, nil)); err != nil {
			return nil, err
		}
		if a.addURLs(&d.Certificate, &issuer{}) != nil {
			d.warn("The root has no URLs, because those in config/urls need its ID or a value of config/cluster.")
		}
		k, private, err := e.obtainKey(ctx, a, rq)
		if err != nil {
			return nil, err
		}
		if err := d.signWith(ctx, rq, private.Public(), &d.Certificate, k); err != nil {
			return nil, err
		}
		rs, err := d.finishRoot(ctx, rq, isRotation)
		if err == nil && isExported(rq) {
			err = d.format.addPrivateKey(rs.Data, "certificate", private)
		}
		return rs, err
	}
}

// refuseRepeatedRoot refuses the subject of a valid root with a key. A repeated set-up would otherwise hand
// out a root that signs nothing. It must not get the present root either: Terraform would delete that as the
// replaced one.
func (a *authority) refuseRepeatedRoot(rq *engine.Request, subject pkix.Name) error {
	wanted := comparableName(subject)
	for _, i := range a.Issuers {
		isSigningRoot := i.isRoot() && i.key != nil && i.isValid(rq)
		if isSigningRoot && slices.Equal(comparableName(i.cert.Subject), wanted) {
			return engine.Invalid("the mount already has a valid root with the subject %.200q: read it at issuer/%s, "+
				"or add another one with root/rotate or with a new issuer_name", i.cert.Subject, i.ID)
		}
	}
	return nil
}

// comparableName returns the sorted attributes of a parsed name. Their values lack the differences that X.509 ignores
// (RFC 5280, section 7.1): case, Unicode forms, and repeated or outer spaces.
func comparableName(name pkix.Name) (attributes []string) {
	for _, a := range name.Names {
		value := cases.Fold().String(norm.NFKC.String(fmt.Sprint(a.Value)))
		attributes = append(attributes, a.Type.String()+"="+strings.Join(strings.Fields(value), " "))
	}
	slices.Sort(attributes)
	return attributes
}

// finishRoot makes a signed root an issuer.
func (d *draft) finishRoot(ctx context.Context, rq *engine.Request, isRotation bool) (*engine.Response, error) {
	signed, err := d.parse()
	if err != nil {
		return nil, err
	}
	name := rq.Text("issuer_name")
	switch {
	case name != "":
	case !isRotation:
		if err := d.authority.refuseRepeatedRoot(rq, signed.Subject); err != nil {
			return nil, err
		}
	case d.authority.findIssuer(nextIssuer) == nil:
		name = nextIssuer
	}
	earlier := len(d.authority.Issuers)
	if d.issuer, _, err = d.authority.addIssuer(rq, signed, name); err != nil {
		return nil, err
	}
	if err := d.authority.findParents(ctx, earlier); err != nil {
		return nil, err
	}
	if !isRotation {
		d.settleDefault()
	}
	rs, err := d.finishCA(rq)
	if err != nil {
		return nil, err
	}
	delete(rs.Data, "ca_chain")
	rs.Data["issuer_id"], rs.Data["issuer_name"] = d.issuer.ID, d.issuer.Name
	rs.Data["key_id"], rs.Data["key_name"] = d.issuer.key.ID, d.issuer.key.Name
	return rs, nil
}

// settleDefault lets a new root replace a default issuer without a key, which a migration leaves behind.
// An import must not do that, because the key of the default may be the next one to arrive.
func (d *draft) settleDefault() {
	a := d.authority
	switch present := a.findIssuer(defaultRef); {
	case present.key == nil:
		a.DefaultIssuer = d.issuer.ID
	case present != d.issuer:
		d.warn("%s", a.notDefaultWarning(d.issuer))
	}
}

// finishCA records the signed certificate of a CA and returns the response.
func (d *draft) finishCA(rq *engine.Request) (*engine.Response, error) {
	signed, err := d.parse()
	if err != nil {
		return nil, err
	}
	if !isExpired(rq, signed) {
		rq.Certificates.Add(recordOf(signed, d.issuer.signer, namesOf(signed)))
	}
	return d.response(rq), nil
}

// caBasicConstraints is SEQUENCE { cA TRUE }.
var caBasicConstraints = pkix.Extension{Id: oidBasicConstraints, Critical: true, Value: []byte{0x30, 3, 1, 1, 0xff}}

// generateIntermediate returns the CSR of a new CA. intermediate/set-signed completes it.
func (e *Engine) generateIntermediate(ctx context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	format, formatErr := requestedFormat(rq)
	n, fields, err := requestedCANames(rq, nil)
	if err := cmp.Or(formatErr, err); err != nil {
		return nil, err
	}
	var template x509.CertificateRequest
	if template.Subject, template.ExtraExtensions, err = n.encode(fields); err != nil {
		return nil, err
	}
	if rq.Boolean("add_basic_constraints") {
		template.ExtraExtensions = append(template.ExtraExtensions, caBasicConstraints)
	}
	k, private, err := e.obtainKey(ctx, a, rq)
	if err != nil {
		return nil, err
	}
	template.SignatureAlgorithm = requestedSignature(rq).algorithm(k)
	der, err := x509.CreateCertificateRequest(rq.Rand, &template, private)
	if err != nil {
		return nil, engine.Invalid("cannot encode the CSR: %.200s", err)
	}
	data := map[string]any{"csr": format.encode(pemCSR, der), "key_id": k.ID}
	if isExported(rq) {
		err = format.addPrivateKey(data, "csr", private)
	}
	return &engine.Response{Data: data, Warnings: n.warnings()}, err
}

func (e *Engine) signIntermediate(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	csr, _, err := requestedCSR(rq)
	if err != nil {
		return nil, err
	}
	d, err := e.newDraft(rq, rq.Text("issuer_ref"))
	if err != nil {
		return nil, err
	}
	d.strictEnd = rq.Boolean("enforce_leaf_not_after_behavior")
	if err := d.makeCA(rq); err != nil {
		return nil, err
	}
	digits := strings.NewReplacer(":", "", "-", "", " ", "").Replace(rq.Text("skid"))
	if d.SubjectKeyId, err = hex.DecodeString(digits); err != nil {
		return nil, engine.Invalid("skid must be hexadecimal, such as 1f:02:a3")
	}
	if rq.Boolean("use_csr_values") {
		d.copyCSR(csr)
		err = d.addOtherNames(rq)
	} else {
		err = d.setCANames(rq, csr)
	}
	if err != nil {
		return nil, err
	}
	if err := d.sign(ctx, rq, csr.PublicKey); err != nil {
		return nil, err
	}
	rs, err := d.finishCA(rq)
	if err != nil {
		return nil, err
	}
	ancestors, _ := rs.Data["ca_chain"].([]string)
	rs.Data["ca_chain"] = slices.Insert(ancestors, 0, d.format.encode(pemCertificate, d.Raw))
	return rs, nil
}

// copyCSR takes the subject and the extensions of a CA from its CSR. The CSR cannot replace the key
// usage, or a restriction that the request has set.
func (d *draft) copyCSR(csr *x509.CertificateRequest) {
	constrained := len(d.PermittedIPRanges)+len(d.ExcludedIPRanges)+len(slices.Concat(
		d.PermittedDNSDomains, d.ExcludedDNSDomains, d.PermittedURIDomains, d.ExcludedURIDomains,
		d.PermittedEmailAddresses, d.ExcludedEmailAddresses)) > 0
	d.RawSubject = csr.RawSubject
	d.copyExtensions(slices.DeleteFunc(slices.Clone(csr.Extensions), func(e pkix.Extension) bool {
		return e.Id.Equal(oidKeyUsage) || e.Id.Equal(oidNameConstraints) && constrained ||
			e.Id.Equal(oidExtKeyUsage) && len(d.ExtKeyUsage)+len(d.UnknownExtKeyUsage) > 0
	}))
}

// signSelfIssued cross-signs a root, whose subject, key, dates and extensions stay.
func (e *Engine) signSelfIssued(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	block, err := firstBlock(rq, "certificate", pemCertificate)
	if err != nil {
		return nil, err
	}
	c, err := parseCACertificate(block)
	if err != nil {
		return nil, err
	}
	if _, err := specOf(c.PublicKey); err != nil {
		return nil, err
	}
	d, err := e.newDraft(rq, rq.Text("issuer_ref"))
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(c.RawSubject, c.RawIssuer):
		return nil, engine.Invalid("the certificate is not self-issued: its issuer differs from its subject")
	case rq.Boolean("require_matching_certificate_algorithms") && c.PublicKeyAlgorithm != d.issuer.cert.PublicKeyAlgorithm:
		return nil, engine.Invalid("the certificate has another type of key than the issuer")
	}
	d.RawSubject, d.SubjectKeyId, d.NotBefore, d.NotAfter = c.RawSubject, c.SubjectKeyId, c.NotBefore, c.NotAfter
	d.IsCA, d.BasicConstraintsValid = true, true
	d.copyExtensions(c.Extensions)
	if err := d.setPathLength(int64(c.MaxPathLen)); err != nil {
		return nil, err
	}
	if err := d.sign(ctx, rq, c.PublicKey); err != nil {
		return nil, err
	}
	return d.finishCA(rq)
}
