package engine

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"
)

// FoldDomain returns the form in which DNS names are compared: ASCII letters in lower case, and valid
// international labels in Punycode. It maps no other character, so the Kelvin sign does not become a k.
func FoldDomain(domain string) string {
	isASCII := true
	domain = strings.Map(func(r rune) rune {
		if isASCII = isASCII && r < utf8.RuneSelf; 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, domain)
	if isASCII || len(domain) > 4*253 { // no valid name is longer, and Punycode takes quadratic time
		return domain
	}
	labels := strings.Split(domain, ".")
	for i, label := range labels {
		if ascii, err := idna.Registration.ToASCII(label); err == nil {
			labels[i] = ascii
		}
	}
	return strings.Join(labels, ".")
}
