package tracing

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// maxQueuedSpans bounds the sizes for which the SDK allocates memory at the start.
const maxQueuedSpans = 1 << 20

var (
	headerName  = regexp.MustCompile(`^[A-Za-z0-9._-]+$`) // valid in HTTP and in gRPC
	headerValue = regexp.MustCompile(`^[ -~]*$`)
)

// sdkVariables are the variables that the SDK reads. It would silently ignore most invalid values, and panic at a
// negative size. No error quotes a value, because it may be a secret.
var sdkVariables = []struct {
	names []string
	check func(value string) error
}{
	{exporterNames("HEADERS"), checkHeaders},
	{exporterNames("CERTIFICATE"), checkAuthorities},
	{exporterNames("COMPRESSION"), checkCompression},
	{append(exporterNames("TIMEOUT"), "OTEL_BSP_EXPORT_TIMEOUT"), numberOf("milliseconds", 0, math.MaxInt32)},
	{[]string{"OTEL_BSP_SCHEDULE_DELAY"}, numberOf("milliseconds", 1, math.MaxInt32)},
	{[]string{"OTEL_BSP_MAX_QUEUE_SIZE", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE"}, numberOf("spans", 1, maxQueuedSpans)},
	{[]string{"OTEL_ATTRIBUTE_COUNT_LIMIT", "OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT"}, numberOf("attributes", -1, math.MaxInt32)},
	{
		[]string{"OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT", "OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT"},
		numberOf("characters", -1, math.MaxInt32),
	},
	{[]string{"OTEL_RESOURCE_ATTRIBUTES"}, checkAttributes},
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
		if err := checkClientCertificate(getenv(name+"CERTIFICATE"), getenv(name+"KEY")); err != nil {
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

func checkAttributes(list string) error {
	return checkPairs(list, func(name, _ string) bool { return name != "" })
}

func checkPairs(list string, valid func(name, value string) bool) error {
	for i, pair := range strings.Split(list, ",") {
		name, encoded, found := strings.Cut(pair, "=")
		value, err := url.PathUnescape(encoded)
		if !found || err != nil || !valid(strings.TrimSpace(name), strings.TrimSpace(value)) {
			return fmt.Errorf("entry %d is malformed: want NAME=VALUE with commas between the entries, and in a value "+
				"%%2C for a comma and %%25 for a percent sign", i+1)
		}
	}
	return nil
}

func checkCompression(value string) error {
	if value = strings.TrimSpace(value); value != "gzip" && value != "none" {
		return errors.New("want gzip or none")
	}
	return nil
}

func numberOf(unit string, least, most int) func(string) error {
	return func(value string) error {
		if n, err := strconv.Atoi(value); err != nil || n < least || n > most {
			return fmt.Errorf("want a number of %s from %d to %d, without a unit or spaces", unit, least, most)
		}
		return nil
	}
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
