package migrate

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const (
	caKeyAdvice = "The private keys of certificate authorities cannot be read. Generate an intermediate in Grove, and " +
		"have the old authority sign it. The old server must serve its CRLs and OCSP until its certificates have " +
		"expired. Only then write a copy of the key, if you have one, to keys/import in Grove."
	caURLAdvice = "Grove writes these URLs into its certificates. Change them if they will not lead to Grove, " +
		"or no client learns of its revocations."
)

// uncopiedProtocols are the configurations of enrollment protocols that Grove lacks.
var uncopiedProtocols = []string{"config/acme", "config/est", "config/scep", "config/cmp"}

// pkiMount copies a PKI mount. The certificates of its issuers come along without their keys, and so do
// the revocations: an issuer whose key is imported later must not call a revoked certificate good.
type pkiMount struct {
	*migration
	path         string
	old, present []pkiIssuer
}

// pkiIssuer is the read of an issuer. The servers have different IDs for one certificate.
type pkiIssuer struct {
	object
	path string
	cert *x509.Certificate // nil if Grove could not parse it either
}

func (m *migration) copyPKI(path string) error {
	p := &pkiMount{migration: m, path: path}
	// The templates of URLs need config/cluster.
	for _, config := range []string{"config/cluster", "config/urls", "config/crl"} {
		if err := m.copyEngineConfig(path + config); err != nil {
			return err
		}
	}
	for _, step := range []func() error{
		func() error { return m.copyEngineConfig(path+"config/issuers", "default") },
		p.copyIssuers, p.copyRoles, p.copyRevocations, p.copyCertificates,
		p.listLiveCertificates, p.listKeys, p.listRemainder,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func parseCertificate(text string) *x509.Certificate {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	c, _ := x509.ParseCertificate(block.Bytes) // it is nil after an error
	return c
}

func (p *pkiMount) readIssuers(c *client.Client) (issuers []pkiIssuer, err error) {
	list, err := p.read(c, p.path+"issuers/", url.Values{"list": {"true"}})
	for _, id := range list.texts("keys") {
		path := p.path + "issuer/" + id
		data, err := p.read(c, path, nil)
		if err != nil {
			return nil, err
		}
		issuers = append(issuers, pkiIssuer{data, path, parseCertificate(data.text("certificate"))})
	}
	return issuers, err
}

// findIssuer returns the issuer with a certificate, or the zero value.
func findIssuer(issuers []pkiIssuer, c *x509.Certificate) pkiIssuer {
	for _, i := range issuers {
		if c != nil && c.Equal(i.cert) {
			return i
		}
	}
	return pkiIssuer{}
}

func (i pkiIssuer) hasSigned(c *x509.Certificate) bool {
	return i.cert != nil && c.CheckSignatureFrom(i.cert) == nil
}

func (p *pkiMount) copyIssuers() (err error) {
	if p.old, err = p.readIssuers(p.Old); err != nil {
		return p.ignoreRefusal(p.path+"issuers/", err)
	}
	if p.present, err = p.readIssuers(p.New); err != nil {
		return err
	}
	for _, old := range p.old { // one at a time, because each write changes the whole authority
		p.notePart(old.path, findIssuer(p.present, old.cert).object != nil)
		p.copyEach(EngineEntries, []string{old.path}, func(string) (outcome, error) { return p.copyIssuer(old) })
	}
	return nil
}

// copyRoles copies the roles and compares the default issuer. Both can name an issuer by its ID.
func (p *pkiMount) copyRoles() error {
	present, err := p.readIssuers(p.New)
	if err != nil {
		return err
	}
	ids := issuerIDs{}
	for _, old := range p.old {
		// A plan does not know the ID of an issuer that it would create.
		if id := findIssuer(present, old.cert).text("issuer_id"); id != "" || !p.exists(old.path) {
			ids[old.text("issuer_id")] = id
		}
	}
	path := p.path + "config/issuers"
	oldConfig, oldErr := p.readOptional(p.Old, path)
	config, err := p.readOptional(p.New, path)
	if err := cmp.Or(oldErr, err); err != nil {
		return err
	}
	p.compareDefaultIssuers(path, oldConfig.text("default"), config.text("default"), ids)
	return p.copyEngineRoles(p.path, ids, pkiRefusals)
}

// issuerDescription are the fields of an issuer that no write sets, and manual_chain, which has IDs.
var issuerDescription = []string{
	"issuer_id", "key_id", "certificate", "ca_chain", "revoked", "revocation_time", "revocation_time_rfc3339",
	"manual_chain",
}

// importIssuer adds the certificate of an issuer to a server, and returns its path there.
func (p *pkiMount) importIssuer(c *client.Client, old pkiIssuer) (string, error) {
	a, err := p.call(c, http.MethodPost, p.path+"issuers/import/cert", nil, object{"pem_bundle": old.text("certificate")})
	if err != nil {
		return "", err
	}
	ids := slices.Collect(maps.Keys(object(a.Data()).object("mapping")))
	return p.path + "issuer/" + cmp.Or(ids...), nil
}

func (p *pkiMount) copyIssuer(old pkiIssuer) (outcome, error) {
	stagePath, err := p.importIssuer(p.stage, old)
	if err != nil {
		return 0, err
	}
	want, err := p.rehearseExactly(old.path, stagePath, old.without(issuerDescription...))
	if err != nil {
		return 0, err
	}
	o, present := unchanged, findIssuer(p.present, old.cert)
	if len(old.texts("manual_chain")) != len(present.texts("manual_chain")) {
		p.differ(ChangedField, old.path, "manual_chain names issuers by the IDs of the old server. Set it in Grove.")
	}
	if present.object == nil {
		o, err = created, p.recordCreation([]string{old.path}, func() (err error) {
			if p.DryRun {
				return nil
			}
			if present.path, err = p.importIssuer(p.New, old); err != nil {
				return err
			}
			return p.post(p.New, old.path, present.path, want)
		})
		if err == nil {
			err = p.saveCopy(compare(old.path, want, nil))
		}
	} else {
		settings := present.without(issuerDescription...)
		settings["manual_chain"] = present.object["manual_chain"]
		o, err = p.replaceIfDifferent(old.path, present.path, p.withholdEngineChanges(old.path, want, settings), settings)
	}
	if err != nil || !old.flag("revoked") {
		return o, err
	}
	revoked, err := p.revokeIssuer(old, present)
	return max(o, revoked), err
}

// revokeIssuer revokes an issuer in Grove. It does so again once Grove has the key of its parent, because
// only then can the certificate enter a CRL.
func (p *pkiMount) revokeIssuer(old, present pkiIssuer) (outcome, error) {
	if present.flag("revoked") {
		hasParent := slices.ContainsFunc(p.present, func(i pkiIssuer) bool {
			return i.text("key_id") != "" && i.hasSigned(old.cert)
		})
		if !hasParent || old.hasSigned(old.cert) || time.Now().After(old.cert.NotAfter) {
			return unchanged, nil
		}
		if listed, err := p.isRevoked(old.cert); listed || err != nil {
			return unchanged, err
		}
	}
	if p.DryRun {
		return updated, nil
	}
	_, err := p.call(p.New, http.MethodPost, present.path+"/revoke", nil, nil) // its warnings hold for both servers
	return updated, err
}

func (p *pkiMount) isRevoked(c *x509.Certificate) (bool, error) {
	data, err := p.read(p.New, p.path+"cert/"+c.SerialNumber.Text(16), nil)
	return data.integer("revocation_time") != 0, err
}

// copyRevocations revokes in Grove what the old server has revoked, whatever Grove has changed.
func (p *pkiMount) copyRevocations() error {
	list, err := p.call(p.Old, http.MethodGet, p.path+"certs/revoked/", url.Values{"list": {"true"}}, nil)
	switch {
	case hasStatus(err, http.StatusNotFound) && !strings.Contains(err.Error(), "unsupported path"):
		return nil // the list is empty
	case isRefusal(err): // Vault has the route since 1.12
		p.differ(NotCopied, p.path+"certs/revoked/", "The old server does not list its revoked certificates to this "+
			"token. Revoke them in Grove before you import the key of their issuer.")
		return nil
	case err != nil:
		return err
	}
	var paths []string
	for _, serial := range object(list.Data()).texts("keys") {
		paths = append(paths, p.path+"cert/"+serial)
	}
	p.copyEach(EngineEntries, paths, p.copyRevocation)
	return nil
}

func (p *pkiMount) copyRevocation(path string) (outcome, error) {
	old, err := p.read(p.Old, path, nil)
	if err != nil {
		return 0, err
	}
	c := parseCertificate(old.text("certificate"))
	switch {
	case c == nil:
		return 0, conflict("the old server has revoked this certificate, but does not return it: revoke it in Grove")
	case time.Now().After(c.NotAfter):
		return unchanged, nil
	case findIssuer(p.old, c).flag("revoked"):
		return unchanged, nil // see revokeIssuer
	case !p.hasIssuerOf(c):
		p.note(path, "Grove lacks the issuers of these revoked certificates. If you add one, revoke them again.")
		return unchanged, nil
	}
	if revoked, err := p.isRevoked(c); revoked || err != nil {
		return unchanged, err
	}
	return created, p.write(path, p.path+"revoke", old.pick("certificate"))
}

// listKeys names the private keys that Grove lacks.
func (p *pkiMount) listKeys() error {
	list, err := p.read(p.Old, p.path+"keys/", url.Values{"list": {"true"}})
	if err := p.ignoreRefusal(p.path+"keys/", err); err != nil {
		return err
	}
	for _, id := range list.texts("keys") {
		if !slices.ContainsFunc(p.old, func(i pkiIssuer) bool {
			return i.text("key_id") == id && findIssuer(p.present, i.cert).text("key_id") != ""
		}) {
			p.note(withName(p.path+"key/"+id, list.object("key_info").object(id).text("key_name")), caKeyAdvice)
		}
	}
	if list != nil || len(p.old) > 0 {
		return nil
	}
	ca, err := p.readOptional(p.Old, p.path+"cert/ca") // Vault before 1.11 has one key, and no issuers
	if ca.text("certificate") != "" {
		p.note(p.path+"config/ca", caKeyAdvice)
	}
	return err
}

// listRemainder reports what no step copies, or what needs a look.
func (p *pkiMount) listRemainder() error {
	for _, config := range uncopiedProtocols {
		if old, err := p.readOptional(p.Old, p.path+config); err != nil {
			return err
		} else if old.flag("enabled") {
			p.differ(NotCopied, p.path+config,
				"The built-in engine has no ACME, EST, SCEP or CMP. Set up ACME with a plugin, as docs/acme.md shows, "+
					"and keep the old server for the other clients.")
		}
	}
	programs, err := p.listOptional(p.path + "cel/roles/")
	for _, path := range programs {
		p.differ(NotCopied, path, "Grove has no CEL roles. Write ordinary roles for their clients.")
	}
	urls, urlErr := p.readOptional(p.Old, p.path+"config/urls")
	for _, source := range append([]pkiIssuer{{object: urls, path: p.path + "config/urls"}}, p.old...) {
		if !isUnset(source.object["crl_distribution_points"]) || !isUnset(source.object["ocsp_servers"]) {
			p.add(p.advice, source.path, caURLAdvice)
		}
	}
	tidy, tidyErr := p.readOptional(p.Old, p.path+"config/auto-tidy")
	if err := cmp.Or(err, urlErr, tidyErr); err != nil || !tidy.flag("enabled") {
		return err
	}
	return p.copyEngineConfig(p.path+"config/auto-tidy", "page_size") // Terraform expects it, although it has no effect
}
