package request

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode"
)

const (
	// maxCertificateText bounds a text with certificates, in bytes.
	maxCertificateText = 64 << 10
	// maxChain and maxRSABits bound the work of verifying the signatures in a header, whose content
	// an unauthenticated client may choose.
	maxChain   = 10
	maxRSABits = 8192

	pemBegin = "-----BEGIN CERTIFICATE-----"
	pemEnd   = "-----END CERTIFICATE-----"
)

var errCertificateForm = errors.New("want a certificate in PEM or in base64, which may be URL-escaped")

// ParseCertificate reads the first certificate of a file or of a gateway's header. It accepts PEM, base64
// of DER and the form of RFC 9440, each of which may be URL-escaped.
func ParseCertificate(text string) (*x509.Certificate, error) {
	if len(text) > maxCertificateText {
		return nil, fmt.Errorf("a certificate may have %d bytes, this one has %d", maxCertificateText, len(text))
	}
	// Proxies replace the line ends of PEM with spaces, which encoding/pem refuses.
	text = unescapeCertificates(text)
	if _, body, isPEM := strings.Cut(text, pemBegin); isPEM {
		text, _, _ = strings.Cut(body, pemEnd)
	}
	first, _, _ := strings.Cut(text, ",") // Traefik appends the chain
	return decodeCertificate(first)
}

// parseChain reads the header of a proxy, which has the forms of ParseCertificate or an element of Envoy's
// X-Forwarded-Client-Cert. It returns nil unless each certificate is signed by the next. A proxy that appends
// to a header of its client therefore cannot put the certificate of somebody else first.
func parseChain(header string) (chain []*x509.Certificate) {
	if len(header) > maxCertificateText {
		return nil
	}
	for _, element := range splitUnquoted(header, ',') {
		bodies := elementBodies(element)
		if len(bodies) == 0 {
			return nil
		}
		for _, body := range bodies {
			c, err := decodeCertificate(body)
			switch n := len(chain); {
			case err != nil:
				return nil
			case n > 0 && c.Equal(chain[n-1]): // Envoy's Chain repeats its Cert
			case n == maxChain, n > 0 && !isSignedBy(chain[n-1], c):
				return nil
			default:
				chain = append(chain, c)
			}
		}
	}
	return chain
}

// elementBodies returns the encoded certificates of one element of a header. Of Envoy's fields, only Cert and
// Chain count, because a client chooses the text of the others.
func elementBodies(element string) (bodies []string) {
	if key, _, ok := strings.Cut(strings.TrimSpace(element), "="); !ok || strings.TrimFunc(key, unicode.IsLetter) != "" {
		return listBodies(element)
	}
	for _, field := range splitUnquoted(element, ';') {
		key, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		if strings.EqualFold(key, "Cert") || strings.EqualFold(key, "Chain") {
			bodies = append(bodies, listBodies(value)...)
		}
	}
	return bodies
}

// listBodies splits a URL-escaped list of certificates at commas and at the BEGIN and END lines of
// PEM. Text outside of a PEM block becomes a body of its own, so it is never ignored.
func listBodies(escaped string) (bodies []string) {
	for item := range strings.SplitSeq(unescapeCertificates(strings.Trim(escaped, `" `)), ",") {
		if !strings.Contains(item, pemBegin) {
			bodies = append(bodies, item)
			continue
		}
		for body := range strings.SplitSeq(strings.ReplaceAll(item, pemEnd, pemBegin), pemBegin) {
			if strings.TrimSpace(body) != "" {
				bodies = append(bodies, body)
			}
		}
	}
	return bodies
}

func isSignedBy(c, issuer *x509.Certificate) bool {
	if key, ok := issuer.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() > maxRSABits {
		return false
	}
	return c.CheckSignatureFrom(issuer) == nil
}

// unescapeCertificates undoes URL escaping. It keeps a stray percent sign, which Envoy's Subject may have.
// A plus sign is part of base64, unless "BEGIN+CERTIFICATE" shows that it stands for a space.
func unescapeCertificates(text string) string {
	if strings.Contains(text, "BEGIN+CERTIFICATE") {
		text = strings.ReplaceAll(text, "+CERTIFICATE-", " CERTIFICATE-")
		if !strings.Contains(strings.ToUpper(text), "%0A") { // the line ends have become spaces too
			text = strings.ReplaceAll(text, "+", " ")
		}
	}
	plain := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		next := [1]byte{text[i]}
		if next[0] == '%' && i+2 < len(text) {
			if _, err := hex.Decode(next[:], []byte(text[i+1:i+3])); err == nil {
				i += 2
			}
		}
		plain = append(plain, next[0])
	}
	return string(plain)
}

// splitUnquoted splits a text at the separators outside of quotes. It returns nil if a quote is not closed.
func splitUnquoted(text string, separator byte) (elements []string) {
	start, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && quoted:
			i++
		case c == '"':
			quoted = !quoted
		case c == separator && !quoted:
			elements, start = append(elements, text[start:i]), i+1
		}
	}
	if quoted {
		return nil
	}
	return append(elements, text[start:])
}

// decodeCertificate parses base64 of DER, which may have white space, and the colons of RFC 9440.
func decodeCertificate(text string) (*x509.Certificate, error) {
	der, err := base64.StdEncoding.DecodeString(strings.Trim(strings.Join(strings.Fields(text), ""), ":"))
	if err != nil || len(der) == 0 {
		return nil, errCertificateForm
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errCertificateForm, err)
	}
	return c, nil
}
