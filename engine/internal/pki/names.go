package pki

import (
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
)

// The limits of the names in one certificate.
const (
	maxNames     = 256
	maxNameBytes = 1024
)

var nameFields = engine.Fields{
	"common_name": engine.Text, "alt_names": engine.Strings, "ip_sans": engine.Strings, "uri_sans": engine.Strings,
	"other_sans": engine.Strings, "exclude_cn_from_sans": engine.Boolean, "serial_number": engine.Text,
}

// names holds everything in a certificate that its holder chooses and that identifies the holder.
// A certificate is built from the values that were checked, and never from the bytes of a CSR.
type names struct {
	common, serial string // of the subject
	userIDs        []string
	dns, emails    []string // in ASCII
	ips            []netip.Addr
	uris           []string
	others         []otherName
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
	err := checkTexts(append([]string{n.common, n.serial}, n.userIDs...))
	if err != nil {
		return nil, err
	}
	if n.common != "" && !rq.Boolean("exclude_cn_from_sans") {
		if h, ok := parseHost(n.common); ok && h.strict {
			n.addHost(h)
		}
	}
	if csr != nil && from.CSRSANs {
		err = n.addSANsOf(csr)
	} else {
		err = n.addSANs(rq.Strings("alt_names"), rq.Strings("ip_sans"), rq.Strings("uri_sans"), rq.Strings("other_sans"))
	}
	return n, err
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
		if len(text) > maxNameBytes || !utf8.ValidString(text) || text != strings.TrimSpace(text) ||
			strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return engine.Invalid("a name must have up to %d bytes of printable characters, without spaces at "+
				"its ends, got %.100q", maxNameBytes, text)
		}
	}
	return nil
}

func (n *names) addSANsOf(csr *x509.CertificateRequest) error {
	others, err := otherNamesOf(csr)
	if err != nil {
		return err
	}
	return n.addSANs(slices.Concat(csr.DNSNames, csr.EmailAddresses), textsOf(csr.IPAddresses), textsOf(csr.URIs), others)
}

func (n *names) addSANs(hosts, ips, uris, others []string) error {
	if err := checkTexts(slices.Concat(hosts, ips, uris, others)); err != nil {
		return err
	}
	for _, text := range withoutEmpty(hosts) {
		h, ok := parseHost(text)
		if !ok {
			return engine.Invalid("the alternative name %q is neither a DNS name nor an e-mail address", text)
		}
		n.addHost(h)
	}
	for _, text := range withoutEmpty(ips) {
		ip, err := netip.ParseAddr(text)
		if err != nil || ip.Zone() != "" {
			return engine.Invalid("the value %q is not a valid IP address", text)
		}
		n.ips = appendNew(n.ips, ip.Unmap())
	}
	for _, text := range withoutEmpty(uris) {
		if !isPlainURI(text) {
			return engine.Invalid(`the value %q is not an absolute URI in ASCII without a user, "." and ".."`, text)
		}
		n.uris = appendNew(n.uris, text)
	}
	for _, text := range withoutEmpty(others) {
		o, err := parseOtherName("other_sans", text)
		if err != nil {
			return err
		}
		n.others = append(n.others, o)
	}
	return nil
}

func (n *names) addHost(h host) {
	if h.mailbox != "" {
		n.emails = appendNew(n.emails, h.String())
	} else {
		n.dns = appendNew(n.dns, h.domain)
	}
}

// host is a DNS name or an e-mail address.
type host struct {
	mailbox string // the part before the @
	domain  string // in lower-case ASCII, perhaps with one * in its first label
	strict  bool   // the domain is a valid host name: it has no underscore
}

func (h host) String() string {
	if h.mailbox == "" {
		return h.domain
	}
	return h.mailbox + "@" + h.domain
}

// parseHost accepts one spelling of each name, apart from the letter case of ASCII and the two forms
// of an international label. In particular, it refuses a final dot.
func parseHost(text string) (h host, ok bool) {
	if mailbox, domain, isEmail := strings.Cut(text, "@"); isEmail {
		if !isGraphicASCII(mailbox) || strings.ContainsAny(mailbox, `"(),:;<>[\]`) || strings.Contains(domain, "*") {
			return h, false
		}
		h.mailbox, text = mailbox, domain
	}
	h.domain = engine.FoldDomain(text)
	h.strict = !strings.Contains(h.domain, "_")
	first := true
	for label := range strings.SplitSeq(h.domain, ".") {
		if first && !strings.HasPrefix(label, "xn--") {
			label = strings.Replace(label, "*", "a", 1)
		}
		if first = false; !isLabel(label) {
			return h, false
		}
	}
	return h, len(h.domain) <= 253
}

func isLabel(label string) bool {
	return label != "" && len(label) <= 63 && label[0] != '-' && label[len(label)-1] != '-' &&
		!strings.ContainsFunc(label, func(r rune) bool {
			return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '_'
		})
}

func isGraphicASCII(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// isPlainURI refuses the URIs whose text could match a pattern while they stand for something else.
func isPlainURI(text string) bool {
	u, err := url.Parse(text)
	if err != nil || !isGraphicASCII(text) || strings.Contains(text, `\`) || u.String() != text || u.Scheme == "" ||
		u.User != nil || u.Opaque == "" && u.Host == "" && u.Path == "" {
		return false
	}
	if u.Host != "" && slices.Contains(strings.Split(u.Host, "."), "") {
		return false
	}
	return !slices.ContainsFunc(strings.Split(u.Path, "/"), func(s string) bool { return s == "." || s == ".." })
}

// parseOtherName reads OID;UTF8:VALUE.
func parseOtherName(field, text string) (o otherName, err error) {
	oid, rest, _ := strings.Cut(text, ";")
	encoding, value, _ := strings.Cut(rest, ":")
	if !strings.EqualFold(encoding, "UTF8") && !strings.EqualFold(encoding, "UTF-8") || value == "" {
		return o, engine.Invalid("%s needs the form OID;UTF8:VALUE, got %.100q", field, text)
	}
	o.value = value
	o.oid, err = parseOID(field, oid)
	return o, err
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
// a name of an unknown type, it still returns the rest.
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
			if slices.Contains([]int{tagEmail, tagDNS, tagURI, tagIP}, name.Tag) {
				continue
			}
			var o encodedOtherName
			if _, parseErr := asn1.UnmarshalWithParams(name.FullBytes, &o, "tag:0"); parseErr != nil {
				err = engine.Invalid("the alternative names of a CSR must be DNS names, e-mail addresses, " +
					"IP addresses, URIs or other names in UTF-8")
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
		CommonName: n.common, SerialNumber: n.serial, Organization: s.Organization, OrganizationalUnit: s.Unit,
		Country: s.Country, Province: s.Province, Locality: s.Locality, StreetAddress: s.StreetAddress,
		PostalCode: s.PostalCode,
	}
	for _, id := range n.userIDs {
		subject.ExtraNames = append(subject.ExtraNames, pkix.AttributeTypeAndValue{Type: oidUserID, Value: id})
	}
	var all []asn1.RawValue
	for tag, texts := range [][]string{tagEmail: n.emails, tagDNS: n.dns, tagURI: n.uris} {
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
			return subject, nil, err
		}
		all = append(all, asn1.RawValue{FullBytes: der})
	}
	if len(all) == 0 {
		return subject, nil, nil
	}
	value, err := asn1.Marshal(all)
	return subject, []pkix.Extension{{Id: oidAltNames, Critical: len(subject.ToRDNSequence()) == 0, Value: value}}, err
}

// alternatives returns the alternative names as texts.
func (n *names) alternatives() []string {
	return slices.Concat(n.dns, n.emails, n.uris, textsOf(n.ips), textsOf(n.others))
}

func textsOf[T fmt.Stringer](values []T) (texts []string) {
	for _, v := range values {
		texts = append(texts, v.String())
	}
	return texts
}
