// Package textfile reads files that users edit, such as configurations, policies and PEM files, in
// the encodings that editors produce.
package textfile

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"unicode/utf8"

	"github.com/tokengrove/grove/internal/configtext"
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

// Decode converts text in UTF-8, or in UTF-16 with a byte order mark, to UTF-8. Other encodings are errors.
func Decode(b []byte) (string, error) {
	if !utf8.Valid(b) && pemfile.IsDER(b) {
		blocks, err := pemfile.Decode(string(b))
		if err != nil {
			return "", fmt.Errorf("1:1: %w", err)
		}
		return "", derError{pemfile.Encode(blocks)}
	}
	return configtext.Decode(b)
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
