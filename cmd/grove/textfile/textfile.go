// Package textfile reads files that users edit, such as configurations, policies and PEM files, in
// the encodings that editors produce.
package textfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/tokengrove/grove/internal/pemfile"
)

// Read reads a file and decodes it with Decode.
func Read(file string) (string, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	text, err := Decode(b)
	if err != nil {
		return "", fmt.Errorf("%s:%w", file, err)
	}
	return text, nil
}

// Decode converts text to UTF-8. It accepts UTF-8, or UTF-16 with a byte order mark as Windows
// editors write it. Other encodings are errors; otherwise a policy for "café/*" would silently
// never match.
func Decode(b []byte) (string, error) {
	if !utf8.Valid(b) && pemfile.IsDER(b) {
		blocks, err := pemfile.Decode(string(b))
		if err != nil {
			return "", fmt.Errorf("1:1: %w", err)
		}
		return "", derError{pemfile.Encode(blocks)}
	}
	out, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), b)
	if err != nil {
		return "", err
	}
	for i := 0; i < len(out); {
		r, n := utf8.DecodeRune(out[i:])
		if r == utf8.RuneError && n == 1 {
			line := out[bytes.LastIndexByte(out[:i], '\n')+1 : i]
			return "", fmt.Errorf("%d:%d: this is not UTF-8: save the file as UTF-8",
				1+bytes.Count(out[:i], []byte("\n")), 1+utf8.RuneCount(line))
		}
		i += n
	}
	return string(out), nil
}

// derError is the error of Decode for a binary certificate, request, list or key.
type derError struct{ pem string }

func (derError) Error() string { return "1:1: this is DER, not text: convert the file to PEM" }

// AsPEM returns the file in PEM if err is the refusal of Read or Decode to take DER for text.
func AsPEM(err error) (text string, ok bool) {
	der, ok := errors.AsType[derError](err)
	return der.pem, ok
}

// ReadPEM reads a file of certificates or keys in any usual form, and returns regular PEM.
func ReadPEM(file string) (string, error) {
	text, err := Read(file)
	if converted, ok := AsPEM(err); ok {
		return converted, nil
	}
	return string(pemfile.Normalize(text)), err
}

// ReadKeyPair reads the PEM files of a certificate and its key.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair([]byte(cert), []byte(key))
}

// ReadCertPool reads a PEM file of certificates.
func ReadCertPool(file string) (*x509.CertPool, error) {
	pem, err := ReadPEM(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(pem)) {
		return nil, fmt.Errorf("no certificate in %s", file)
	}
	return pool, nil
}
