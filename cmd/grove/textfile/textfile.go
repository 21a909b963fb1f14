// Package textfile reads files that users edit, such as configurations, policies and PEM files, in
// the encodings that editors produce.
package textfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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

// ReadKeyPair reads the PEM files of a certificate and its key.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair([]byte(cert), []byte(key))
}

// ReadCertPool reads a PEM file of certificates.
func ReadCertPool(file string) (*x509.CertPool, error) {
	pem, err := Read(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(pem)) {
		return nil, fmt.Errorf("no certificate in %s", file)
	}
	return pool, nil
}
