// Package pemfile reads certificates, requests, revocation lists and keys as people save them.
//
// It accepts PEM with byte order marks, indentation, and any or no line breaks; DER; either of them
// in base64; and the certificates and lists in PKCS #7. It only unwraps: callers parse and verify the
// blocks. Its errors name the cause and never quote the input, which may be a key.
package pemfile

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// The types of blocks. Those of the other forms of a private key end with PrivateKey.
const (
	Certificate = "CERTIFICATE"
	Request     = "CERTIFICATE REQUEST"
	CRL         = "X509 CRL"
	PrivateKey  = "PRIVATE KEY"
)

const begin, dashes = "-----BEGIN", "-----"

var (
	errNoBlock  = errors.New("want a PEM block, or DER in base64: send the content of the file, not its name")
	errBinary   = errors.New("a binary file, such as DER or UTF-16, was sent as text: send PEM in UTF-8, or DER in base64")
	errDisabled = errors.New("every PEM block is disabled, by text before its BEGIN or by an unknown label")

	// usualLabel matches the labels that programs write. People disable a block with any other.
	usualLabel = lazyregexp.New(`(?i)^((X\.?509 |TRUSTED )?CERTIFICATE|(NEW )?CERTIFICATE REQUEST|(X509 )?CRL|` +
		`((RSA|DSA|EC|ECDSA|ED25519|ENCRYPTED) )?(PRIVATE|PUBLIC) KEY|PKCS ?#?7( SIGNED DATA)?|CMS|PKCS12)$`)
	// marginPattern matches what may stand before a block on its line. Other text comments it out.
	marginPattern = lazyregexp.New(`^[\s\p{Zs}\x{feff}\x{200b}"',\[]*$`)
	labelPattern  = lazyregexp.New(`^[\w #.]{0,40}$`)
	headerPattern = lazyregexp.New(`(?m)^.*:.*$`)
	// escapedBreaks undoes the escapes that remain when a value is copied out of JSON.
	escapedBreaks = strings.NewReplacer(`\n`, "\n", `\r`, "\n", "\r", "\n")
)

// Decode returns the blocks of a file, at least one. With an error, it returns those before the fault.
func Decode(text string) ([]*pem.Block, error) {
	if decoded, err := decodeBase64(escapedBreaks.Replace(text)); err == nil {
		if text = string(decoded); !strings.Contains(text, begin) {
			return decodeDER(decoded)
		}
	}
	switch {
	case IsDER([]byte(text)):
		return decodeDER([]byte(text))
	case strings.Contains(text, begin):
		return decodePEM(escapedBreaks.Replace(text))
	case strings.ContainsAny(text, "\x00\ufffd"):
		return nil, errBinary
	}
	return nil, errNoBlock
}

func decodePEM(text string) (blocks []*pem.Block, err error) {
	parts := strings.Split(text, begin)
	commented := false
	for n, part := range parts[1:] {
		lineStart := strings.LastIndexByte(parts[n], '\n') + 1
		margin := parts[n][lineStart:]
		if _, end, sharesLine := strings.Cut(margin, "-----END"); sharesLine {
			_, margin, _ = strings.Cut(end, dashes)
		} else if lineStart > 0 {
			commented = false
		}
		if commented = commented || !marginPattern.MatchString(margin); commented {
			continue
		}
		found, err := decodeBlock(part)
		if err != nil {
			return blocks, fmt.Errorf("PEM block %d: %w", n+1, err)
		}
		blocks = append(blocks, found...)
	}
	if len(blocks) == 0 {
		return nil, errDisabled
	}
	return blocks, nil
}

// decodeBlock reads the text that follows begin. It returns nothing for a relabeled block.
func decodeBlock(text string) ([]*pem.Block, error) {
	label, rest, _ := strings.Cut(text, dashes)
	label = firstWords(label)
	body, end, complete := strings.Cut(rest, "-----END")
	if !complete || !labelPattern.MatchString(label) || !strings.HasPrefix(firstWords(end), label+"-") {
		return nil, errors.New("its BEGIN or END line is missing or damaged")
	}
	if strings.Contains(body, "Proc-Type:") {
		label = "ENCRYPTED " + PrivateKey
	}
	if strings.Contains(body, ":") {
		body = headerPattern.ReplaceAllString(body, "")
	}
	der, err := decodeBase64(body)
	switch kind := typeOf(der); {
	case err != nil:
		return nil, errors.New("its base64 is damaged")
	case label == "TRUSTED CERTIFICATE" && len(elements(der)) > 1:
		return nil, errors.New("it has trust settings of OpenSSL: remove them with openssl x509 -in FILE")
	case strings.HasSuffix(label, "PARAMETERS"), strings.HasSuffix(label, "PARAMS"):
	case kind != "" && !usualLabel.MatchString(label):
		return nil, nil
	case kind == pkcs7, label == pkcs7: // Windows also labels PKCS #7 as a certificate
		return decodePKCS7(der)
	case kind != "":
		label = kind // programs have several labels for each type
	}
	return []*pem.Block{{Type: label, Bytes: der}}, nil
}

// firstWords joins the words of a text with single spaces, until the result is longer than any label.
func firstWords(text string) (words string) {
	for word := range strings.FieldsSeq(text) {
		if words += " " + word; len(words) > 64 {
			break
		}
	}
	return strings.TrimPrefix(words, " ")
}

func decodeBase64(text string) ([]byte, error) {
	return base64.StdEncoding.DecodeString(strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' {
			return -1
		}
		return r
	}, text))
}

// Encode returns blocks as regular PEM.
func Encode(blocks []*pem.Block) string {
	var text []byte
	for _, b := range blocks {
		text = append(text, pem.EncodeToMemory(b)...)
	}
	return string(text)
}

// Normalize returns a file in a form that package pem reads. It repairs only a file that is useless
// without that: beside a regular block, an irregular one may be a CA that someone has disabled.
func Normalize(text string) []byte {
	blocks, err := Decode(text)
	if err != nil {
		return []byte(text)
	}
	for b, rest := pem.Decode([]byte(text)); b != nil; b, rest = pem.Decode(rest) {
		kind := typeOf(b.Bytes)
		if strings.HasSuffix(kind, "PUBLIC KEY") || b.Type == kind && (kind == Certificate || kind == blocks[0].Type) {
			return []byte(text)
		}
	}
	return []byte(Encode(blocks))
}
