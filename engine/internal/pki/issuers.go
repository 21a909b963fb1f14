package pki

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
)

// The elements of an issuer's usage.
const (
	usageRead    = "read-only"
	usageIssuing = "issuing-certificates"
	usageCRL     = "crl-signing"
	usageOCSP    = "ocsp-signing"
)

var (
	usages            = []string{usageCRL, usageIssuing, usageOCSP, usageRead}
	notAfterBehaviors = []string{"err", "truncate", "permit", "always_enforce_err"}
)

var issuerSchema = &engine.Schema{
	Noun:     "issuer",
	Help:     "A CA certificate with which the mount signs.",
	Deletion: "The issuer signs no more certificates, CRLs or OCSP responses. Its key stays in the mount.",
	Replaces: true,
	Echoes:   true,
	Groups: []engine.Group{{Title: "Issuer", Fields: []engine.Field{
		{Name: "issuer_name", Kind: engine.Text, Help: "A name that paths and roles can use in place of the ID."},
		{Name: "usage", Kind: engine.Strings, Default: strings.Join(usages, ","),
			Help: "What the issuer may sign: issuing-certificates, crl-signing and ocsp-signing."},
		{Name: "leaf_not_after_behavior", Kind: engine.Text, Default: "err", Choices: notAfterBehaviors,
			Help: "Whether a certificate that would outlive the issuer is refused, shortened or permitted."},
		{Name: "manual_chain", Kind: engine.Strings,
			Help: "The issuers of the chain, starting with self. By default, Grove finds the chain."},
		{Name: "revocation_signature_algorithm", Kind: engine.Text,
			Help: "The algorithm for CRLs, such as SHA384WithRSA. By default, the key decides."},
	}}, urlGroup("enable_aia_url_templating")},
}

// issuerSettings are the fields of issuerSchema. URLs replace those of the mount, if any is set.
type issuerSettings struct {
	Name             string   `json:"issuer_name"`
	Usage            []string `json:"usage"`
	NotAfterBehavior string   `json:"leaf_not_after_behavior"`
	ManualChain      []string `json:"manual_chain"` // IDs, once it is stored
	CRLAlgorithm     string   `json:"revocation_signature_algorithm"`
	urls
	Templating bool `json:"enable_aia_url_templating"`
}

func (i *issuer) keyID() keyID {
	if i.key == nil {
		return ""
	}
	return i.key.ID
}

// checkUsage refuses a usage that the issuer cannot have.
func (i *issuer) checkUsage(usage string) error {
	switch {
	case usage == usageIssuing && i.RevokedAt != 0:
		return engine.Invalid("the issuer is revoked, so its usage cannot include %s", usage)
	case usage == usageIssuing && !i.allows(x509.KeyUsageCertSign), usage == usageCRL && !i.allows(x509.KeyUsageCRLSign):
		return engine.Invalid("the certificate of the issuer does not allow the usage %s", usage)
	}
	return checkChoice("usage", usage, usages...)
}

// allows reports whether the certificate has a key usage. One without that extension has all.
func (i *issuer) allows(usage x509.KeyUsage) bool {
	return i.cert.KeyUsage == 0 || i.cert.KeyUsage&usage != 0
}

func (i *issuer) dropImpossibleUsages() {
	i.Usage = slices.DeleteFunc(i.Usage, func(usage string) bool { return i.checkUsage(usage) != nil })
}

func (i *issuer) can(usage string) bool { return i.key != nil && slices.Contains(i.Usage, usage) }

// signingIssuer returns the issuer for a new certificate.
func (a *authority) signingIssuer(rq *engine.Request, ref string) (*issuer, error) {
	i, err := a.issuer(ref)
	switch {
	case err != nil:
		return nil, err
	case i.key == nil:
		return nil, engine.Invalid("the mount does not have the private key of issuer %s", i.ID)
	case i.RevokedAt != 0:
		return nil, engine.Invalid("issuer %s is revoked", i.ID)
	case !i.can(usageIssuing):
		return nil, engine.Invalid("the usage of issuer %s does not include %s: add it, or choose "+
			"another issuer in the role or in config/issuers", i.ID, usageIssuing)
	case rq.RealNow().After(i.cert.NotAfter):
		return nil, engine.Invalid("issuer %s has expired at %s", i.ID, i.cert.NotAfter.Format(time.RFC3339))
	}
	return i, nil
}

// listedIssuerBytes is the memory of one issuer in a list and its encoding. Strangers may ask for that list.
const listedIssuerBytes = 1536

func listIssuers(a *authority, rq *engine.Request) (*engine.Response, error) {
	if err := rq.ReserveMemory(len(a.Issuers) * listedIssuerBytes); err != nil {
		return nil, err
	}
	info := map[string]map[string]any{}
	for _, i := range a.Issuers {
		info[string(i.ID)] = map[string]any{
			"issuer_name": i.Name, "is_default": i.ID == a.DefaultIssuer, "key_id": i.keyID(),
			"serial_number": colonHex(i.cert.SerialNumber.Bytes()), "subject": distinguishedName(i.cert.Subject),
			"issuer": distinguishedName(i.cert.Issuer), "not_after": i.cert.NotAfter.Format(time.RFC3339),
			"revoked": i.RevokedAt != 0,
		}
	}
	return listWithInfo(rq, info), nil
}

// listWithInfo answers with the page of info that engine.PageFields select.
func listWithInfo(rq *engine.Request, info map[string]map[string]any) *engine.Response {
	keys, page := []string{}, map[string]map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(info)) {
		if limit := rq.Integer("limit"); name > rq.Text("after") && (limit <= 0 || int64(len(keys)) < limit) {
			keys, page[name] = append(keys, name), info[name]
		}
	}
	if len(keys) == 0 {
		return &engine.Response{}
	}
	return &engine.Response{Keys: keys, Data: map[string]any{"keys": keys, "key_info": page}}
}

// publicData returns the fields of an issuer that need no token.
func (a *authority) publicData(i *issuer) map[string]any {
	var chain []string
	for _, member := range a.chain(i) {
		chain = append(chain, member.pem)
	}
	return map[string]any{"issuer_id": i.ID, "issuer_name": i.Name, "certificate": i.pem, "ca_chain": chain}
}

func (a *authority) describeIssuer(i *issuer) (*engine.Response, error) {
	data, err := show(&i.issuerSettings, issuerSchema)
	if err != nil {
		return nil, err
	}
	maps.Copy(data, a.publicData(i))
	data["key_id"], data["usage"], data["revoked"] = i.keyID(), strings.Join(i.Usage, ","), i.RevokedAt != 0
	if i.RevokedAt != 0 {
		addRevocationTime(data, time.Unix(i.RevokedAt, 0))
	}
	return &engine.Response{Data: data}, nil
}

func readIssuer(a *authority, rq *engine.Request) (*engine.Response, error) {
	ref := rq.Text("issuer_ref")
	if i := a.findIssuer(ref); i != nil {
		return a.describeIssuer(i)
	}
	return nil, &engine.ServerError{Text: fmt.Sprintf(missingIssuer, ref)}
}

func writeIssuer(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	i, err := a.issuer(rq.Text("issuer_ref"))
	if err != nil {
		return nil, err
	}
	oldName := i.Name
	if err := update(&i.issuerSettings, issuerSchema, rq); err != nil {
		return nil, err
	}
	if !rq.Has("usage") {
		i.dropImpossibleUsages()
	}
	if err := a.checkSettings(i); err != nil {
		return nil, err
	}
	rs, err := a.describeIssuer(i)
	if err == nil && oldName != "" && oldName != i.Name {
		rs.Warnings = []string{fmt.Sprintf("Roles whose issuer_ref is %q no longer find this issuer.", oldName)}
	}
	return rs, err
}

// checkSettings checks the settings of an issuer, and brings them into their stored form.
func (a *authority) checkSettings(i *issuer) error {
	i.Usage = slices.Compact(slices.Sorted(slices.Values(append(i.Usage, usageRead))))
	for _, usage := range i.Usage {
		if err := i.checkUsage(usage); err != nil {
			return err
		}
	}
	if len(i.ManualChain) > maxIssuers {
		return engine.Invalid("manual_chain may have %d issuers", maxIssuers)
	}
	for n, ref := range i.ManualChain {
		member := a.findIssuer(ref)
		if ref == "self" {
			member = i
		}
		if member == nil || (n == 0) != (member == i) {
			return engine.Invalid("manual_chain must list self and then other issuers of the mount, got %.130q", ref)
		}
		i.ManualChain[n] = string(member.ID)
	}
	i.NotAfterBehavior = cmp.Or(i.NotAfterBehavior, "err")
	_, algorithmErr := i.crlAlgorithm()
	taken := find(a.Issuers, func(other *issuer) bool { return other != i && other.Name == i.Name }) != nil
	return cmp.Or(checkName("issuer_name", i.Name, taken), algorithmErr, i.urls.check(i.Templating),
		checkChoice("leaf_not_after_behavior", i.NotAfterBehavior, notAfterBehaviors...))
}

var crlAlgorithms = map[x509.PublicKeyAlgorithm]map[string]x509.SignatureAlgorithm{
	x509.RSA: {
		"SHA256WithRSA": x509.SHA256WithRSA, "SHA384WithRSA": x509.SHA384WithRSA, "SHA512WithRSA": x509.SHA512WithRSA,
		"SHA256WithRSAPSS": x509.SHA256WithRSAPSS, "SHA384WithRSAPSS": x509.SHA384WithRSAPSS,
		"SHA512WithRSAPSS": x509.SHA512WithRSAPSS,
	},
	x509.ECDSA: {
		"ECDSAWithSHA256": x509.ECDSAWithSHA256, "ECDSAWithSHA384": x509.ECDSAWithSHA384,
		"ECDSAWithSHA512": x509.ECDSAWithSHA512,
	},
	x509.Ed25519: {"PureEd25519": x509.PureEd25519, "Ed25519": x509.PureEd25519},
}

// crlAlgorithm returns the algorithm for CRLs, or zero for that of the key.
func (i *issuer) crlAlgorithm() (x509.SignatureAlgorithm, error) {
	choices := crlAlgorithms[i.cert.PublicKeyAlgorithm]
	for name, algorithm := range choices {
		if strings.EqualFold(name, i.CRLAlgorithm) {
			return algorithm, nil
		}
	}
	if i.CRLAlgorithm == "" {
		return 0, nil
	}
	return 0, checkChoice("revocation_signature_algorithm", i.CRLAlgorithm, slices.Sorted(maps.Keys(choices))...)
}

func deleteIssuer(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	i := a.findIssuer(rq.Text("issuer_ref"))
	if i == nil {
		deleteMissing(rq, issuerPrefix, rq.Text("issuer_ref"))
		return nil, nil
	}
	a.markDeleted(i.deletionMark())
	isDeleted := func(other *issuer) bool { return other == i }
	a.Issuers = slices.DeleteFunc(a.Issuers, isDeleted)
	a.bySigner[i.signer] = slices.DeleteFunc(a.bySigner[i.signer], isDeleted)
	if i.ID != a.DefaultIssuer {
		return nil, nil
	}
	a.DefaultIssuer = ""
	return &engine.Response{Warnings: []string{"The mount has no default issuer now: set one in config/issuers."}}, nil
}

func deleteAllIssuers(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.DeletePrefix(issuerPrefix) // for the reason in deleteMissing
	rq.Storage.DeletePrefix(keyPrefix)
	for _, i := range a.Issuers {
		a.markDeleted(i.deletionMark())
	}
	for _, k := range a.Keys {
		a.markDeleted(k.deletionMark())
	}
	a.Issuers, a.Keys, a.DefaultIssuer, a.DefaultKey = nil, nil, "", ""
	clear(a.bySigner)
	return &engine.Response{Warnings: []string{"All issuers and keys of the mount are deleted."}}, nil
}

var issuersConfigFields = engine.Fields{"default": engine.Text, "default_follows_latest_issuer": engine.Boolean}

func readIssuersConfig(a *authority, _ *engine.Request) (*engine.Response, error) {
	data := map[string]any{"default": a.DefaultIssuer, "default_follows_latest_issuer": a.FollowsLatest}
	return &engine.Response{Data: data}, nil
}

// setDefaultIssuer returns the handler that sets the default issuer, to fallback if it names none.
func setDefaultIssuer(fallback string) changeHandler {
	return func(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
		engine.Set(rq.Values, "default_follows_latest_issuer", &a.FollowsLatest)
		ref := cmp.Or(rq.Text("default"), fallback)
		if ref == "" && !rq.Has("default") && rq.Has("default_follows_latest_issuer") {
			return readIssuersConfig(a, rq)
		}
		i := a.findIssuer(ref)
		if i == nil || ref == "" {
			return nil, engine.Invalid("default must be the ID or the name of an issuer, got %.130q", ref)
		}
		a.DefaultIssuer = i.ID
		rs, err := readIssuersConfig(a, rq)
		if !i.can(usageIssuing) {
			rs.Warnings = []string{"The new default issuer cannot issue certificates: check its key and its usage."}
		}
		return rs, err
	}
}

// The media types of certificates.
const (
	mediaCertificate = "application/pkix-cert"
	mediaPEMChain    = "application/pem-certificate-chain"
)

func rawResponse(mediaType string, body []byte) *engine.Response {
	return &engine.Response{Raw: &engine.Raw{ContentType: mediaType, Body: body}}
}

// issuerView renders the issuer in the path, or else the default one, for a caller without a token.
type issuerView func(a *authority, i *issuer) *engine.Response

func (view issuerView) serve(a *authority, rq *engine.Request) (*engine.Response, error) {
	i, err := a.issuerInPath(rq)
	if err != nil {
		return nil, err
	}
	return ifModified(rq, rq.Calendar.Date(a.loaded), view(a, i)), nil
}

// readIssuerPEM answers a missing ID with the 500 at which Terraform's provider creates its root again.
func readIssuerPEM(a *authority, rq *engine.Request) (*engine.Response, error) {
	if ref := rq.Text("issuer_ref"); a.findIssuer(ref) == nil && idPattern.MatchString(ref) {
		return nil, &engine.ServerError{Text: fmt.Sprintf(missingIssuer, ref)}
	}
	return issuerView(issuerAsPEM).serve(a, rq)
}

func (a *authority) issuerInPath(rq *engine.Request) (*issuer, error) {
	ref := cmp.Or(rq.Text("issuer_ref"), defaultRef)
	if i := a.findIssuer(ref); i != nil {
		return i, nil
	}
	return nil, engine.Missing(missingIssuer, ref)
}

func issuerAsDER(_ *authority, i *issuer) *engine.Response {
	return rawResponse(mediaCertificate, i.DER)
}

func issuerAsPEM(_ *authority, i *issuer) *engine.Response {
	return rawResponse(mediaPEMChain, []byte(i.pem))
}

func issuerAsJSON(a *authority, i *issuer) *engine.Response {
	return &engine.Response{Data: a.publicData(i)}
}

func issuerAsCertificate(_ *authority, i *issuer) *engine.Response {
	return certificateResponse(i.pem)
}

func chainAsPEM(a *authority, i *issuer) *engine.Response {
	var text []byte
	for _, member := range a.chain(i) {
		text = append(text, member.pem...)
	}
	return rawResponse(mediaPEMChain, text)
}

func chainAsCertificate(a *authority, i *issuer) *engine.Response {
	rs := certificateResponse(string(chainAsPEM(a, i).Raw.Body))
	rs.Data["ca_chain"] = rs.Data["certificate"]
	return rs
}

// certificateResponse is the answer of the paths below cert/.
func certificateResponse(text string) *engine.Response {
	data := map[string]any{"certificate": strings.TrimSpace(text), "revocation_time": 0, "revocation_time_rfc3339": ""}
	return &engine.Response{Data: data}
}

func addRevocationTime(data map[string]any, at time.Time) {
	data["revocation_time"], data["revocation_time_rfc3339"] = at.Unix(), at.UTC().Format(time.RFC3339Nano)
}
