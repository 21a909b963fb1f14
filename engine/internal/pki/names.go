package pki

import (
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
)

// The limits of the names in one certificate.
const (
	maxNames     = 16_384
	maxNameBytes = 1024
)

// nameSeparators would let one DNS name pass for several where a proxy joins the names into a text.
const nameSeparators = `,;=/"\`

var nameFields = engine.Fields{
	"common_name": engine.Text, "alt_names": engine.Strings, "ip_sans": engine.Strings, "uri_sans": engine.Strings,
	"other_sans": engine.Strings, "exclude_cn_from_sans": engine.Boolean, "serial_number": engine.Text,
}

// names holds everything in a certificate that its holder chooses and that identifies the holder.
// A certificate is built from the values that were checked, and never from the bytes of a CSR.
type names struct {
	common, serial string // of the subject
	userIDs        []string
	dns, emails    []string // in ASCII, and with the final dot that the role judges
	ips            []netip.Addr
	uris           []string
	others         []otherName

	// optional are the names in dns and emails that fail no request. omitted are left out with a warning.
	optional, omitted []string
}

// omit leaves out optional names.
func (n *names) omit(refused []string) {
	omitted := setOf(refused)
	isOmitted := func(name string) bool { return omitted[name] }
	n.dns, n.emails = slices.DeleteFunc(n.dns, isOmitted), slices.DeleteFunc(n.emails, isOmitted)
	n.omitted = append(n.omitted, refused...)
}

func setOf(texts []string) map[string]bool {
	set := map[string]bool{}
	for _, text := range texts {
		set[text] = true
	}
	return set
}

// withoutRepeats keeps the first of the values that have the same key. It overwrites the list.
func withoutRepeats[T any](list []T, key func(T) string) []T {
	seen, kept := map[string]bool{}, list[:0]
	for _, v := range list {
		if k := key(v); !seen[k] {
			seen[k] = true
			kept = append(kept, v)
		}
	}
	return kept
}

func uniqueTexts(texts []string) []string {
	return withoutRepeats(texts, func(text string) string { return text })
}

func (n *names) warnings() []string {
	if len(n.omitted) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("These alternative names are left out, because they are no regular host names: %.500q.",
		strings.Join(n.omitted, ", "))}
}

type otherName struct {
	oid   asn1.ObjectIdentifier
	value string
}

func (o otherName) String() string { return o.oid.String() + ";UTF8:" + o.value }

var (
	oidAltNames = asn1.ObjectIdentifier{2, 5, 29, 17}
	oidUserID   = asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}
)

// requestedNames collects and parses the names of a request and its CSR, which may be nil.
func requestedNames(rq *engine.Request, csr *x509.CertificateRequest, from nameSources) (*names, error) {
	n := &names{common: rq.Text("common_name"), serial: rq.Text("serial_number")}
	n.userIDs = withoutEmpty(rq.Strings("user_ids"))
	if csr != nil {
		n.takeSubject(csr.Subject, from)
	}
	// The role decides about spaces at the ends of the common name.
	err := cmp.Or(checkText(n.common), checkTexts(append([]string{n.serial}, n.userIDs...)))
	if err != nil {
		return nil, err
	}
	if n.common != "" && !rq.Boolean("exclude_cn_from_sans") {
		if h, ok := parseHost(n.common); ok && h.strict {
			n.addHost(h)
			if h.isAbsolute() || hasIrregularWildcard(n.common) { // it may be a word, such as "Inc." or "*"
				n.optional = append(n.optional, h.String())
			}
		}
	}
	if csr != nil && from.CSRSANs {
		return n, n.addSANsOf(csr, rq.Strings("other_sans"))
	}
	hosts := withoutEmpty(rq.Strings("alt_names"))
	if err := checkTexts(hosts); err != nil {
		return nil, err
	}
	return n, n.addSANs(n.screenAltNames(hosts), rq.Strings("ip_sans"), rq.Strings("uri_sans"), rq.Strings("other_sans"))
}

// screenAltNames returns the elements of alt_names that can enter a certificate. Vault drops irregular
// DNS names, so its clients send them, and they must not fail the request.
func (n *names) screenAltNames(texts []string) (hosts []string) {
	for _, text := range texts {
		switch h, ok := parseHost(text); {
		case strings.Contains(text, "@"):
		case !ok:
			n.omitted = append(n.omitted, text)
			continue
		case !h.strict, hasIrregularWildcard(text):
			n.optional = append(n.optional, h.String())
		}
		hosts = append(hosts, text)
	}
	return hosts
}

// hasIrregularWildcard reports whether a name has a * that is not a whole label before a domain.
func hasIrregularWildcard(name string) bool {
	return strings.Contains(strings.TrimPrefix(name, "*."), "*")
}

func (n *names) takeSubject(subject pkix.Name, from nameSources) {
	if from.CSRCommonName {
		n.common = cmp.Or(subject.CommonName, n.common)
	}
	if from.SerialSource != "json" {
		n.serial = cmp.Or(n.serial, subject.SerialNumber)
	}
	if len(n.userIDs) > 0 {
		return
	}
	for _, attribute := range subject.Names {
		if id, _ := attribute.Value.(string); attribute.Type.Equal(oidUserID) && id != "" {
			n.userIDs = append(n.userIDs, id)
		}
	}
}

// checkTexts refuses names that programs could read in different ways, and too many of them.
func checkTexts(texts []string) error {
	if len(texts) > maxNames {
		return engine.Invalid("a certificate may have %d names, got %d", maxNames, len(texts))
	}
	for _, text := range texts {
		if text != strings.TrimSpace(text) {
			return engine.Invalid("a name must not have spaces at its ends, got %.100q", text)
		}
		if err := checkText(text); err != nil {
			return err
		}
	}
	return nil
}

func checkText(text string) error {
	isHidden := func(r rune) bool { // Persian and Indic names need the joiners
		return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) && !unicode.Is(unicode.Join_Control, r)
	}
	if len(text) > maxNameBytes || !utf8.ValidString(text) || strings.ContainsFunc(text, isHidden) {
		return engine.Invalid("a name must have up to %d bytes of printable characters, got %.100q", maxNameBytes, text)
	}
	return nil
}

func (n *names) addSANsOf(csr *x509.CertificateRequest, moreOthers []string) error {
	others, err := otherNamesOf(csr)
	if err != nil {
		return err
	}
	return n.addSANs(slices.Concat(csr.DNSNames, csr.EmailAddresses), textsOf(csr.IPAddresses), textsOf(csr.URIs),
		slices.Concat(moreOthers, others))
}

func (n *names) addSANs(hosts, ips, uris, others []string) error {
	if err := checkTexts(slices.Concat(hosts, ips, uris, others)); err != nil {
		return err
	}
	for _, text := range withoutEmpty(hosts) {
		switch h, ok := parseHost(text); {
		case ok:
			n.addHost(h)
		case isGraphicASCII(text) && !strings.ContainsAny(text, "@*"+nameSeparators) && !strings.HasPrefix(text, ".") &&
			!strings.HasSuffix(text, "."):
			n.dns = append(n.dns, text) // for a role without enforce_hostnames
		default:
			return engine.Invalid("the alternative name %q is neither a DNS name nor an e-mail address", text)
		}
	}
	for _, text := range withoutEmpty(ips) {
		ip, err := netip.ParseAddr(text)
		if err != nil || ip.Zone() != "" {
			return engine.Invalid("the value %q is not a valid IP address", text)
		}
		n.ips = append(n.ips, ip.Unmap())
	}
	for _, text := range withoutEmpty(uris) {
		uri, ok := parseURI(text)
		if !ok {
			return engine.Invalid(`the value %q is not a URI without backslashes and the segments "." and ".."`, text)
		}
		n.uris = append(n.uris, uri)
	}
	for _, text := range withoutEmpty(others) {
		o, err := parseOtherName("other_sans", text)
		if err != nil {
			return err
		}
		n.others = append(n.others, o)
	}
	n.dns, n.emails, n.uris = uniqueTexts(n.dns), uniqueTexts(n.emails), uniqueTexts(n.uris)
	n.ips, n.others = withoutRepeats(n.ips, netip.Addr.String), withoutRepeats(n.others, otherName.String)
	return nil
}

func (n *names) addHost(h host) {
	if h.mailbox != "" {
		n.emails = append(n.emails, h.String())
	} else {
		n.dns = append(n.dns, h.domain)
	}
}

// The tags of GeneralName in RFC 5280.
const (
	tagOther = 0
	tagEmail = 1
	tagDNS   = 2
	tagURI   = 6
	tagIP    = 7
)

type encodedOtherName struct {
	OID   asn1.ObjectIdentifier
	Value string `asn1:"explicit,tag:0,utf8"`
}

// otherNamesOf returns the other names of a CSR, which package x509 does not parse. With the error for
// a name that is no text, it still returns the rest.
func otherNamesOf(csr *x509.CertificateRequest) (texts []string, err error) {
	for _, extension := range csr.Extensions {
		if !extension.Id.Equal(oidAltNames) {
			continue
		}
		var all []asn1.RawValue
		if _, err := asn1.Unmarshal(extension.Value, &all); err != nil {
			return nil, engine.Invalid("cannot parse the alternative names of the CSR")
		}
		for _, name := range all {
			if name.Tag != tagOther {
				continue
			}
			var o encodedOtherName
			if _, parseErr := asn1.UnmarshalWithParams(name.FullBytes, &o, "tag:0"); parseErr != nil {
				err = engine.Invalid("the other names (otherName) of a CSR must be texts in UTF-8")
				continue
			}
			texts = append(texts, otherName{o.OID, o.Value}.String())
		}
	}
	return texts, err
}

// subjectFields are the parts of a subject that a role, or the request for a CA, sets.
type subjectFields struct {
	Organization  []string `json:"organization"`
	Unit          []string `json:"ou"`
	Country       []string `json:"country"`
	Province      []string `json:"province"`
	Locality      []string `json:"locality"`
	StreetAddress []string `json:"street_address"`
	PostalCode    []string `json:"postal_code"`
}

// encode returns the subject, and the extension with the alternative names if there are any.
func (n *names) encode(s subjectFields) (subject pkix.Name, extensions []pkix.Extension, err error) {
	subject = pkix.Name{
		CommonName: n.common, SerialNumber: n.serial, Organization: distinct(s.Organization),
		OrganizationalUnit: distinct(s.Unit), Country: distinct(s.Country), Province: distinct(s.Province),
		Locality: distinct(s.Locality), StreetAddress: distinct(s.StreetAddress), PostalCode: distinct(s.PostalCode),
	}
	for _, id := range n.userIDs {
		subject.ExtraNames = append(subject.ExtraNames, pkix.AttributeTypeAndValue{Type: oidUserID, Value: id})
	}
	all, err := n.generalNames()
	if len(all) == 0 {
		return subject, nil, err
	}
	value, err := asn1.Marshal(all)
	return subject, []pkix.Extension{{Id: oidAltNames, Critical: len(subject.ToRDNSequence()) == 0, Value: value}}, err
}

// distinct sorts the values of an attribute, as DER does anyway, and removes repetitions.
func distinct(values []string) []string { return slices.Compact(slices.Sorted(slices.Values(values))) }

func (n *names) generalNames() ([]asn1.RawValue, error) {
	var all []asn1.RawValue
	for tag, texts := range [][]string{tagEmail: certifiedHosts(n.emails), tagDNS: certifiedHosts(n.dns), tagURI: n.uris} {
		for _, text := range texts {
			all = append(all, asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: tag, Bytes: []byte(text)})
		}
	}
	for _, ip := range n.ips {
		all = append(all, asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: tagIP, Bytes: ip.AsSlice()})
	}
	for _, o := range n.others {
		der, err := asn1.MarshalWithParams(encodedOtherName{o.oid, o.value}, "tag:0")
		if err != nil {
			return nil, err
		}
		all = append(all, asn1.RawValue{FullBytes: der})
	}
	return all, nil
}

// alternatives returns the alternative names as texts.
func (n *names) alternatives() []string {
	return slices.Concat(certifiedHosts(n.dns), certifiedHosts(n.emails), n.uris, textsOf(n.ips), textsOf(n.others))
}

func textsOf[T fmt.Stringer](values []T) (texts []string) {
	for _, v := range values {
		texts = append(texts, v.String())
	}
	return texts
}
