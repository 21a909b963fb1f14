package pki

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// nameSources are the fields of a role that choose between the names of a CSR and of the request.
type nameSources struct {
	CSRCommonName bool   `json:"use_csr_common_name"`
	CSRSANs       bool   `json:"use_csr_sans"`
	SerialSource  string `json:"serial_number_source"`
}

// nameRules are the fields of a role that decide which names a caller gets.
type nameRules struct {
	nameSources
	Domains         []string `json:"allowed_domains"`
	DomainTemplates bool     `json:"allowed_domains_template"`
	BareDomains     bool     `json:"allow_bare_domains"`
	Subdomains      bool     `json:"allow_subdomains"`
	GlobDomains     bool     `json:"allow_glob_domains"`
	Wildcards       bool     `json:"allow_wildcard_certificates"`
	Localhost       bool     `json:"allow_localhost"`
	AnyName         bool     `json:"allow_any_name"`
	Hostnames       bool     `json:"enforce_hostnames"`
	RequireCN       bool     `json:"require_cn"`
	CNValidations   []string `json:"cn_validations"`
	IPs             bool     `json:"allow_ip_sans"`
	IPBlocks        []string `json:"allowed_ip_sans_cidr"`
	URIs            []string `json:"allowed_uri_sans"`
	URITemplates    bool     `json:"allowed_uri_sans_template"`
	OtherNames      []string `json:"allowed_other_sans"`
	Serials         []string `json:"allowed_serial_numbers"`
	UserIDs         []string `json:"allowed_user_ids"`

	// These two are always false.
	DisplayName   bool `json:"allow_token_displayname"`
	TemplateGlobs bool `json:"allow_globs_in_identity_templates"`
}

func (r *nameRules) check() error {
	switch {
	case r.DisplayName:
		return engine.Invalid("allow_token_displayname is not supported: use allowed_domains_template")
	case r.TemplateGlobs:
		return engine.Invalid("allow_globs_in_identity_templates is not supported: write the * into the template")
	case len(r.CNValidations) > 1 && slices.Contains(r.CNValidations, "disabled"):
		return engine.Invalid("cn_validations cannot combine disabled with another value")
	}
	var errs []error
	for _, v := range r.CNValidations {
		errs = append(errs, checkChoice("cn_validations", v, "email", "hostname", "disabled"))
	}
	if r.SerialSource != "" {
		errs = append(errs, checkChoice("serial_number_source", r.SerialSource, "json-csr", "json"))
	}
	for _, text := range r.IPBlocks {
		if _, err := netip.ParsePrefix(text); err != nil {
			return engine.Invalid("allowed_ip_sans_cidr needs blocks such as 10.0.0.0/8, got %.100q", text)
		}
	}
	for _, text := range r.OtherNames {
		if _, err := parseOtherName("allowed_other_sans", text); text != "*" {
			errs = append(errs, err)
		}
	}
	errs = append(errs, checkTemplates(r.Domains, r.DomainTemplates), checkTemplates(r.URIs, r.URITemplates))
	return cmp.Or(errs...)
}

func checkTemplates(list []string, enabled bool) error {
	for _, text := range list {
		if err := engine.CheckTemplate(text); enabled && err != nil {
			return err
		}
	}
	return nil
}

// allow refuses the first name that the rules do not allow to the caller.
func (r *nameRules) allow(c *engine.Client, n *names) error {
	switch {
	case n.common == "" && r.RequireCN:
		return engine.Invalid("the common_name field is required, unless the CSR has one or the role's require_cn is false")
	case n.serial != "" && !matchesGlob(r.Serials, n.serial):
		return notAllowed("serial_number", n.serial)
	}
	patterns, nested := r.domainList().expand(c)
	domains := parseDomains(patterns)
	if n.common != "" && !r.allowsCommonName(domains, n.common) {
		return refuseName("common name", n.common, nested)
	}
	for _, text := range slices.Concat(n.dns, n.emails) {
		if h, _ := parseHost(text); !r.allowsHost(domains, h) {
			return refuseName("subject alternate name", text, nested)
		}
	}
	for _, ip := range n.ips {
		if !r.allowsIP(ip) {
			return notAllowed("IP address", ip.String())
		}
	}
	for _, id := range n.userIDs {
		if !matchesGlob(r.UserIDs, id) {
			return notAllowed("user_id", id)
		}
	}
	for _, o := range n.others {
		if !r.allowsOtherName(o) {
			return notAllowed("other SAN", o.String())
		}
	}
	patterns, nested = r.uriList().expand(c)
	for _, uri := range n.uris {
		if !slices.ContainsFunc(patterns, func(p pattern) bool { return matchesURI(p.text, uri) }) {
			return refuseName("URI", uri, nested)
		}
	}
	return nil
}

func notAllowed(kind, name string) error {
	return engine.Invalid("%s %s not allowed by this role", kind, name)
}

func matchesGlob(globs []string, text string) bool {
	return slices.ContainsFunc(globs, func(glob string) bool { return engine.Glob(glob, text) })
}

// allowedDomain is an element of allowed_domains with its parts, which need not be valid.
type allowedDomain struct {
	pattern
	host
	isEmail bool
}

func parseDomains(patterns []pattern) (domains []allowedDomain) {
	for _, p := range patterns {
		d := allowedDomain{pattern: p}
		if d.mailbox, d.domain, d.isEmail = strings.Cut(p.text, "@"); !d.isEmail {
			d.mailbox, d.domain = "", p.text
		}
		d.domain = engine.FoldDomain(d.domain)
		domains = append(domains, d)
	}
	return domains
}

func (r *nameRules) allowsCommonName(domains []allowedDomain, name string) bool {
	kind := "hostname"
	if strings.Contains(name, "@") {
		kind = "email"
	}
	h, isHost := parseHost(name)
	switch {
	case slices.Contains(r.CNValidations, "disabled"):
		return true
	case len(r.CNValidations) > 0 && !slices.Contains(r.CNValidations, kind):
		return false
	case !isHost:
		return r.allowsText(domains, name)
	case !strings.ContainsAny(name, ".@"):
		// Servers take such a name for a user, and may tell "ann" from "Ann".
		domains = slices.DeleteFunc(slices.Clone(domains), func(d allowedDomain) bool {
			return d.templated && !engine.Glob(d.text, name)
		})
	}
	return r.allowsHost(domains, h)
}

// allowsText judges a common name that is no host name, such as "system:node:a", exactly as it is
// written.
func (r *nameRules) allowsText(domains []allowedDomain, name string) bool {
	if r.Hostnames || !r.Wildcards && strings.Contains(name, "*") {
		return false
	}
	return r.AnyName || slices.ContainsFunc(domains, func(d allowedDomain) bool {
		if d.templated && strings.Contains(name, "@") { // an address has only the rules of allowsHost
			return r.BareDomains && name == d.text
		}
		return r.BareDomains && name == d.text || r.Subdomains && isBelow(name, d.text) ||
			r.GlobDomains && strings.Contains(d.text, "*") && engine.Glob(d.text, name)
	})
}

func (r *nameRules) allowsHost(domains []allowedDomain, h host) bool {
	if r.Hostnames && !h.strict || !r.Wildcards && strings.Contains(h.domain, "*") {
		return false
	}
	isLocal := func(local string) bool { return h.domain == local || r.Subdomains && isBelow(h.domain, local) }
	if r.AnyName || r.Localhost && (isLocal("localhost") || isLocal("localdomain")) {
		return true
	}
	return slices.ContainsFunc(domains, func(d allowedDomain) bool {
		glob := r.GlobDomains && strings.Contains(d.text, "*")
		if d.isEmail { // a star never reaches over the @
			return h.mailbox != "" && (r.BareDomains && h.mailbox == d.mailbox && h.domain == d.domain ||
				glob && engine.Glob(d.mailbox, h.mailbox) && engine.Glob(d.domain, h.domain))
		}
		if d.templated && h.mailbox != "" { // the caller "example.com" is not the caller "ann@example.com"
			return false
		}
		return r.BareDomains && h.domain == d.domain || r.Subdomains && isBelow(h.domain, d.domain) ||
			glob && engine.Glob(d.domain, h.domain)
	})
}

func isBelow(name, domain string) bool {
	rest, ok := strings.CutSuffix(name, domain)
	return ok && domain != "" && len(rest) > 1 && strings.HasSuffix(rest, ".")
}

func (r *nameRules) allowsIP(ip netip.Addr) bool {
	return r.IPs && (len(r.IPBlocks) == 0 || slices.ContainsFunc(r.IPBlocks, func(text string) bool {
		block, err := netip.ParsePrefix(text)
		return err == nil && block.Contains(ip)
	}))
}

func (r *nameRules) allowsOtherName(o otherName) bool {
	return slices.ContainsFunc(r.OtherNames, func(text string) bool {
		allowed, err := parseOtherName("", text)
		return text == "*" || err == nil && allowed.oid.Equal(o.oid) && engine.Glob(allowed.value, o.value)
	})
}

// matchesURI is engine.Glob, except that the host must match by itself. Otherwise
// https://*.example.com would allow https://example.org/.example.com.
func matchesURI(glob, uri string) bool {
	globHost, hasHost := hostOfURI(glob)
	host, _ := hostOfURI(uri)
	return engine.Glob(glob, uri) && (!hasHost || engine.Glob(globHost, host))
}

func hostOfURI(uri string) (host string, ok bool) {
	_, host, ok = strings.Cut(uri, "://")
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	return host, ok
}
