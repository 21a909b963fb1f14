package pki

import (
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// host is a DNS name or an e-mail address.
type host struct {
	mailbox string // the part before the @
	domain  string // in lower-case ASCII, perhaps with one * in its first label and a final dot
	strict  bool   // the domain is a valid host name: it has no underscore
}

func (h host) isAbsolute() bool { return strings.HasSuffix(h.domain, ".") }

func withoutFinalDot(name string) string { return strings.TrimSuffix(name, ".") }

// certifiedHosts returns names as a certificate has them. TLS clients match none with a final dot.
func certifiedHosts(hosts []string) (certified []string) {
	for _, name := range hosts {
		certified = append(certified, withoutFinalDot(name))
	}
	return uniqueTexts(certified)
}

func (h host) String() string {
	if h.mailbox == "" {
		return h.domain
	}
	return h.mailbox + "@" + h.domain
}

// parseHost accepts one spelling of each name, apart from the letter case of ASCII, the two forms
// of an international label, and a final dot.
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
	for label := range strings.SplitSeq(withoutFinalDot(h.domain), ".") {
		if first && !strings.HasPrefix(label, "xn--") {
			label = strings.Replace(label, "*", "a", 1)
		}
		if first = false; !isLabel(label) {
			return h, false
		}
	}
	return h, len(withoutFinalDot(h.domain)) <= 253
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

func isPrintableASCII(text string) bool { return isGraphicASCII(strings.ReplaceAll(text, " ", "")) }

// parseURI returns a URI with its special characters escaped. It refuses one whose text could match a
// pattern while it stands for something else.
func parseURI(text string) (uri string, ok bool) {
	u, err := url.Parse(text)
	if err != nil || strings.Contains(text, `\`) || !isPrintableASCII(u.String()) ||
		u.Host != "" && (!isGraphicASCII(u.Host) || slices.Contains(strings.Split(u.Host, "."), "")) {
		return "", false
	}
	if uri = u.String(); uri != text { // policies have judged the text, apart from escapes and letter case
		before, beforeErr := url.PathUnescape(text)
		after, afterErr := url.PathUnescape(uri)
		if beforeErr != nil || afterErr != nil || !strings.EqualFold(before, after) {
			return "", false
		}
	}
	return uri, !slices.ContainsFunc(strings.Split(u.Path, "/"), func(s string) bool { return s == "." || s == ".." })
}

// parseOtherName reads OID;UTF8:VALUE.
func parseOtherName(field, text string) (o otherName, err error) {
	oid, rest, _ := strings.Cut(text, ";")
	encoding, value, hasValue := strings.Cut(rest, ":")
	if !strings.EqualFold(encoding, "UTF8") && !strings.EqualFold(encoding, "UTF-8") || !hasValue {
		return o, engine.Invalid("%s needs the form OID;UTF8:VALUE, got %.100q", field, text)
	}
	o.value = value
	o.oid, err = parseOID(field, oid)
	return o, err
}
