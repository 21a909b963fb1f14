package tracing

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
)

var (
	headerName  = regexp.MustCompile(`^[A-Za-z0-9._-]+$`) // valid in HTTP and in gRPC
	headerValue = regexp.MustCompile(`^[ -~]*$`)
)

// sdkVariables are the credentials that the SDK reads. It would silently ignore an invalid value, and connect
// without it. No error quotes a value, because it may be a secret.
var sdkVariables = []struct {
	names []string
	check func(value string) error
}{
	{exporterNames("HEADERS"), checkHeaders},
	{exporterNames("CERTIFICATE"), checkAuthorities},
}

// exporterNames returns both names of an option of the exporter. The first one takes precedence.
func exporterNames(option string) []string {
	return []string{"OTEL_EXPORTER_OTLP_TRACES_" + option, "OTEL_EXPORTER_OTLP_" + option}
}

func checkSDKVariables(getenv func(string) string) error {
	for _, v := range sdkVariables {
		for _, name := range v.names {
			if value := getenv(name); strings.TrimSpace(value) != "" {
				if err := v.check(value); err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
			}
		}
	}
	for _, name := range exporterNames("CLIENT_") {
		certificate, key := strings.TrimSpace(getenv(name+"CERTIFICATE")), strings.TrimSpace(getenv(name+"KEY"))
		if err := checkClientCertificate(certificate, key); err != nil {
			return fmt.Errorf("%[1]sCERTIFICATE and %[1]sKEY: %w", name, err)
		}
	}
	return nil
}

func checkHeaders(list string) error {
	valid := func(name, value string) bool { return headerName.MatchString(name) && headerValue.MatchString(value) }
	if err := checkPairs(list, valid); err != nil {
		return fmt.Errorf(`%w; a name has only letters, digits, "-", "_" and ".", and a value only printable ASCII`, err)
	}
	return nil
}

// checkPairs skips empty entries, as the SDK does. A script leaves one when it appends to an empty variable.
func checkPairs(list string, valid func(name, value string) bool) error {
	for i, pair := range strings.Split(list, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, encoded, found := strings.Cut(pair, "=")
		value, err := url.PathUnescape(encoded)
		if !found || err != nil || !valid(strings.TrimSpace(name), strings.TrimSpace(value)) {
			return fmt.Errorf("entry %d is malformed: want NAME=VALUE with commas between the entries, and in a value "+
				"%%2C for a comma and %%25 for a percent sign", i+1)
		}
	}
	return nil
}

func checkAuthorities(file string) error {
	text, err := readFile(file)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(text) {
		return errors.New("the file has no certificate in PEM format")
	}
	return err
}

func checkClientCertificate(certificateFile, keyFile string) error {
	if certificateFile == "" && keyFile == "" {
		return nil
	} else if certificateFile == "" || keyFile == "" {
		return errors.New("set both or neither")
	}
	certificate, certificateErr := readFile(certificateFile)
	key, keyErr := readFile(keyFile)
	if err := cmp.Or(certificateErr, keyErr); err != nil {
		return err
	}
	_, err := tls.X509KeyPair(certificate, key)
	return err
}

// readFile leaves the name out of its error, because the variable may hold a key instead.
func readFile(name string) ([]byte, error) {
	text, err := os.ReadFile(strings.TrimSpace(name))
	if err != nil {
		return nil, fmt.Errorf("want the name of a readable PEM file: %w", errors.Unwrap(err))
	}
	return text, nil
}
