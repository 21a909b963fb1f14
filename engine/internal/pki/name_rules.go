package pki

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"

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

	// These two have no effect.
	DisplayName   bool `json:"allow_token_displayname"`
	TemplateGlobs bool `json:"allow_globs_in_identity_templates"`
}

func (r *nameRules) check() error {
	if len(r.CNValidations) == 0 {
		r.CNValidations = []string{"email", "hostname"}
	}
	for n, v := range r.CNValidations {
		r.CNValidations[n] = strings.ToLower(v)
	}
	if len(r.CNValidations) > 1 && slices.Contains(r.CNValidations, "disabled") {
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
	return cmp.Or(errs...)
}

// warnings names the rules that do not have their evident effect.
func (r *nameRules) warnings() (warnings []string) {
	if r.DisplayName {
		warnings = append(warnings, "allow_token_displayname allows no name: use allowed_domains_template.")
	}
	if r.TemplateGlobs {
		warnings = append(warnings, "allow_globs_in_identity_templates has no effect: write the * into the template.")
	}
	if err := cmp.Or(checkTemplates(r.Domains, r.DomainTemplates), checkTemplates(r.URIs, r.URITemplates)); err != nil {
		warnings = append(warnings, fmt.Sprintf("A template allows nothing: %v.", err))
	}
	if len(r.Domains) > 0 && !r.BareDomains && !r.Subdomains && !r.GlobDomains && !r.AnyName {
		warnings = append(warnings,
			"allowed_domains allows nothing without allow_bare_domains, allow_subdomains or allow_glob_domains.")
	}
	isTemplate := func(s string) bool { return strings.Contains(s, "{{") }
	if !r.DomainTemplates && slices.ContainsFunc(r.Domains, isTemplate) ||
		!r.URITemplates && slices.ContainsFunc(r.URIs, isTemplate) {
		warnings = append(warnings,
			"A template has no effect without allowed_domains_template or allowed_uri_sans_template.")
	}
	if r.domainList().hasStarBesideValue() || r.uriList().hasStarBesideValue() {
		warnings = append(warnings, "A * directly beside a template also matches the names of longer values, "+
			"such as those of bobby for bob: put a separator between them.")
	}
	if r.domainList().mayShareNames() || r.uriList().mayShareNames() {
		warnings = append(warnings, "These templates may give two callers the same name, such as bob-x to bob "+
			"and bob-x: let each value fill a whole level, with a * on at most one side.")
	}
	return warnings
}

func checkTemplates(list []string, enabled bool) error {
	for _, text := range list {
		if err := engine.CheckTemplate(text); enabled && err != nil {
			return err
		}
	}
	return nil
}

// allow refuses the first name that the rules do not allow to the caller, or omits it if it is optional.
func (r *nameRules) allow(c *engine.Client, n *names) error {
	switch {
	case n.common == "" && r.RequireCN:
		return engine.Invalid("the common_name field is required, unless the CSR has one or the role's require_cn is false")
	case n.serial != "" && !matchesGlob(r.Serials, n.serial):
		return notAllowed("serial_number", n.serial)
	}
	if err := r.checkMatchingWork(n); err != nil {
		return err
	}
	patterns, nested := r.domainList().expand(c)
	domains := parseDomains(patterns)
	if n.common != "" && !r.allowsCommonName(domains, n.common) {
		return refuseName("common name", n.common, nested)
	}
	optional := setOf(n.optional)
	var omitted []string
	for _, text := range slices.Concat(n.dns, n.emails) {
		switch {
		case r.allowsAltName(domains, text):
		case optional[text]:
			omitted = append(omitted, text)
		default:
			return refuseName("subject alternate name", text, nested)
		}
	}
	n.omit(omitted)
	if err := r.allowIPs(n.ips); err != nil {
		return err
	}
	for _, id := range n.userIDs {
		if !matchesGlob(r.UserIDs, id) {
			return notAllowed("user_id", id)
		}
	}
	if err := r.allowOtherNames(n.others); err != nil {
		return err
	}
	patterns, nested = r.uriList().expand(c)
	for _, uri := range n.uris {
		if !slices.ContainsFunc(patterns, func(p pattern) bool { return matchesURI(p.text, uri) }) {
			return refuseName("URI", uri, nested)
		}
	}
	return nil
}

// maxMatchingWork bounds the names of a request times the bytes of the patterns that the role has for
// them, because each name is compared with each pattern.
const maxMatchingWork = 1 << 30

// minPatternBytes is the least that a pattern counts, because each comparison has a cost of its own.
const minPatternBytes = 32

func (r *nameRules) checkMatchingWork(n *names) error {
	bytesOf := func(patterns []string) (size int64) {
		for _, p := range patterns {
			size += int64(max(len(p), minPatternBytes))
		}
		return size
	}
	work := int64(len(n.dns)+len(n.emails))*bytesOf(r.Domains) + int64(len(n.uris))*bytesOf(r.URIs) +
		int64(len(n.ips))*bytesOf(r.IPBlocks) + int64(len(n.others))*bytesOf(r.OtherNames) +
		int64(len(n.userIDs))*bytesOf(r.UserIDs)
	if work > maxMatchingWork {
		return engine.Invalid("the number of names times the bytes of the role's patterns may be %d, got %d: "+
			"use a role with fewer patterns", maxMatchingWork, work)
	}
	return nil
}

// spendOnNames precedes allow. Unlike checkMatchingWork, it counts wildcards and the lengths of the names.
func (r *nameRules) spendOnNames(budget *engine.MatchBudget, n *names) error {
	var others []string
	for _, o := range n.others {
		others = append(others, o.value)
	}
	return cmp.Or(
		budget.Spend("allowed_domains", r.Domains, slices.Concat([]string{n.common}, n.dns, n.emails)),
		budget.Spend("allowed_uri_sans", r.URIs, n.uris),
		budget.Spend("allowed_other_sans", r.OtherNames, others),
		budget.Spend("allowed_user_ids", r.UserIDs, n.userIDs),
		budget.Spend("allowed_serial_numbers", r.Serials, []string{n.serial}),
	)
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
	case h.isAbsolute() && r.allowsText(domains, name): // such as "Inc."
		return true
	case !strings.ContainsAny(name, ".@"):
		// Servers take such a name for a user, and may tell "ann" from "Ann".
		domains = slices.DeleteFunc(slices.Clone(domains), func(d allowedDomain) bool {
			return d.templated && !engine.Glob(d.text, name)
		})
	}
	return r.allowsHost(domains, h)
}

// allowsAltName lets no pattern match a name that is no host name, because readers disagree about its parts.
func (r *nameRules) allowsAltName(domains []allowedDomain, name string) bool {
	if h, isHost := parseHost(name); isHost {
		return r.allowsHost(domains, h)
	}
	var literal []allowedDomain
	for _, d := range domains {
		if d.text == name || d.text == "*" {
			literal = append(literal, d)
		}
	}
	return r.allowsText(literal, name)
}

// isInternational reports whether a name has the form of a host name, if every character outside ASCII
// counts as a letter. Vault's enforce_hostnames admits such names, among them those of many people.
func isInternational(name string) bool {
	h, ok := parseHost(strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return 'a'
		}
		return r
	}, name))
	return ok && h.strict
}

// allowsText judges a name that is no host name, such as "system:node:a", exactly as it is written.
func (r *nameRules) allowsText(domains []allowedDomain, name string) bool {
	switch {
	case !r.Wildcards && strings.Contains(name, "*"):
		return false
	case r.AnyName:
		return !r.Hostnames || isInternational(name)
	case r.Hostnames, name != strings.TrimSpace(name): // readers take "ann " for "ann"
		return false
	}
	return slices.ContainsFunc(domains, func(d allowedDomain) bool {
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
	if r.AnyName || r.Localhost && (isLocal("localhost") || isLocal("localdomain") || h.domain == "*.localhost") {
		return true
	}
	return slices.ContainsFunc(domains, func(d allowedDomain) bool {
		glob := r.GlobDomains && strings.Contains(d.text, "*")
		// The certificate omits a final dot, so "bob." must not stand for "bob", nor "web." pass as "web.*".
		if h.isAbsolute() && (d.templated || glob && !engine.Glob(withoutFinalDot(d.domain), withoutFinalDot(h.domain))) {
			return false
		}
		if d.isEmail { // a star never reaches over the @
			return h.mailbox != "" && (r.BareDomains && h.mailbox == d.mailbox && h.domain == d.domain ||
				glob && engine.Glob(d.mailbox, h.mailbox) && engine.Glob(d.domain, h.domain))
		}
		if d.templated && h.mailbox != "" { // the caller "example.com" is not the caller "ann@example.com"
			return false
		}
		return r.BareDomains && h.domain == d.domain || r.Subdomains && isBelow(h.domain, d.domain) ||
			glob && engine.Glob(d.domain, h.domain) && engine.Glob(d.domain, h.String())
	})
}

func isBelow(name, domain string) bool {
	rest, ok := strings.CutSuffix(name, domain)
	return ok && domain != "" && len(rest) > 1 && strings.HasSuffix(rest, ".")
}

func (r *nameRules) allowIPs(ips []netip.Addr) error {
	var blocks []netip.Prefix
	for _, text := range r.IPBlocks {
		block, _ := netip.ParsePrefix(text) // an invalid block contains nothing
		blocks = append(blocks, block)
	}
	for _, ip := range ips {
		inBlock := slices.ContainsFunc(blocks, func(block netip.Prefix) bool { return block.Contains(ip) })
		switch {
		case !r.IPs:
			return engine.Invalid("IP address %s not allowed by this role: it needs allow_ip_sans=true, "+
				"which allowed_ip_sans_cidr can limit to some networks", ip)
		case len(blocks) > 0 && !inBlock:
			return notAllowed("IP address", ip.String())
		}
	}
	return nil
}

func (r *nameRules) allowOtherNames(others []otherName) error {
	if len(others) == 0 || slices.Contains(r.OtherNames, "*") {
		return nil
	}
	globs := map[string][]string{} // by OID
	for _, text := range r.OtherNames {
		if allowed, err := parseOtherName("", text); err == nil {
			oid := allowed.oid.String()
			globs[oid] = append(globs[oid], allowed.value)
		}
	}
	for _, o := range others {
		if !matchesGlob(globs[o.oid.String()], o.value) {
			return notAllowed("other SAN", o.String())
		}
	}
	return nil
}

// matchesURI is engine.Glob, except that the host must match by itself. Otherwise
// https://*.example.com would allow https://example.org/.example.com.
//
// Readers disagree about the parts of a URI without a scheme or with a space, so no pattern matches one.
func matchesURI(glob, uri string) bool {
	if !engine.Glob(glob, uri) { // first, because it is cheap
		return false
	}
	if u, err := url.Parse(uri); err != nil || u.Scheme == "" || !isGraphicASCII(uri) {
		return glob == "*" || glob == uri
	}
	globHost, hasHost := hostOfURI(glob)
	host, _ := hostOfURI(uri)
	if strings.Contains(host, "@") && glob != "*" && globHost != "*" && !strings.Contains(globHost, "@") {
		return false // the user could pass for the host
	}
	return !hasHost || engine.Glob(globHost, host)
}

func hostOfURI(uri string) (host string, ok bool) {
	_, host, ok = strings.Cut(uri, "://")
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	return host, ok
}
